{{- if .Values.reach.enabled }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "holdfast.name" . }}
  labels: {{- include "holdfast.labels" . | nindent 4 }}
spec:
  podSelector: {{- include "holdfast.allNodes" . | nindent 4 }}
  policyTypes: [Ingress]
  ingress:
    # The nodes among themselves.
    - ports: [{ port: clients }, { port: nodes }]
      from:
        - podSelector: {{- include "holdfast.allNodes" . | nindent 12 }}
    {{- if (.Values.bootstrap).enabled }}
    - ports: [{ port: clients }]
      from:
        - podSelector:
            matchLabels: { app.kubernetes.io/name: holdfast-bootstrap, app.kubernetes.io/instance: {{ include "holdfast.name" . }} }
    {{- end }}
    {{- if .Values.drill.schedule }}
    # The drill reports its result to the nodes.
    - ports: [{ port: clients }]
      from:
        - podSelector:
            matchLabels: { app.kubernetes.io/name: holdfast-drill, app.kubernetes.io/instance: {{ include "holdfast.name" . }} }
    {{- end }}
    - ports: [{ port: clients }]
      {{- with .Values.reach.clients }}
      from: {{- toYaml . | nindent 8 }}
      {{- end }}
    - ports: [{ port: health }]
      {{- with .Values.reach.monitoring }}
      from: {{- toYaml . | nindent 8 }}
      {{- end }}
{{- end }}
