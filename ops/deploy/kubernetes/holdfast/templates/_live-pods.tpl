{{/* What the voters' pods did before this upgrade. An install and `helm template` see none. */}}

{{/* The pods, as a JSON list. */}}
{{- define "holdfast.livePods" -}}
{{- $pods := list }}
{{- if and .Release.IsUpgrade (not .Values.skipChecks) }}
{{- range $at := until (int .Values.nodes) }}
{{- with lookup "v1" "Pod" $.Release.Namespace (printf "%s-%d" (include "holdfast.name" $) $at) }}{{ $pods = append $pods . }}{{ end }}
{{- end }}
{{- end }}
{{- toJson $pods }}
{{- end }}

{{/*
The names of the pods that run no server, as a JSON list, if they leave no majority. A rolling update replaces one pod and waits until
that is ready, which needs a majority. So it would never reach the others.
*/}}
{{- define "holdfast.stuckPods" -}}
{{- $stuck := list }}
{{- range include "holdfast.livePods" . | fromJsonArray }}
{{- $isRunning := false }}
{{- range .status.containerStatuses }}
{{- /* A server that exits at once runs now and then, but is never ready. */}}
{{- if and (eq .name "holdfast") (hasKey .state "running") (or .ready (not .restartCount)) }}{{ $isRunning = true }}{{ end }}
{{- end }}
{{- if not $isRunning }}{{ $stuck = prepend $stuck .metadata.name }}{{ end }}
{{- end }}
{{- toJson (ternary $stuck list (ge (mul 2 (len $stuck)) (int .Values.nodes))) }}
{{- end }}

{{/* Not empty if the Job of stuck-pods.yaml replaces them. Without `bootstrap`, the user may lack the permission to create its Role. */}}
{{- define "holdfast.replacesStuckPods" -}}
{{- $strategy := .Values.updateStrategy | default dict }}
{{- $isRolling := and (ne ($strategy.type | default "") "OnDelete") (not ($strategy.rollingUpdate).partition) }}
{{- if and $isRolling (.Values.bootstrap).enabled (not .Values.maintenance) }}true{{ end }}
{{- end }}
