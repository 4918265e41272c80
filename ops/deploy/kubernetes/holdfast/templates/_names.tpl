{{/* What selects the pods of this release. */}}
{{- define "holdfast.selector" -}}
app.kubernetes.io/name: holdfast
app.kubernetes.io/instance: {{ .Release.Name }}
{{- end }}

{{- define "holdfast.labels" -}}
{{ include "holdfast.selector" . }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
helm.sh/chart: {{ .Chart.Name }}-{{ .Chart.Version }}
{{- end }}

{{- define "holdfast.image" -}}
{{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}
{{- end }}

{{/* The settings as JSON, by table.key. `--set settings.backup.to=…` makes a nested table, and wins over a key with a dot. */}}
{{- define "holdfast.settings" -}}
{{- $flat := dict }}
{{- $nested := dict }}
{{- range $name, $value := .Values.settings }}
{{- if kindIs "map" $value }}
{{- range $key, $inner := $value }}{{ $_ := set $nested (printf "%s.%s" $name $key) $inner }}{{ end }}
{{- else }}{{ $_ := set $flat $name $value }}{{ end }}
{{- end }}
{{- range $name, $value := $nested }}{{ $_ := set $flat $name $value }}{{ end }}
{{- toJson $flat }}
{{- end }}
