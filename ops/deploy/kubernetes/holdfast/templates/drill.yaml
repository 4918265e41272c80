{{- if .Values.drill.schedule }}
# Restores the newest snapshots into a cluster of its own, checks that nothing is missing, and reports to the running cluster.
apiVersion: batch/v1
kind: CronJob
metadata:
  name: {{ .Release.Name }}-drill
  labels: {{- include "holdfast.labels" . | nindent 4 }}
spec:
  schedule: {{ .Values.drill.schedule | quote }}
  concurrencyPolicy: Forbid
  successfulJobsHistoryLimit: 1
  failedJobsHistoryLimit: 3
  jobTemplate:
    spec:
      backoffLimit: 0
      template:
        metadata:
          # Other labels than those of nodes, because services and the disruption budget find nodes by their labels.
          labels: { app.kubernetes.io/name: holdfast-drill, app.kubernetes.io/instance: {{ .Release.Name }} }
        spec:
          restartPolicy: Never
          automountServiceAccountToken: false
          enableServiceLinks: false
          securityContext:
            runAsNonRoot: true
            runAsUser: 10001
            runAsGroup: 10001
            fsGroup: 10001
            seccompProfile: { type: RuntimeDefault }
          {{- with .Values.image.pullSecrets }}
          imagePullSecrets: {{- toYaml . | nindent 12 }}
          {{- end }}
          containers:
            - name: drill
              image: {{ include "holdfast.image" . }}
              imagePullPolicy: {{ .Values.image.pullPolicy }}
              command: [holdfast, drill, --seal, /drill, --report, /scratch/drill.json, --report-to-cluster, --from]
              args: [{{ required "drill.schedule needs settings.backup.to" (index (include "holdfast.settings" . | fromJson) "backup.to") | quote }}]
              env:
                - { name: HOLDFAST_ADDR, value: "https://{{ .Release.Name }}.{{ .Release.Namespace }}.svc:7100" }
                - { name: HOLDFAST_CA_FILE, value: /drill/ca.pem }
                - { name: HOLDFAST_TOKEN_FILE, value: /drill/token }
                - { name: HOME, value: /scratch }
                - { name: TMPDIR, value: /scratch }
              {{- with .Values.variablesFrom }}
              envFrom:
                {{- range . }}
                - secretRef: { name: {{ . }} }
                {{- end }}
              {{- end }}
              securityContext:
                allowPrivilegeEscalation: false
                readOnlyRootFilesystem: true
                capabilities: { drop: [ALL] }
              resources: {{- toYaml .Values.drill.resources | nindent 16 }}
              volumeMounts:
                - { name: drill, mountPath: /drill, readOnly: true }
                - { name: scratch, mountPath: /scratch }
          volumes:
            - name: drill
              secret: { secretName: {{ .Release.Name }}-drill, defaultMode: 0440 }
            - name: scratch
              emptyDir: {}
{{- end }}
