{{/* What all pods share. `helm upgrade --reuse-values` does not see the defaults of a newer chart, so every newer value may be absent. */}}

{{- define "holdfast.serviceAccount" -}}
{{ (.Values.serviceAccount).name | default (and (.Values.serviceAccount).create (include "holdfast.name" .)) | default "default" }}
{{- end }}

{{/* The identity of the pods that open the seal. */}}
{{- define "holdfast.identity" -}}
serviceAccountName: {{ include "holdfast.serviceAccount" . }}
automountServiceAccountToken: {{ or (.Values.serviceAccount).automountToken (hasKey (include "holdfast.settings" . | fromJson) "seal.vault_role") }}
{{- end }}

{{/* Takes the context and the pod's own labels, which no value overrides. */}}
{{- define "holdfast.podMetadata" -}}
{{- $values := (first .).Values -}}
labels: {{- merge (last . | fromYaml) ($values.podLabels | default dict) ($values.commonLabels | default dict) | toYaml | nindent 2 }}
{{- with $values.podAnnotations }}
annotations: {{- toYaml . | nindent 2 }}
{{- end }}
{{- end }}

{{- define "holdfast.podSpec" -}}
enableServiceLinks: false
securityContext:
{{- with .Values.podSecurityContext }}{{ toYaml . | nindent 2 }}{{ else }}
  runAsNonRoot: true
  runAsUser: 10001
  runAsGroup: 10001
  fsGroup: 10001
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: { type: RuntimeDefault }
{{- end }}
{{- with .Values.image.pullSecrets }}
imagePullSecrets: {{- toYaml . | nindent 2 }}
{{- end }}
{{- with .Values.nodeSelector }}
nodeSelector: {{- toYaml . | nindent 2 }}
{{- end }}
{{- with .Values.tolerations }}
tolerations: {{- toYaml . | nindent 2 }}
{{- end }}
{{- end }}

{{- define "holdfast.container" -}}
image: {{ include "holdfast.image" . }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
securityContext:
{{- with .Values.securityContext }}{{ toYaml . | nindent 2 }}{{ else }}
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: { drop: [ALL] }
{{- end }}
{{- end }}

{{/* Takes the context and the job's name. Jobs get no podAnnotations, because an injected sidecar would keep them from finishing. */}}
{{- define "holdfast.jobLabels" -}}
{{- $own := dict "app.kubernetes.io/name" (printf "holdfast-%s" (last .)) "app.kubernetes.io/instance" (include "holdfast.name" (first .)) -}}
{{ (include "holdfast.podMetadata" (list (first .) (toYaml $own)) | fromYaml).labels | toYaml }}
{{- end }}
