{{/* The checks of checks.yaml, which also makes their argument. `live` is the StatefulSet as it is now, if there is one. */}}

{{/* Under another name, Helm would delete the nodes and start an empty cluster. */}}
{{- define "holdfast.checkName" }}
{{- if not .live }}
{{- $chart := .root.Chart.Name }}
{{- range (lookup "apps/v1" "StatefulSet" .namespace "").items }}
{{- $isOfRelease := eq (dig "metadata" "annotations" "meta.helm.sh/release-name" "" .) $.root.Release.Name }}
{{- if and $isOfRelease (regexMatch (printf "^%s-[0-9]" $chart) (dig "metadata" "labels" "helm.sh/chart" "" .)) }}
{{- fail (printf "the cluster is called %s, and its volumes and certificates keep that name. Set fullnameOverride=%s" .metadata.name .metadata.name) }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}

{{/* `helm uninstall` keeps the volumes and the Secrets. The Secrets alone start no node. NOTES.txt warns of the volumes alone. */}}
{{- define "holdfast.checkLeftovers" }}
{{- $secrets := list }}
{{- $hasFirstFiles := false }}
{{- range $at := until 9 }}
{{- $pod := printf "%s-%d" $.name $at }}
{{- if lookup "v1" "Secret" $.namespace $pod }}{{ $secrets = append $secrets $pod }}{{ end }}
{{- if lookup "v1" "Secret" $.namespace (printf "%s-first" $pod) }}{{ $hasFirstFiles = true }}{{ end }}
{{- end }}
{{- range list (printf "%s-kit" .name) (printf "%s-admin" .name) }}
{{- if lookup "v1" "Secret" $.namespace . }}{{ $secrets = append $secrets . }}{{ end }}
{{- end }}
{{- if and $secrets (not $hasFirstFiles) }}
{{- $hasVolume := false }}
{{- range $at := until 9 }}
{{- if lookup "v1" "PersistentVolumeClaim" $.namespace (printf "data-%s-%d" $.name $at) }}{{ $hasVolume = true }}{{ end }}
{{- end }}
{{- if not $hasVolume }}
{{- fail (join "\n" (list
  "the Secrets of an earlier cluster exist, but its volumes do not, so no node could start."
  "To get its data back, follow operate/kubernetes.md#restore-a-lost-cluster. Its backups need the seal in these Secrets, so copy them first."
  "To start an empty cluster, delete them and install again:"
  (printf "  %s delete secret %s" .kubectl (join " " $secrets)))) }}
{{- end }}
{{- end }}
{{- end }}

{{/* A member without a pod still counts for the majority. Helm cannot ask the cluster, so the user marks the volumes of removed members. */}}
{{- define "holdfast.checkFewerNodes" }}
{{- $nodes := int .root.Values.nodes }}
{{- $volumes := list }}
{{- range $at := untilStep $nodes (int (dig "spec" "replicas" 9 .live)) 1 }}
{{- $pod := printf "%s-%d" $.name $at }}
{{- if lookup "v1" "Secret" $.namespace $pod }}
{{- with lookup "v1" "PersistentVolumeClaim" $.namespace (printf "data-%s" $pod) }}
{{- if not (include "holdfast.isRemoved" .) }}{{ $volumes = append $volumes .metadata.name }}{{ end }}
{{- end }}
{{- end }}
{{- end }}
{{- if $volumes }}
{{- fail (join "\n" (list
  (printf "nodes=%d would leave members of the cluster without a pod, and one restart could then stop it. Their volumes are %s." $nodes (join ", " $volumes))
  "Raise `nodes`, or remove those members, mark their volumes, and repeat this command (operate/kubernetes.md#remove-nodes):"
  "  holdfast cluster status       # shows the id of each pod"
  "  holdfast cluster remove ID"
  (printf "  %s annotate pvc %s holdfast/removed=true" .kubectl (join " " $volumes)))) }}
{{- end }}
{{- end }}

{{/* Every pod mounts the Secrets of all nodes, so none could restart while one is missing. */}}
{{- define "holdfast.checkMoreNodes" }}
{{- range $at := untilStep (int .live.spec.replicas) (int .root.Values.nodes) 1 }}
{{- $pod := printf "%s-%d" $.name $at }}
{{- if lookup "v1" "Secret" $.namespace $pod }}
{{- /* A new node has its first files, so adding one needs no access to volumes. */}}
{{- if not (lookup "v1" "Secret" $.namespace (printf "%s-first" $pod)) }}
{{- if include "holdfast.isRemoved" (lookup "v1" "PersistentVolumeClaim" $.namespace (printf "data-%s" $pod)) }}
{{- fail (printf "%s would start on the volume of a removed member. Delete it, and repeat this command:\n  %s delete pvc data-%s" $pod $.kubectl $pod) }}
{{- end }}
{{- end }}
{{- else if include "holdfast.isUnmanaged" (lookup "v1" "Secret" $.namespace (printf "%s-0" $.name)) }}
{{- $host := printf "%s.%s-nodes.%s.svc" $pod $.name $.namespace }}
{{- fail (join "\n" (list
  (printf "nodes=%d needs the Secret %s, and no pod could start without it." (int $.root.Values.nodes) $pod)
  "Add each new node with an unused id, and repeat this command (operate/kubernetes.md#add-nodes):"
  (printf "  holdfastd kit --out kit --add --name %s.%s.svc --node id=ID,client=%s:7100,peer=%s:7200" $.name $.namespace $host $host)
  (printf "  %s create secret generic %s --from-file=kit/nodeID --from-file=kit/nodeID/tls" $.kubectl $pod)
  (printf "  %s create secret generic %s-first --from-file=kit/nodeID/data --from-file=kit/nodeID/seal.json" $.kubectl $pod)
  (printf "  holdfast cluster add-learner ID --client-address %s:7100 --peer-address %s:7200" $host $host))) }}
{{- end }}
{{- end }}
{{- end }}

{{/* Kubernetes forbids any change to the volume template of a StatefulSet, and does not say what to do instead. */}}
{{- define "holdfast.checkStorage" }}
{{- $claim := (first .live.spec.volumeClaimTemplates).spec }}
{{- $size := .root.Values.storage.size }}
{{- $before := float64 (include "holdfast.bytes" $claim.resources.requests.storage) }}
{{- $after := float64 (include "holdfast.bytes" $size) }}
{{- $class := $claim.storageClassName | default "" }}
{{- /* Without the value, an admission controller may have set the class. */}}
{{- if ne $class (.root.Values.storage.class | default $class) }}
{{- fail (printf "the class of existing volumes cannot change. Set storage.class=%q" $class) }}
{{- else if lt $after $before }}
{{- fail (printf "volumes cannot shrink. Set storage.size=%s" $claim.resources.requests.storage) }}
{{- else if gt $after $before }}
{{- $volumes := list }}
{{- range $at := until (int .live.spec.replicas) }}{{ $volumes = append $volumes (printf "data-%s-%d" $.name $at) }}{{ end }}
{{- fail (join "\n" (list
  "Helm cannot enlarge the volumes of a StatefulSet. These commands do, and the pods keep running:"
  (printf `  %s patch pvc %s -p '{"spec": {"resources": {"requests": {"storage": "%s"}}}}'` .kubectl (join " " $volumes) $size)
  (printf "  %s delete statefulset %s --cascade=orphan" .kubectl .name)
  (printf "Then repeat this command with --set antiAffinity=%s" (include "holdfast.antiAffinity" .root)))) }}
{{- end }}
{{- end }}

{{/* Takes a PersistentVolumeClaim. Empty, unless the user has marked it. */}}
{{- define "holdfast.isRemoved" -}}
{{ dig "metadata" "annotations" "holdfast/removed" "" . }}
{{- end }}

{{/* Takes a Secret. Empty if it is missing, or comes from a chart or controller, which may create the next one with this upgrade. */}}
{{- define "holdfast.isUnmanaged" -}}
{{- if and . (not .metadata.ownerReferences) (not (dig "metadata" "annotations" "meta.helm.sh/release-name" "" .)) }}true{{ end }}
{{- end }}

{{/* Takes a quantity such as 1.5Gi, which Kubernetes stores as 1536Mi. */}}
{{- define "holdfast.bytes" -}}
{{- $unit := regexFind "[a-zA-Z]*$" . }}
{{- $factors := dict "m" 1e-3 "k" 1e3 "M" 1e6 "G" 1e9 "T" 1e12 "P" 1e15 "Ki" 0x1p10 "Mi" 0x1p20 "Gi" 0x1p30 "Ti" 0x1p40 "Pi" 0x1p50 }}
{{- mulf (trimSuffix $unit .) (get $factors $unit | default 1) | ceil }}
{{- end }}
