{{/* required or preferred. An upgrade keeps the live choice. `helm template` cannot see that, and its volumes may share a machine. */}}
{{- define "holdfast.antiAffinity" -}}
{{- $kept := "preferred" }}
{{- if .Release.IsUpgrade }}
{{- $kept = lookup "apps/v1" "StatefulSet" .Release.Namespace (include "holdfast.name" .) | dig "metadata" "annotations" "holdfast/anti-affinity" "preferred" }}
{{- end }}
{{- .Values.antiAffinity | default $kept }}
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
