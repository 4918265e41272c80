{{- /* Renders nothing. Stops an upgrade that would leave the cluster broken. `helm template` sees no objects, and passes. */}}
{{- if and .Release.IsUpgrade (not .Values.skipChecks) }}
{{- $name := include "holdfast.name" . }}
{{- $live := lookup "apps/v1" "StatefulSet" .Release.Namespace $name }}
{{- $context := dict "root" . "name" $name "live" $live "namespace" .Release.Namespace "kubectl" (printf "kubectl -n %s" .Release.Namespace) }}
{{- include "holdfast.checkName" $context }}
{{- if $live }}
{{- if not .Values.maintenance }}{{ include "holdfast.checkFewerNodes" $context }}{{ end }}
{{- include "holdfast.checkMoreNodes" $context }}
{{- include "holdfast.checkStorage" $context }}
{{- end }}
{{- end }}
