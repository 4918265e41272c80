{{/*
What the voters' pods did before this upgrade. An install and `helm template` see none.
Helm fails if it may not read an object, and it needs no access to pods otherwise. So this relies on the StatefulSet where it can.
*/}}

{{/* The status of the StatefulSet, as JSON. */}}
{{- define "holdfast.liveStatus" -}}
{{- $status := dict }}
{{- if and .Release.IsUpgrade (not .Values.skipChecks) }}
{{- $status = lookup "apps/v1" "StatefulSet" .Release.Namespace (include "holdfast.name" .) | dig "status" dict }}
{{- end }}
{{- toJson $status }}
{{- end }}

{{/* The names of all pods, highest first, as a JSON list, if no majority of them is ready. */}}
{{- define "holdfast.podsWithoutMajority" -}}
{{- $status := include "holdfast.liveStatus" . | fromJson }}
{{- $pods := list }}
{{- /* The pods of removed members are not ready, and do not count. */}}
{{- $staying := int (min (int $status.replicas) .Values.nodes) }}
{{- if le (mul 2 (int $status.readyReplicas)) $staying }}
{{- range $at := until $staying }}
{{- $pods = prepend $pods (printf "%s-%d" (include "holdfast.name" $) $at) }}
{{- end }}
{{- end }}
{{- toJson $pods }}
{{- end }}

{{/*
The pods for the Job of stuck-pods.yaml, as a JSON list: those that run no server, if they leave no majority. A rolling update replaces
one pod and waits until that is ready, which needs a majority. So it would never reach the others.
*/}}
{{- define "holdfast.stuckPods" -}}
{{- $stuck := list }}
{{- if include "holdfast.replacesStuckPods" . }}
{{- range $name := include "holdfast.podsWithoutMajority" . | fromJsonArray }}
{{- with lookup "v1" "Pod" $.Release.Namespace $name }}
{{- $isRunning := false }}
{{- range .status.containerStatuses }}
{{- /* A server that exits at once runs now and then, but is never ready. */}}
{{- if and (eq .name "holdfast") (hasKey .state "running") (or .ready (not .restartCount)) }}{{ $isRunning = true }}{{ end }}
{{- end }}
{{- if not $isRunning }}{{ $stuck = append $stuck $name }}{{ end }}
{{- end }}
{{- end }}
{{- end }}
{{- toJson (ternary $stuck list (ge (mul 2 (len $stuck)) (int .Values.nodes))) }}
{{- end }}

{{/* Not empty if the Job of stuck-pods.yaml may run. Without `bootstrap`, the user may lack the permission to create its Role. */}}
{{- define "holdfast.replacesStuckPods" -}}
{{- $strategy := .Values.updateStrategy | default dict }}
{{- $isRolling := and (ne ($strategy.type | default "") "OnDelete") (not ($strategy.rollingUpdate).partition) }}
{{- if and $isRolling (.Values.bootstrap).enabled (not .Values.maintenance) }}true{{ end }}
{{- end }}
