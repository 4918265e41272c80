{{- /* Renders nothing. Refuses unsafe values, and an upgrade that would leave the cluster broken. `helm template` sees no objects. */}}
{{- $name := include "holdfast.name" . }}
{{- $live := dict }}
{{- if .Release.IsUpgrade }}{{ $live = lookup "apps/v1" "StatefulSet" .Release.Namespace $name }}{{ end }}
{{- $context := dict "root" . "name" $name "live" $live "namespace" .Release.Namespace "kubectl" (printf "kubectl -n %s" .Release.Namespace) }}
{{- with compact (list (include "holdfast.missingBackups" $context) (include "holdfast.unclearPlacement" $context)) }}
{{- fail (printf "nothing was changed.\n%s" (join "\n" .)) }}
{{- end }}
{{- if and .Release.IsUpgrade (not .Values.skipChecks) }}
{{- include "holdfast.checkName" $context }}
{{- if $live }}
{{- if not .Values.maintenance }}{{ include "holdfast.checkFewerNodes" $context }}{{ end }}
{{- include "holdfast.checkMoreNodes" $context }}
{{- include "holdfast.checkStorage" $context }}
{{- end }}
{{- end }}
