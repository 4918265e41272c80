{{- if and .Values.zones (ne (len .Values.zones) (int .Values.nodes)) }}{{ fail "zones needs one entry for each node" }}{{ end -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ include "holdfast.name" . }}
  labels: {{- include "holdfast.labels" . | nindent 4 }}
  annotations: { holdfast/anti-affinity: {{ include "holdfast.antiAffinity" . }} }
spec:
  serviceName: {{ include "holdfast.name" . }}-nodes
  replicas: {{ .Values.nodes }}
  # A majority has to run before the first node is ready.
  podManagementPolicy: Parallel
  updateStrategy: {{- .Values.updateStrategy | default (dict "type" "RollingUpdate") | toYaml | nindent 4 }}
  minReadySeconds: 10
  selector:
    matchLabels: {{- include "holdfast.selector" . | nindent 6 }}
  template:
    metadata:
      {{- include "holdfast.podMetadata" (list . (include "holdfast.selector" .)) | nindent 6 }}
    spec:
      {{- include "holdfast.identity" . | nindent 6 }}
      {{- include "holdfast.podSpec" . | nindent 6 }}
      terminationGracePeriodSeconds: 60
      {{- with .Values.priorityClassName }}
      priorityClassName: {{ . }}
      {{- end }}
      affinity: {{- include "holdfast.affinity" . | nindent 8 }}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: DoNotSchedule
          # A tainted or cordoned machine would count as an empty one, and keep a pod from sharing another.
          nodeTaintsPolicy: Honor
          labelSelector: &nodes
            matchLabels: {{- include "holdfast.selector" . | nindent 14 }}
        - maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: {{ .Values.unevenZones }}
          labelSelector: *nodes
      initContainers:
        # Puts the first files of a new node on its empty volume. Once the Secret RELEASE-N-first is deleted, a node that has lost its volume
        # does not come back as if it were new.
        - name: first-files
          {{- include "holdfast.container" . | nindent 10 }}
          command: [sh, -ec]
          args:
            - |
              cd /var/lib/holdfast
              [ ! -e data ] || exit 0
              if [ ! -e "/first/$POD_NAME" ]; then
                  echo "the volume of $POD_NAME is empty, and there is no Secret $POD_NAME-first with the files of a new node." \
                      "A node that has lost its volume comes back under a new number: operate/kubernetes.md#replace-a-node" >&2
                  exit 1
              fi
              rm -rf first
              mkdir -m 700 first
              cp -L "/first/$POD_NAME"/* first/
              chmod 600 first/*
              [ ! -e first/seal.json ] || mv first/seal.json seal.json
              sync
              mv first data
          env:
            - name: POD_NAME
              valueFrom: { fieldRef: { fieldPath: metadata.name } }
          resources: {{- toYaml .Values.resources | nindent 12 }}
          volumeMounts:
            - { name: data, mountPath: /var/lib/holdfast }
            - { name: first, mountPath: /first, readOnly: true }
      containers:
        - name: holdfast
          {{- include "holdfast.container" . | nindent 10 }}
          {{- if .Values.maintenance }}
          command: [sh, -c, "trap exit TERM; sleep infinity & wait"]
          {{- else }}
          # The zone is the first of: the setting, the value `zones`, the machine's, the kit's. A number in the kit is only that of the pod.
          command:
            - sh
            - -ec
            - |
              listed=$(echo "$ZONES," | cut -d , -f $((${POD_NAME##*-} + 1)))
              export HOLDFAST_NODE_ZONE="${HOLDFAST_NODE_ZONE:-${listed:-$MACHINE_ZONE}}"
              if [ -z "$HOLDFAST_NODE_ZONE" ] && grep -q '^zone = "[0-9]*"' "/etc/holdfast/$POD_NAME/holdfast.toml"; then
                  HOLDFAST_NODE_ZONE=unknown
              fi
              exec holdfastd "$@"
            - holdfastd
          args: [server, --config, /etc/holdfast/$(POD_NAME)/holdfast.toml]
          {{- end }}
          env:
            - name: POD_NAME
              valueFrom: { fieldRef: { fieldPath: metadata.name } }
            # Health warns if two voters share a Kubernetes node.
            - name: K8S_NODE_NAME
              valueFrom: { fieldRef: { fieldPath: spec.nodeName } }
            # Kubernetes 1.35 and later copy this label from the machine.
            - name: MACHINE_ZONE
              valueFrom: { fieldRef: { fieldPath: "metadata.labels['topology.kubernetes.io/zone']" } }
            - { name: ZONES, value: {{ .Values.zones | default list | join "," | quote }} }
            {{- include "holdfast.variables" . | nindent 12 }}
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
          {{- if not .Values.maintenance }}
          # Fails only where a restart would help: not while the node is sealed, starts, or waits for others.
          livenessProbe:
            httpGet: { path: /health/live, port: health }
            periodSeconds: 10
            failureThreshold: 6
          readinessProbe:
            httpGet: { path: /health/ready, port: health }
            periodSeconds: 3
            failureThreshold: 2
          # Callers are sent to other nodes before this one stops.
          lifecycle:
            preStop: { sleep: { seconds: 5 } }
          {{- end }}
          resources: {{- toYaml .Values.resources | nindent 12 }}
          volumeMounts:
            - { name: data, mountPath: /var/lib/holdfast }
            # As a whole, not by subPath: so the node sees renewed certificates.
            - { name: settings, mountPath: /etc/holdfast, readOnly: true }
            {{- if (.Values.tls).secretName }}
            - { name: tls, mountPath: /tls, readOnly: true }
            {{- end }}
            {{- if (.Values.tls).publicSecretName }}
            - { name: public-tls, mountPath: /public-tls, readOnly: true }
            {{- end }}
            {{- with .Values.extraVolumeMounts }}{{ toYaml . | nindent 12 }}{{ end }}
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
        - name: settings
          projected:
            defaultMode: 0440
            sources:
              {{- range $at := until (int .Values.nodes) }}
              {{- $name := printf "%s-%d" (include "holdfast.name" $) $at }}
              - secret:
                  name: {{ $name }}
                  items:
                    - { key: holdfast.toml, path: {{ $name }}/holdfast.toml }
                    {{- if $.Values.sealKey }}
                    - { key: seal.key, path: {{ $name }}/seal.key }
                    {{- end }}
                    {{- range $file := list "ca.pem" "peer.pem" "peer.key" "client.pem" "client.key" }}
                    - { key: {{ $file }}, path: {{ $name }}/tls/{{ $file }} }
                    {{- end }}
              {{- end }}
        - name: first
          projected:
            defaultMode: 0440
            sources:
              {{- range $at := until (int .Values.nodes) }}
              {{- $name := printf "%s-%d" (include "holdfast.name" $) $at }}
              - secret:
                  name: {{ $name }}-first
                  optional: true
                  items:
                    {{- range $file := list "identity.json" "bootstrap.sealed" "seal.json" "plan.json" "setup-code" "first-start" }}
                    - { key: {{ $file }}, path: {{ $name }}/{{ $file }} }
                    {{- end }}
              {{- end }}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.class }}
        storageClassName: {{ . }}
        {{- end }}
        resources:
          requests: { storage: {{ .Values.storage.size }} }
