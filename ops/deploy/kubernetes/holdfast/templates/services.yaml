# For clients: the nodes that answer requests.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "holdfast.name" . }}
  labels: {{- include "holdfast.labels" . | nindent 4 }}
  {{- with .Values.serviceAnnotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  {{- with .Values.service }}{{ toYaml . | nindent 2 }}{{ end }}
  selector: {{- include "holdfast.selector" . | nindent 4 }}
  ports:
    - { name: https, port: 7100, targetPort: clients }
---
# For the nodes: a name for each, whether it is ready or not. They need each other to become ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "holdfast.name" . }}-nodes
  labels: {{- include "holdfast.labels" . | nindent 4 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{- include "holdfast.selector" . | nindent 4 }}
  ports:
    - { name: clients, port: 7100, targetPort: clients }
    - { name: nodes, port: 7200, targetPort: nodes }
