{{- if .Values.drill.schedule }}
# Restores the newest snapshots into a cluster of its own, checks that nothing is missing, and reports to the running cluster.
apiVersion: batch/v1
kind: CronJob
metadata:
  name: {{ include "holdfast.name" . }}-drill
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
          labels: {{- include "holdfast.jobLabels" (list . "drill") | nindent 12 }}
        spec:
          restartPolicy: Never
          {{- include "holdfast.identity" . | nindent 10 }}
          {{- include "holdfast.podSpec" . | nindent 10 }}
          containers:
            - name: drill
              {{- include "holdfast.container" . | nindent 14 }}
              command: [holdfast, drill, --seal, /drill, --report, /scratch/drill.json, --report-to-cluster, --from]
              args: [{{ required "drill.schedule needs settings.backup.to" (index (include "holdfast.settings" . | fromJson) "backup.to") | quote }}]
              env:
                - { name: HOLDFAST_ADDR, value: "https://{{ include "holdfast.name" . }}.{{ .Release.Namespace }}.svc:7100" }
                - { name: HOLDFAST_CA_FILE, value: /drill/ca.pem }
                - { name: HOLDFAST_TOKEN_FILE, value: /drill/token }
                - { name: HOME, value: /scratch }
                - { name: TMPDIR, value: /scratch }
                {{- range include "holdfast.variables" . | fromYamlArray }}
                {{- if hasPrefix "HOLDFAST_SEAL_" .name }}
                - {{ toJson . }}
                {{- end }}
                {{- end }}
                {{- with .Values.extraEnv }}{{ toYaml . | nindent 16 }}{{ end }}
              {{- with .Values.variablesFrom }}
              envFrom:
                {{- range . }}
                - secretRef: { name: {{ . }} }
                {{- end }}
              {{- end }}
              resources: {{- toYaml .Values.drill.resources | nindent 16 }}
              volumeMounts:
                - { name: drill, mountPath: /drill, readOnly: true }
                - { name: scratch, mountPath: /scratch }
                {{- with .Values.extraVolumeMounts }}{{ toYaml . | nindent 16 }}{{ end }}
          volumes:
            {{- with .Values.extraVolumes }}{{ toYaml . | nindent 12 }}{{ end }}
            - name: drill
              secret: { secretName: {{ include "holdfast.name" . }}-drill, defaultMode: 0440 }
            - name: scratch
              emptyDir: {}
{{- end }}
