# The plain manifests of the chart beside this file, made by render.py: kubectl -n holdfast apply -f holdfast.yaml
# Which Secrets and ConfigMap they need, and how they are made: ops/docs/operate/kubernetes.md.
---
# Machines are emptied one after the other: a second missing node of three would stop the cluster.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: holdfast
  labels:
    app.kubernetes.io/name: holdfast
    app.kubernetes.io/instance: holdfast
    app.kubernetes.io/version: "0.6.0"
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: holdfast
      app.kubernetes.io/instance: holdfast
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: holdfast
  labels:
    app.kubernetes.io/name: holdfast
    app.kubernetes.io/instance: holdfast
    app.kubernetes.io/version: "0.6.0"
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: holdfast
      app.kubernetes.io/instance: holdfast
  policyTypes: [Ingress]
  ingress:
    # The nodes among themselves.
    - ports: [{ port: clients }, { port: nodes }]
      from:
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: holdfast
              app.kubernetes.io/instance: holdfast
    - ports: [{ port: clients }]
    - ports: [{ port: health }]
      from:
        - namespaceSelector:
            matchLabels:
              kubernetes.io/metadata.name: monitoring
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: holdfast
  labels:
    app.kubernetes.io/name: holdfast
    app.kubernetes.io/instance: holdfast
    app.kubernetes.io/version: "0.6.0"
  annotations: { holdfast/anti-affinity: required }
spec:
  serviceName: holdfast-nodes
  replicas: 3
  # A majority has to run before the first node is ready.
  podManagementPolicy: Parallel
  updateStrategy:
    type: RollingUpdate
  minReadySeconds: 10
  selector:
    matchLabels:
      app.kubernetes.io/name: holdfast
      app.kubernetes.io/instance: holdfast
  template:
    metadata:
      labels:
        app.kubernetes.io/instance: holdfast
        app.kubernetes.io/name: holdfast
    spec:
      serviceAccountName: default
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: { type: RuntimeDefault }
      terminationGracePeriodSeconds: 60
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
          - labelSelector:
              matchLabels:
                app.kubernetes.io/instance: holdfast
                app.kubernetes.io/name: holdfast
            topologyKey: kubernetes.io/hostname
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: DoNotSchedule
          # A tainted or cordoned machine would count as an empty one, and keep a pod from sharing another.
          nodeTaintsPolicy: Honor
          labelSelector: &nodes
            matchLabels:
              app.kubernetes.io/name: holdfast
              app.kubernetes.io/instance: holdfast
        - maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: ScheduleAnyway
          labelSelector: *nodes
      initContainers:
        # Puts the first files of a new node on its empty volume. Once the Secret RELEASE-N-first is deleted, a node that has lost its volume
        # does not come back as if it were new.
        - name: first-files
          image: holdfast:0.6.0
          imagePullPolicy: IfNotPresent
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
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
          resources:
            limits:
              memory: 4Gi
            requests:
              cpu: 500m
              memory: 1Gi
          volumeMounts:
            - { name: data, mountPath: /var/lib/holdfast }
            - { name: first, mountPath: /first, readOnly: true }
      containers:
        - name: holdfast
          image: holdfast:0.6.0
          imagePullPolicy: IfNotPresent
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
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
          env:
            - name: POD_NAME
              valueFrom: { fieldRef: { fieldPath: metadata.name } }
            # Health warns if two voters share a Kubernetes node.
            - name: K8S_NODE_NAME
              valueFrom: { fieldRef: { fieldPath: spec.nodeName } }
            # Kubernetes 1.35 and later copy this label from the machine.
            - name: MACHINE_ZONE
              valueFrom: { fieldRef: { fieldPath: "metadata.labels['topology.kubernetes.io/zone']" } }
            - { name: ZONES, value: "" }
            - { name: HOLDFAST_NODE_DATA, value: /var/lib/holdfast/data }
            # Changing the seal or the root key writes this file anew.
            - { name: HOLDFAST_SEAL_FILE, value: /var/lib/holdfast/seal.json }
            - { name: HOLDFAST_LISTEN_HEALTH, value: "[::]:7300" }
            - { name: HOLDFAST_LOG_FORMAT, value: json }
            - name: HOLDFAST_BACKUP_TO
              valueFrom:
                configMapKeyRef:
                  key: to
                  name: holdfast-backup
          ports:
            - { name: clients, containerPort: 7100 }
            - { name: nodes, containerPort: 7200 }
            - { name: health, containerPort: 7300 }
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
          resources:
            limits:
              memory: 4Gi
            requests:
              cpu: 500m
              memory: 1Gi
          volumeMounts:
            - { name: data, mountPath: /var/lib/holdfast }
            # As a whole, not by subPath: so the node sees renewed certificates.
            - { name: settings, mountPath: /etc/holdfast, readOnly: true }
      volumes:
        - name: settings
          projected:
            defaultMode: 0440
            sources:
              - secret:
                  name: holdfast-0
                  items:
                    - { key: holdfast.toml, path: holdfast-0/holdfast.toml }
                    - { key: seal.key, path: holdfast-0/seal.key }
                    - { key: ca.pem, path: holdfast-0/tls/ca.pem }
                    - { key: peer.pem, path: holdfast-0/tls/peer.pem }
                    - { key: peer.key, path: holdfast-0/tls/peer.key }
                    - { key: client.pem, path: holdfast-0/tls/client.pem }
                    - { key: client.key, path: holdfast-0/tls/client.key }
              - secret:
                  name: holdfast-1
                  items:
                    - { key: holdfast.toml, path: holdfast-1/holdfast.toml }
                    - { key: seal.key, path: holdfast-1/seal.key }
                    - { key: ca.pem, path: holdfast-1/tls/ca.pem }
                    - { key: peer.pem, path: holdfast-1/tls/peer.pem }
                    - { key: peer.key, path: holdfast-1/tls/peer.key }
                    - { key: client.pem, path: holdfast-1/tls/client.pem }
                    - { key: client.key, path: holdfast-1/tls/client.key }
              - secret:
                  name: holdfast-2
                  items:
                    - { key: holdfast.toml, path: holdfast-2/holdfast.toml }
                    - { key: seal.key, path: holdfast-2/seal.key }
                    - { key: ca.pem, path: holdfast-2/tls/ca.pem }
                    - { key: peer.pem, path: holdfast-2/tls/peer.pem }
                    - { key: peer.key, path: holdfast-2/tls/peer.key }
                    - { key: client.pem, path: holdfast-2/tls/client.pem }
                    - { key: client.key, path: holdfast-2/tls/client.key }
        - name: first
          projected:
            defaultMode: 0440
            sources:
              - secret:
                  name: holdfast-0-first
                  optional: true
                  items:
                    - { key: identity.json, path: holdfast-0/identity.json }
                    - { key: bootstrap.sealed, path: holdfast-0/bootstrap.sealed }
                    - { key: seal.json, path: holdfast-0/seal.json }
                    - { key: plan.json, path: holdfast-0/plan.json }
                    - { key: setup-code, path: holdfast-0/setup-code }
                    - { key: first-start, path: holdfast-0/first-start }
              - secret:
                  name: holdfast-1-first
                  optional: true
                  items:
                    - { key: identity.json, path: holdfast-1/identity.json }
                    - { key: bootstrap.sealed, path: holdfast-1/bootstrap.sealed }
                    - { key: seal.json, path: holdfast-1/seal.json }
                    - { key: plan.json, path: holdfast-1/plan.json }
                    - { key: setup-code, path: holdfast-1/setup-code }
                    - { key: first-start, path: holdfast-1/first-start }
              - secret:
                  name: holdfast-2-first
                  optional: true
                  items:
                    - { key: identity.json, path: holdfast-2/identity.json }
                    - { key: bootstrap.sealed, path: holdfast-2/bootstrap.sealed }
                    - { key: seal.json, path: holdfast-2/seal.json }
                    - { key: plan.json, path: holdfast-2/plan.json }
                    - { key: setup-code, path: holdfast-2/setup-code }
                    - { key: first-start, path: holdfast-2/first-start }
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: { storage: 50Gi }
---
# For clients: the nodes that answer requests.
apiVersion: v1
kind: Service
metadata:
  name: holdfast
  labels:
    app.kubernetes.io/name: holdfast
    app.kubernetes.io/instance: holdfast
    app.kubernetes.io/version: "0.6.0"
spec:
  type: ClusterIP
  selector:
    app.kubernetes.io/name: holdfast
    app.kubernetes.io/instance: holdfast
  ports:
    - { name: https, port: 7100, targetPort: clients }
---
# For the nodes: a name for each, whether it is ready or not. They need each other to become ready.
apiVersion: v1
kind: Service
metadata:
  name: holdfast-nodes
  labels:
    app.kubernetes.io/name: holdfast
    app.kubernetes.io/instance: holdfast
    app.kubernetes.io/version: "0.6.0"
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: holdfast
    app.kubernetes.io/instance: holdfast
  ports:
    - { name: clients, port: 7100, targetPort: clients }
    - { name: nodes, port: 7200, targetPort: nodes }
