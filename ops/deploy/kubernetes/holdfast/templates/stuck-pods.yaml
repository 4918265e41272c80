{{- $pods := include "holdfast.stuckPods" . | fromJsonArray }}
{{- if $pods }}
{{- $release := include "holdfast.name" . }}
{{- $name := printf "%s-replace" $release }}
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
  - { apiGroups: [apps], resources: [statefulsets], verbs: [get], resourceNames: [{{ $release }}] }
  - { apiGroups: [""], resources: [pods], verbs: [get, delete], resourceNames: {{ toJson $pods }} }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ $name }}
  labels: {{- include "holdfast.labels" . | nindent 4 }}
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }} }
subjects: [{ kind: ServiceAccount, name: {{ $name }}, namespace: {{ .Release.Namespace }} }]
---
# Not a hook, because `helm upgrade --wait` runs those only once the pods are ready. The next upgrade deletes it and its Role.
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ trunc 54 $name }}-{{ .Release.Revision }}
  labels: {{- include "holdfast.labels" . | nindent 4 }}
spec:
  template:
    metadata:
      labels: {{- include "holdfast.jobLabels" (list . "replace") | nindent 8 }}
    spec:
      restartPolicy: Never
      serviceAccountName: {{ $name }}
      {{- include "holdfast.podSpec" . | nindent 6 }}
      containers:
        - name: replace
          {{- include "holdfast.container" . | nindent 10 }}
          command: [bash, -c]
          args:
            {{- /* Kubernetes would expand $(NAME) here. */}}
            - | {{- .Files.Get "files/replace-stuck-pods.sh" | replace "$" "$$" | trim | nindent 14 }}
          env:
            - { name: RELEASE, value: {{ quote $release }} }
            - { name: PODS, value: {{ join " " $pods | quote }} }
          resources:
            requests: { cpu: 100m, memory: 32Mi }
            limits: { memory: 128Mi }
{{- end }}
