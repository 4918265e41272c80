{{- if and (.Values.bootstrap).enabled (not .Values.maintenance) }}
{{- if and .Values.bootstrap.kms .Values.sealKey }}{{ fail "bootstrap.kms needs sealKey=false" }}{{ end }}
{{- $release := include "holdfast.name" . }}
{{- $name := printf "%s-bootstrap" $release }}
{{- $nodes := list }}
{{- $first := list }}
{{- range $at := until (int .Values.nodes) }}
{{- $host := printf "%s-%d.%s-nodes.%s.svc" $release $at $release $.Release.Namespace }}
{{- $nodes = append $nodes (printf "id=%d,client=%s:7100,peer=%s:7200" (add1 $at) $host $host) }}
{{- $first = append $first (printf "%s-%d-first" $release $at) }}
{{- end }}
{{- $service := printf "%s.%s" $release .Release.Namespace }}
{{- $names := list $release $service (printf "%s.svc" $service) (printf "%s.svc.cluster.local" $service) }}
{{- $names = concat $names ((.Values.ingress).hosts | default list) (.Values.bootstrap.names | default list) }}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ $name }}
  labels: {{- include "holdfast.labels" . | nindent 4 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ $name }}
  labels: {{- include "holdfast.labels" . | nindent 4 }}
rules:
  # Kubernetes cannot restrict this verb by name.
  - { apiGroups: [""], resources: [secrets], verbs: [create] }
  - { apiGroups: [""], resources: [secrets], verbs: [get], resourceNames: [{{ $release }}-kit, {{ $release }}-admin] }
  - { apiGroups: [""], resources: [secrets], verbs: [update], resourceNames: [{{ $release }}-kit] }
  - { apiGroups: [""], resources: [secrets], verbs: [delete], resourceNames: {{ toJson $first }} }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ $name }}
  labels: {{- include "holdfast.labels" . | nindent 4 }}
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }} }
subjects: [{ kind: ServiceAccount, name: {{ $name }}, namespace: {{ .Release.Namespace }} }]
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}
  labels: {{- include "holdfast.labels" . | nindent 4 }}
data:
  bootstrap.sh: | {{- .Files.Get "files/bootstrap.sh" | trim | nindent 4 }}
---
# Not a hook: the nodes wait for its Secrets, and it waits for the nodes. A Job cannot be changed, so other values give another name.
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ trunc 54 $name }}-{{ list .Values .Chart.Version $nodes $names | toJson | sha256sum | trunc 8 }}
  labels: {{- include "holdfast.labels" . | nindent 4 }}
spec:
  template:
    metadata:
      labels: {{- include "holdfast.jobLabels" (list . "bootstrap") | nindent 8 }}
    spec:
      restartPolicy: Never
      serviceAccountName: {{ $name }}
      {{- include "holdfast.podSpec" . | nindent 6 }}
      containers:
        - name: bootstrap
          {{- include "holdfast.container" . | nindent 10 }}
          command: [bash, /script/bootstrap.sh]
          env:
            - { name: RELEASE, value: {{ quote $release }} }
            - { name: NODES, value: {{ join " " $nodes | quote }} }
            - { name: NAMES, value: {{ uniq $names | join " " | quote }} }
            - { name: SEAL, value: {{ ternary "key-file" "none" .Values.sealKey }} }
            - { name: KMS, value: {{ join "\n" .Values.bootstrap.kms | quote }} }
            - { name: ADMIN, value: {{ .Values.bootstrap.admin | default "admin" | quote }} }
            - { name: ACCOUNT, value: /var/run/secrets/kubernetes.io/serviceaccount }
            - { name: TMPDIR, value: /scratch }
            {{- if (.Values.tls).secretName }}
            - { name: HOLDFAST_CA_FILE, value: /tls/ca.crt }
            {{- end }}
          resources:
            requests: { cpu: 100m, memory: 128Mi }
            limits: { memory: 256Mi }
          volumeMounts:
            - { name: script, mountPath: /script, readOnly: true }
            - { name: scratch, mountPath: /scratch }
            {{- if (.Values.tls).secretName }}
            - { name: tls, mountPath: /tls, readOnly: true }
            {{- end }}
      volumes:
        - { name: script, configMap: { name: {{ $name }} } }
        - { name: scratch, emptyDir: { medium: Memory, sizeLimit: 16Mi } }
        {{- with (.Values.tls).secretName }}
        - { name: tls, secret: { secretName: {{ . }}, items: [{ key: ca.crt, path: ca.crt }] } }
        {{- end }}
{{- end }}
