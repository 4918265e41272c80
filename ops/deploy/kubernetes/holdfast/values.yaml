# Settings of the chart. The manual: ops/docs/operate/kubernetes.md.

# Replaces RELEASE, the release's name, in all names. It is meant for a subchart, and cannot change later.
# fullnameOverride: holdfast

# Helm refuses a change that would leave the cluster broken, and prints what to do instead. With this, it reads no pod, volume or Secret.
# skipChecks: true

# Nodes of the cluster: 3 survive the loss of one, 5 the loss of two. Each has a Secret called RELEASE-0, RELEASE-1 … with its part of the kit.
nodes: 3

# A Job creates the Secrets of a new cluster and its first administrator. It does nothing if you have created the Secrets yourself.
bootstrap:
  enabled: true
  # The administrator's user name. The password is in the Secret RELEASE-admin.
  admin: admin
  # More host names for the nodes' certificates. Those of the Service and the Ingress are included.
  names: []
  # With sealKey: false, the keys for `holdfast operator init --kms`. Without any, you initialize the cluster yourself.
  kms: []

# The pods run no server, so that you can restore or recover on their volumes.
maintenance: false

tls:
  # A Secret with tls.crt, tls.key and ca.crt for the client port, such as one of cert-manager.
  secretName: ""
  # A Secret with tls.crt and tls.key, presented only to clients that connect by one of its names.
  publicSecretName: ""

image:
  # Load a release's image archive, or build the image, and push it to your registry. Name that repository here.
  repository: holdfast
  # The chart's appVersion, when left out.
  tag: ""
  pullPolicy: IfNotPresent
  pullSecrets: []

# Settings of the nodes over those of the kit, as table.key: value or as nested tables (--set settings.backup.to=…).
# backup.to is required.
settings: {}
#  backup.to: s3://bucket/holdfast
#  journal.keep_ms: 7776000000
#  limits.requests_per_second: 500

# true installs a test cluster without settings.backup.to. Its secrets are lost with its volumes.
allowNoBackups: false

# Whether the Secrets hold the seal's key. false for shares, a passphrase or a key management service.
sealKey: true

# Secrets whose entries become variables of the nodes, such as HOLDFAST_S3_ACCESS_KEY_ID.
variablesFrom: []

storage:
  size: 50Gi
  # The cluster's default class, when left out. It must write what it reports as written.
  class: ""

# A job that shows that the snapshots bring the cluster back. It needs settings.backup.to, and a Secret called RELEASE-drill.
drill:
  # When, such as "30 4 * * 0" for each Sunday. Never, when left out.
  schedule: ""
  # The drill runs one restored node, and needs as much memory as a member.
  resources:
    requests: { cpu: 500m, memory: 2Gi }
    limits: { memory: 8Gi }

# Non-voting nodes that join and leave by themselves, behind the Service RELEASE-read. They need a Secret called RELEASE-read.
readNodes:
  enabled: false
  # A HorizontalPodAutoscaler keeps their number between these. With equal values there is none.
  min: 1
  max: 8
  # The mean CPU use at which it adds pods, in percent of resources.requests.cpu.
  cpuPercent: 70
  # Each pod copies the state and the audit log to the machine's disk, and is evicted above this size.
  storageSize: 50Gi

resources:
  requests: { cpu: 500m, memory: 1Gi }
  limits: { memory: 4Gi }

# required: each node needs a machine of its own. preferred, for a test cluster: nodes may share one, and then fail together.
# When left out, it is required, and `helm upgrade` refuses a release whose nodes may share one.
antiAffinity: ""

# The zones of the pods 0, 1, 2 …, where Kubernetes does not tell them (before 1.35). They are reported, and do not place the pods.
zones: []

# What to do where the zones of the machines have no room for an even spread: ScheduleAnyway, or DoNotSchedule.
unevenZones: ScheduleAnyway

# Who may reach which port, as the `from` of a network policy. An empty list: everybody.
reach:
  enabled: true
  clients: []
  # Health and metrics, without TLS.
  monitoring:
    - namespaceSelector: { matchLabels: { kubernetes.io/metadata.name: monitoring } }

# For clusters with the Prometheus operator, and a Grafana that takes dashboards from ConfigMaps.
monitoring:
  enabled: false
  labels: {}

# For nodes, read nodes and the drill.
serviceAccount:
  create: false
  # Default: the release's name with create, and otherwise the namespace's default account.
  name: ""
  annotations: {}
  # The token is also mounted when settings has seal.vault_role.
  automountToken: false

# Fields of the client Service's spec, such as type and loadBalancerSourceRanges.
service:
  type: ClusterIP

# The nodes accept only TLS: use your controller's annotation for TLS passthrough, or for an HTTPS backend.
ingress:
  enabled: false
  className: ""
  annotations: {}
  hosts: []
  tls: []

# Use OnDelete with shares or a passphrase, because each restarted pod waits to be unsealed.
updateStrategy:
  type: RollingUpdate

# Each replaces a default that meets the restricted pod security level with user 10001.
# For OpenShift: podSecurityContext: { runAsNonRoot: true, seccompProfile: { type: RuntimeDefault } }
podSecurityContext: {}
securityContext: {}

# For nodes, read nodes and the drill, in the syntax of Kubernetes.
extraEnv: []
extraVolumes: []
extraVolumeMounts: []
# Sidecars of nodes and read nodes.
extraContainers: []

# For the voting nodes.
affinity: {}

commonLabels: {}
podLabels: {}
serviceAnnotations: {}
podAnnotations: {}
nodeSelector: {}
tolerations: []
priorityClassName: ""
