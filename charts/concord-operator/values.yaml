# How to use the operator: https://github.com/concord-kv/concord/blob/main/docs/operate/kubernetes.md

# Replaces the name of the chart in the names of objects.
nameOverride: ""
# Replaces the whole prefix of the names of objects.
fullnameOverride: ""

# Operator pods. One works, the others are on standby (leader election).
replicaCount: 1

# Image of the operator, and the default image of new clusters.
image:
  registry: ""
  repository: ghcr.io/concord-kv/concord
  # Default: the chart's appVersion.
  tag: ""
  # Takes precedence over the tag.
  digest: ""
  pullPolicy: IfNotPresent
imagePullSecrets: []

crds:
  # Install and upgrade the CustomResourceDefinitions with the chart.
  install: true
  # Keep them when the release is uninstalled. Without them, all clusters are deleted.
  keep: true

# Run clusters only in these namespaces, with Roles instead of a ClusterRole. Empty: in all.
watchNamespaces: []

# DNS domain of the Kubernetes cluster.
clusterDomain: cluster.local

# ConcordClusters that are reconciled at the same time.
concurrency: 4

leaderElection:
  enabled: true

logging:
  level: info

# OpenTelemetry traces of what the operator does.
tracing:
  # Receiver of OTLP over HTTP, such as http://collector.monitoring:4318. Empty: no traces.
  endpoint: ""
  # Number of reconciles that are traced, of a million.
  samplingRate: 1000000

rbac:
  create: true
  # Add clusters, backups and operations to the roles view, edit and admin of Kubernetes. It has no effect with
  # watchNamespaces, because those roles are cluster-wide.
  aggregateClusterRoles: true

serviceAccount:
  create: true
  # Default: the full name.
  name: ""
  annotations: {}

# Metrics of the operator. Port 9568 serves /metrics, /healthz and /readyz.
metrics:
  service:
    create: true
    labels: {}
    annotations: {}
  serviceMonitor:
    create: false
    labels: {}
    interval: 30s

# Monitoring of all clusters. podMonitor and rules need the CRDs of the Prometheus operator.
monitoring:
  # Scrape the members.
  podMonitor:
    create: false
    labels: {}
    interval: 30s
  # Alerts.
  rules:
    create: false
    labels: {}
  # Dashboard, in a ConfigMap that Grafana's sidecar finds.
  dashboard:
    create: false
    labels:
      grafana_dashboard: "1"

podDisruptionBudget:
  create: false

podLabels: {}
# These take precedence over the annotations prometheus.io/scrape, port and path that the chart sets.
podAnnotations: {}

# The user comes from the image, or from the platform, as on OpenShift.
podSecurityContext:
  runAsNonRoot: true
  seccompProfile:
    type: RuntimeDefault
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities:
    drop: [ALL]

resources:
  requests:
    cpu: 50m
    memory: 128Mi
  limits:
    memory: 512Mi

nodeSelector: {}
# Added to the tolerations with which the pod leaves a node that has not answered for 30 s: node.kubernetes.io/not-ready and
# node.kubernetes.io/unreachable. A toleration with the same key replaces the default one, and one for all keys replaces both.
tolerations: []
affinity: {}
topologySpreadConstraints: []
priorityClassName: ""

# Other flags of `concord operator`.
extraArgs: []
extraEnv: []
extraVolumes: []
extraVolumeMounts: []
# Additional objects. Strings in them are rendered as templates.
extraObjects: []
