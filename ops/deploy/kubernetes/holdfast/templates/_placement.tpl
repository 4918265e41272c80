{{/* required or preferred. `holdfast.unclearPlacement` stops an upgrade that this default could harm. */}}
{{- define "holdfast.antiAffinity" -}}
{{ .Values.antiAffinity | default "required" }}
{{- end }}

{{/* The value `affinity`, with one more term that keeps the voters apart. */}}
{{- define "holdfast.affinity" -}}
{{- $mode := include "holdfast.antiAffinity" . }}
{{- $term := dict "topologyKey" "kubernetes.io/hostname" "labelSelector" (dict "matchLabels" (include "holdfast.selector" . | fromYaml)) }}
{{- if eq $mode "preferred" }}{{ $term = dict "weight" 100 "podAffinityTerm" $term }}{{ end }}
{{- $affinity := deepCopy (.Values.affinity | default dict) }}
{{- $rules := $affinity.podAntiAffinity | default dict }}
{{- $key := printf "%sDuringSchedulingIgnoredDuringExecution" $mode }}
{{- $_ := set $rules $key (append (get $rules $key | default list) $term) }}
{{- set $affinity "podAntiAffinity" $rules | toYaml }}
{{- end }}
