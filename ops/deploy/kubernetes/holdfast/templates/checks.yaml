{{- /* Renders nothing. Stops an install or upgrade that would leave the cluster broken. `helm template` sees no objects, and passes. */}}
{{- if not .Values.skipChecks }}
{{- $name := include "holdfast.name" . }}
{{- $live := lookup "apps/v1" "StatefulSet" .Release.Namespace $name }}
{{- $context := dict "root" . "name" $name "live" $live "namespace" .Release.Namespace "kubectl" (printf "kubectl -n %s" .Release.Namespace) }}
{{- if .Release.IsUpgrade }}{{ include "holdfast.checkName" $context }}{{ end }}
{{- if not $live }}
{{- /* Helm fails if it may not read an object. An account that installs without `bootstrap` may have no access to volumes or Secrets. */}}
{{- if (.Values.bootstrap).enabled }}
{{- if not .Values.maintenance }}{{ include "holdfast.checkLeftovers" $context }}{{ end }}
{{- include "holdfast.checkFewerNodes" $context }}
{{- end }}
{{- else if .Release.IsUpgrade }}
{{- include "holdfast.checkFewerNodes" $context }}
{{- include "holdfast.checkMoreNodes" $context }}
{{- include "holdfast.checkStorage" $context }}
{{- end }}
{{- end }}
