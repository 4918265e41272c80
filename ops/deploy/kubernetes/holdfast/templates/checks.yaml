{{- /* Renders nothing. Stops an install or upgrade that would leave the cluster broken. `helm template` sees no objects, and passes. */}}
{{- if not .Values.skipChecks }}
{{- $name := include "holdfast.name" . }}
{{- $live := lookup "apps/v1" "StatefulSet" .Release.Namespace $name }}
{{- $context := dict "root" . "name" $name "live" $live "namespace" .Release.Namespace "kubectl" (printf "kubectl -n %s" .Release.Namespace) }}
{{- if .Release.IsUpgrade }}{{ include "holdfast.checkName" $context }}{{ end }}
{{- if not $live }}
{{- include "holdfast.checkLeftovers" $context }}
{{- include "holdfast.checkFewerNodes" $context }}
{{- else if .Release.IsUpgrade }}
{{- include "holdfast.checkFewerNodes" $context }}
{{- include "holdfast.checkMoreNodes" $context }}
{{- include "holdfast.checkStorage" $context }}
{{- end }}
{{- end }}
