{{/* The checks of checks.yaml, which also makes their argument. `live` is the StatefulSet as it is now, if there is one. */}}

{{/* Says what to set if no value names a backup location, and is otherwise empty. */}}
{{- define "holdfast.missingBackups" -}}
{{- $isNamed := get (include "holdfast.settings" .root | fromJson) "backup.to" }}
{{- range .root.Values.extraEnv }}
{{- if and (eq .name "HOLDFAST_BACKUP_TO") (or .value .valueFrom) }}{{ $isNamed = true }}{{ end }}
{{- end }}
{{- if not (or $isNamed .root.Values.allowNoBackups) -}}
No backup location is named, so the secrets would be lost with the volumes (operate/kubernetes.md#install). Add one of:
  --set settings.backup.to=s3://BUCKET/holdfast   # if the kit or variablesFrom already names a location, repeat that one
  --set allowNoBackups=true                       # for a test cluster
{{- end }}
{{- end }}

{{/* Says what to set if running voters may share a machine. Their volumes may tie them to it, so that a restarted pod could not start. */}}
{{- define "holdfast.unclearPlacement" -}}
{{- if and .live (not .root.Values.antiAffinity) (gt (int (min .live.spec.replicas .root.Values.nodes)) 1) }}
{{- if ne (dig "metadata" "annotations" "holdfast/anti-affinity" "" .live) "required" -}}
The voters of this release may share a machine, whose loss can stop the cluster (operate/kubernetes.md#spread-the-nodes).
Check with `{{ .kubectl }} get pods -o wide`, and add one of:
  --set antiAffinity=required    # if each voter has a machine of its own, or its volume can move to one
  --set antiAffinity=preferred   # to keep them as they are
{{- end }}
{{- end }}
{{- end }}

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

{{/*
A member without a pod still counts for the majority, and this upgrade restarts the other pods. Helm cannot ask the cluster, but only a
member's pod stays ready. That of a removed member is ready for about 8 more seconds: 2 until the node notices, and 6 for two probes.
A script upgrades sooner, so this waits.
*/}}
{{- define "holdfast.checkFewerNodes" }}
{{- $nodes := int .root.Values.nodes }}
{{- $members := include "holdfast.membersAtRisk" (list .live $nodes) }}
{{- $deadline := now | dateModify "15s" }}
{{- range until 1000 }}
{{- if and $members (now.Before $deadline) }}
{{- /* A template cannot sleep, so a slow hash spaces the requests. */}}
{{- range until 5 }}{{ $_ := htpasswd "pause" "" }}{{ end }}
{{- $members = include "holdfast.membersAtRisk" (list (lookup "apps/v1" "StatefulSet" $.namespace $.name) $nodes) }}
{{- end }}
{{- end }}
{{- if $members }}
{{- fail (join "\n" (list
  (printf "%s pods are ready, so they are still members of the cluster. With nodes=%d, one restart would leave them without a majority." $members $nodes)
  (printf "Remove the members from the pod %s-%d upward, and repeat this command (operate/kubernetes.md#remove-nodes):" .name $nodes)
  "  holdfast cluster status       # shows the id of each pod"
  "  holdfast cluster remove ID")) }}
{{- end }}
{{- end }}

{{/* Takes the StatefulSet and the new `nodes`. The number of ready members, if some lose their pod and the rest cannot spare one. */}}
{{- define "holdfast.membersAtRisk" -}}
{{- $live := first . }}
{{- $nodes := last . }}
{{- $ready := int $live.status.readyReplicas }}
{{- /* A pod in maintenance has no probe, and is always ready. One with an earlier template may be such a pod. */}}
{{- $hasProbe := false }}
{{- range $live.spec.template.spec.containers }}
{{- if and (eq .name "holdfast") .readinessProbe }}{{ $hasProbe = true }}{{ end }}
{{- end }}
{{- $areMembers := and $hasProbe (eq (int $live.status.updatedReplicas) (int $live.status.replicas)) }}
{{- if and $areMembers (gt (min $ready (int $live.spec.replicas)) $nodes) (le (mul 2 (sub $nodes 1)) $ready) }}{{ $ready }}{{ end }}
{{- end }}

{{/* Every pod mounts the Secrets of all nodes, so none could restart while one is missing. */}}
{{- define "holdfast.checkMoreNodes" }}
{{- range $at := untilStep (int .live.spec.replicas) (int .root.Values.nodes) 1 }}
{{- $pod := printf "%s-%d" $.name $at }}
{{- if and (not (lookup "v1" "Secret" $.namespace $pod)) (include "holdfast.isUnmanaged" (lookup "v1" "Secret" $.namespace (printf "%s-0" $.name))) }}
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
  "Then repeat this command.")) }}
{{- end }}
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
