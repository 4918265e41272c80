# Settings of the chart. The manual: ops/docs/operate/kubernetes.md.

# Nodes of the cluster: 3 survive the loss of one, 5 the loss of two. Each has a Secret called RELEASE-0, RELEASE-1 … with its part of the kit.
nodes: 3

image:
  repository: holdfast
  # The chart's appVersion, when left out.
  tag: ""
  pullPolicy: IfNotPresent
  pullSecrets: []

# Settings of the nodes over those of the kit, as table.key: value or as nested tables (--set settings.backup.to=…).
settings: {}
#  backup.to: s3://bucket/holdfast
#  journal.keep_ms: 7776000000
#  limits.requests_per_second: 500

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
  # The drill needs four times the memory of the cluster's state.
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

serviceAnnotations: {}
podAnnotations: {}
nodeSelector: {}
tolerations: []
priorityClassName: ""
