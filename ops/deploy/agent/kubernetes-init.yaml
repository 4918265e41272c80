# The agent as an init container: it writes the files once, before the application starts.
#
# Replace both images: the agent is in the image of operate/kubernetes.md, and `orders` is your application.
# It needs the cluster's CA certificate as ca.pem in the ConfigMap holdfast-ca, a policy `orders`, and an issuer:
#   kubectl get --raw /openid/v1/jwks > jwks.json
#   holdfast issuer put orders --url https://kubernetes.default.svc --audience holdfast --jwks-file jwks.json \
#       --bound-claim sub=system:serviceaccount:shop:orders --policy orders --ttl 1h
# --url is the `issuer` that `kubectl get --raw /.well-known/openid-configuration` shows.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: orders
  namespace: shop
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: orders-agent
  namespace: shop
data:
  agent.toml: |
    environment = "production"

    [auth]
    method = "kubernetes"
    issuer = "orders"
    jwt_file = "/var/run/secrets/holdfast/token"

    [[template]]
    contents = 'password = {{ secret("orders/db").password | tojson }}'
    destination = "/secrets/database.toml"
    mode = "0440"
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: orders
  namespace: shop
spec:
  selector:
    matchLabels: {app: orders}
  template:
    metadata:
      labels: {app: orders}
    spec:
      serviceAccountName: orders
      securityContext:
        # Files in the shared volume get this group, and so does every container.
        fsGroup: 10001
      initContainers:
        - name: holdfast-agent
          image: registry.example.com/holdfast:0.6.0
          command: [holdfast, agent, --config, /etc/holdfast-agent/agent.toml, --once]
          env:
            - {name: HOLDFAST_ADDR, value: "https://holdfast.holdfast.svc:7100"}
            - {name: HOLDFAST_CA_FILE, value: /etc/holdfast-ca/ca.pem}
          resources:
            requests: {cpu: 10m, memory: 32Mi}
            limits: {memory: 128Mi}
          securityContext:
            runAsNonRoot: true
            readOnlyRootFilesystem: true
            allowPrivilegeEscalation: false
            capabilities: {drop: [ALL]}
            seccompProfile: {type: RuntimeDefault}
          volumeMounts:
            - {name: secrets, mountPath: /secrets}
            - {name: agent, mountPath: /etc/holdfast-agent, readOnly: true}
            - {name: ca, mountPath: /etc/holdfast-ca, readOnly: true}
            - {name: token, mountPath: /var/run/secrets/holdfast, readOnly: true}
      containers:
        - name: orders
          image: orders
          volumeMounts:
            # Mount the folder: a subPath would not show a replaced file.
            - {name: secrets, mountPath: /secrets, readOnly: true}
      volumes:
        - name: secrets
          emptyDir: {medium: Memory, sizeLimit: 8Mi}
        - name: agent
          configMap: {name: orders-agent}
        - name: ca
          configMap: {name: holdfast-ca}
        - name: token
          projected:
            sources:
              - serviceAccountToken: {path: token, audience: holdfast, expirationSeconds: 3600}
