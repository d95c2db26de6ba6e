# docs/containers.md says how to install, and docs/reference/containers.md how to resize, upgrade and restore.

# Voters of each shard. Three survive the loss of one, and five the loss of two.
members: 3
# Plain clients reach all shards at NAME-balancer. At NAME-clients, several shards are one Redis Cluster.
shards: 1
# Before one cluster becomes several shards, the hook runs "kvnode shards check". It goes on in spite of these obstacles, such as [requests, feeds].
accept: []
# If a shard has no slots, the hook gives all shards equal shares.
rebalance: true
# The hook migrates the slots of the shards that a smaller "shards" removes. Without this, it refuses to remove a shard that has slots.
drain: false

image:
  # No public registry has the image. Build it, and push it to yours.
  repository: kvnode
  # Empty: the chart's appVersion.
  tag: ""
  pullPolicy: IfNotPresent
imagePullSecrets: []
# Keeps the cluster level from rising above this one, so that "helm rollback" can undo an upgrade. Release 1.6.0 has level 7, which is the lowest; 0 is no hold.
holdClusterLevel: 0

# Kubernetes refuses a later change of the size or the class.
volume:
  size: 10Gi
  # Empty: the default class.
  storageClass: ""
  # Retain or Delete: the volumes of pods that a smaller "members" or "helm uninstall" removes. whenDeleted applies only to the first shard.
  whenScaled: Retain
  whenDeleted: Retain

# The request and the limit of each pod. The node sizes its buffers by it, and the data may be larger.
memory: 1Gi
resources:
  requests:
    cpu: 250m

auth:
  # A Secret with the keys "password" and "cluster-secret". Without one, the chart makes it, and keeps it after "helm uninstall".
  existingSecret: ""
  # Empty: random. A new password applies once most pods have restarted with it, and CONFIG SET requirepass changes it at once.
  password: ""
  clusterSecret: ""

tls:
  # Encrypts all ports. Without one of the next two, the chart generates a CA and a certificate for ten years.
  enabled: false
  # A Secret with tls.crt, tls.key and ca.crt. The certificate must name *.NAME.NAMESPACE.svc.cluster.local.
  existingSecret: ""
  # An issuer of cert-manager, such as { kind: ClusterIssuer, name: internal }.
  issuerRef: {}
  # Another Secret with ca.crt: for an issuer that leaves it out, or for a bundle of the old and the new CA.
  caSecret: ""
  # Extra subject alternative names.
  extraNames: []

backup:
  # s3://bucket/prefix, or a directory of extraVolumeMounts that all pods share.
  to: ""
  region: ""
  # An S3-compatible server.
  endpoint: ""
  # A Secret with AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY. For a role, use serviceAccount.annotations.
  credentialsSecret: ""
  # A Secret whose key "key" encrypts the archive.
  keySecret: ""

restore:
  # An archive that the only member of each shard restores into its empty volume. It needs members: 1.
  from: ""
  # Flags of "kvnode restore", such as ["--to-time", "2026-12-25T10:00:00Z"].
  flags: []

# Only for "helm template": a Job that runs "kvnode set-aside" or "kvnode claim" on the volume of one pod, such as kvnode-1.
task:
  pod: ""
  command: set-aside

# Resources of the Prometheus Operator.
prometheus:
  # A ServiceMonitor.
  monitor: false
  # A PrometheusRule with KvNode's alerts. They cover all releases, so one release needs them.
  alerts: false
  # The labels by which your Prometheus selects both.
  labels: {}
  interval: 30s
  # A Secret whose key "token" is USER:PASSWORD of a user who may run INFO. Empty: the chart creates such a user, and the Secret NAME-prometheus.
  tokenSecret: ""

# Node flags and cluster settings, such as { maxmemory: 20gb, backup-keep-days: 30 }.
settings: {}

# "preferred" or "required". With "required", a pod waits until a machine or a zone with fewer members has room.
spread:
  machines: preferred
  zones: preferred
  # With "required" zones, no two members share a zone while there are fewer zones than this.
  minZones: 3
zone:
  # Passes the pod's label topology.kubernetes.io/zone as --availability-zone. Kubernetes sets that label from 1.35 on.
  enabled: false
  # --replica-priority by zone, such as { eu-west-1a: 10, us-east-1a: 0 }.
  priorities: {}
nodeSelector: {}
nodeAffinity: {}
tolerations: []
priorityClassName: ""

# The Service NAME-balancer, where every node appears as a writable master. It selects the pods of all shards, and is left out if followers do not forward.
balancer:
  enabled: true
  type: ClusterIP
  # PreferClose keeps clients in their zone while it has a ready member. It needs Kubernetes 1.31.
  trafficDistribution: ""
  annotations: {}
# The Service NAME-clients, for HTTP and for clients of Redis Sentinel or Redis Cluster.
service:
  type: ClusterIP
  # PreferClose keeps clients in their zone while it has a ready member. It needs Kubernetes 1.31.
  trafficDistribution: ""
  annotations: {}
serviceAccount:
  annotations: {}
podLabels: {}
podAnnotations: {}
# Leaves out the three ids below, because OpenShift chooses them itself.
openShift: false
podSecurityContext:
  runAsUser: 4920
  runAsGroup: 4920
  fsGroup: 4920
extraEnv: []
extraVolumes: []
extraVolumeMounts: []

# A terminating pod keeps serving for this long, until no Service sends new connections to it.
stopDelaySeconds: 3
# The hook that removes members and shards times out after this, and the upgrade fails.
# Helm waits only 300 seconds for a hook. Above 180, also give it a --timeout of this value plus 120 seconds.
hookSeconds: 120
clusterDomain: cluster.local
fullnameOverride: ""
