{{/* What all names start with, RELEASE in the manual. The nodes' certificates contain it. */}}
{{- define "holdfast.name" -}}
{{ .Values.fullnameOverride | default .Release.Name }}
{{- end }}

{{/* What selects the pods of this release. */}}
{{- define "holdfast.selector" -}}
app.kubernetes.io/name: holdfast
app.kubernetes.io/instance: {{ include "holdfast.name" . }}
{{- end }}

{{- define "holdfast.labels" -}}
{{ include "holdfast.selector" . }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
helm.sh/chart: {{ .Chart.Name }}-{{ .Chart.Version }}
{{- range list "app.kubernetes.io/name" "app.kubernetes.io/instance" "app.kubernetes.io/version" "app.kubernetes.io/managed-by" "helm.sh/chart" }}
{{- if hasKey ($.Values.commonLabels | default dict) . }}{{ fail (printf "commonLabels cannot set %s: the chart sets it" .) }}{{ end }}
{{- end }}
{{- with .Values.commonLabels }}{{ toYaml . | nindent 0 }}{{ end }}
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

{{/* What selects the read nodes. The name differs, so that the voters' Services and disruption budget leave them out. */}}
{{- define "holdfast.readSelector" -}}
app.kubernetes.io/name: holdfast-read
app.kubernetes.io/instance: {{ include "holdfast.name" . }}
{{- end }}

{{/* What selects all nodes, as the value of a label selector. */}}
{{- define "holdfast.allNodes" -}}
{{- if .Values.readNodes.enabled -}}
matchLabels: { app.kubernetes.io/instance: {{ include "holdfast.name" . }} }
matchExpressions: [{ key: app.kubernetes.io/name, operator: In, values: [holdfast, holdfast-read] }]
{{- else -}}
matchLabels: {{- include "holdfast.selector" . | nindent 2 }}
{{- end }}
{{- end }}

{{/* The settings as variables of a container. */}}
{{- define "holdfast.variables" -}}
- { name: HOLDFAST_NODE_DATA, value: /var/lib/holdfast/data }
# Changing the seal or the root key writes this file anew.
- { name: HOLDFAST_SEAL_FILE, value: /var/lib/holdfast/seal.json }
- { name: HOLDFAST_LISTEN_HEALTH, value: "[::]:7300" }
- { name: HOLDFAST_LOG_FORMAT, value: json }
{{- if (.Values.tls).secretName }}
- { name: HOLDFAST_TLS_CLIENT_CERTIFICATE, value: /tls/tls.crt }
- { name: HOLDFAST_TLS_CLIENT_KEY, value: /tls/tls.key }
{{- end }}
{{- if (.Values.tls).publicSecretName }}
- { name: HOLDFAST_TLS_PUBLIC_CERTIFICATE, value: /public-tls/tls.crt }
- { name: HOLDFAST_TLS_PUBLIC_CERTIFICATE_KEY, value: /public-tls/tls.key }
{{- end }}
{{- range $key, $value := include "holdfast.settings" . | fromJson }}
{{- /* By itself a number of ten digits becomes 7.776e+09. */}}
{{- $text := ternary (int64 $value) $value (kindIs "float64" $value) | toString }}
- { name: HOLDFAST_{{ $key | replace "." "_" | upper }}, value: {{ $text | quote }} }
{{- end }}
{{- end }}
