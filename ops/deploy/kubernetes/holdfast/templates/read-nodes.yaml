{{- if and .Values.readNodes.enabled (not .Values.maintenance) }}
{{- $read := .Values.readNodes }}
{{- $scales := ne (int $read.min) (int $read.max) }}
{{- if and $scales (or (gt (int $read.min) (int $read.max)) (eq (int $read.min) 0)) }}
{{- fail "readNodes.min must be between 1 and readNodes.max, or both must be equal" }}
{{- end }}
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ include "holdfast.name" . }}-read
  labels: {{- include "holdfast.labels" . | nindent 4 }}
spec:
  {{- if not $scales }}
  replicas: {{ $read.min }}
  {{- end }}
  # Each new pod fetches a snapshot from the leader.
  strategy:
    rollingUpdate: { maxSurge: 1, maxUnavailable: 0 }
  selector:
    matchLabels: {{- include "holdfast.readSelector" . | nindent 6 }}
  template:
    metadata:
      {{- include "holdfast.podMetadata" (list . (include "holdfast.readSelector" .)) | nindent 6 }}
    spec:
      {{- include "holdfast.identity" . | nindent 6 }}
      {{- include "holdfast.podSpec" . | nindent 6 }}
      terminationGracePeriodSeconds: 60
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {{- include "holdfast.readSelector" . | nindent 14 }}
      initContainers:
        # A node rewrites its seal file, and a Secret is read-only.
        - name: seal-file
          {{- include "holdfast.container" . | nindent 10 }}
          command: [install, -m, "600", /etc/holdfast/seal.json, /var/lib/holdfast/seal.json]
          resources: {{- toYaml .Values.resources | nindent 12 }}
          volumeMounts: &mounts
            - { name: data, mountPath: /var/lib/holdfast }
            - { name: settings, mountPath: /etc/holdfast, readOnly: true }
            {{- if (.Values.tls).secretName }}
            - { name: tls, mountPath: /tls, readOnly: true }
            {{- end }}
            {{- if (.Values.tls).publicSecretName }}
            - { name: public-tls, mountPath: /public-tls, readOnly: true }
            {{- end }}
            {{- with .Values.extraVolumeMounts }}{{ toYaml . | nindent 12 }}{{ end }}
      containers:
        - name: holdfast
          {{- include "holdfast.container" . | nindent 10 }}
          args: [server, --config, /etc/holdfast/holdfast.toml]
          env: {{- include "holdfast.variables" . | nindent 12 }}
            {{- with .Values.extraEnv }}{{ toYaml . | nindent 12 }}{{ end }}
          {{- with .Values.variablesFrom }}
          envFrom:
            {{- range . }}
            - secretRef: { name: {{ . }} }
            {{- end }}
          {{- end }}
          ports:
            - { name: clients, containerPort: 7100 }
            - { name: nodes, containerPort: 7200 }
            - { name: health, containerPort: 7300 }
          livenessProbe:
            httpGet: { path: /health/live, port: health }
            periodSeconds: 10
            failureThreshold: 6
          # Fails until the node has caught up. The autoscaler ignores the CPU use of pods that are not ready.
          readinessProbe:
            httpGet: { path: /health/ready, port: health }
            periodSeconds: 3
            failureThreshold: 2
          lifecycle:
            preStop: { sleep: { seconds: 5 } }
          resources: {{- toYaml .Values.resources | nindent 12 }}
          volumeMounts: *mounts
        {{- with .Values.extraContainers }}{{ toYaml . | nindent 8 }}{{ end }}
      volumes:
        {{- with (.Values.tls).publicSecretName }}
        - name: public-tls
          secret: { secretName: {{ . }}, defaultMode: 0440 }
        {{- end }}
        {{- with .Values.extraVolumes }}{{ toYaml . | nindent 8 }}{{ end }}
        {{- with (.Values.tls).secretName }}
        - name: tls
          secret: { secretName: {{ . }}, defaultMode: 0440 }
        {{- end }}
        - name: data
          emptyDir: { sizeLimit: {{ $read.storageSize }} }
        - name: settings
          secret:
            secretName: {{ include "holdfast.name" . }}-read
            defaultMode: 0440
            items:
              - { key: holdfast.toml, path: holdfast.toml }
              - { key: token, path: token }
              - { key: seal.json, path: seal.json }
              {{- if .Values.sealKey }}
              - { key: seal.key, path: seal.key }
              {{- end }}
              {{- range $file := list "ca.pem" "peer.pem" "peer.key" "client.pem" "client.key" }}
              - { key: {{ $file }}, path: tls/{{ $file }} }
              {{- end }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ include "holdfast.name" . }}-read
  labels: {{- include "holdfast.labels" . | nindent 4 }}
  {{- with .Values.serviceAnnotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  selector: {{- include "holdfast.readSelector" . | nindent 4 }}
  ports:
    - { name: https, port: 7100, targetPort: clients }
{{- if $scales }}
---
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata:
  name: {{ include "holdfast.name" . }}-read
  labels: {{- include "holdfast.labels" . | nindent 4 }}
spec:
  scaleTargetRef: { apiVersion: apps/v1, kind: Deployment, name: {{ include "holdfast.name" . }}-read }
  minReplicas: {{ $read.min }}
  maxReplicas: {{ $read.max }}
  metrics:
    - type: Resource
      resource:
        name: cpu
        target: { type: Utilization, averageUtilization: {{ $read.cpuPercent }} }
  # In small steps, because each new pod costs the leader a snapshot transfer.
  behavior:
    scaleUp:
      policies: [{ type: Pods, value: 2, periodSeconds: 60 }]
    scaleDown:
      stabilizationWindowSeconds: 600
      policies: [{ type: Pods, value: 1, periodSeconds: 120 }]
{{- end }}
{{- end }}
