# Each value of the chart that KubernetesTests do not run, for the API server to validate.
members: 5
image: { repository: registry.example/kvnode, tag: "1.2", pullPolicy: Always }
imagePullSecrets: [{ name: registry }]
holdClusterLevel: 7
volume: { size: 1Ti, storageClass: fast, whenScaled: Delete }
memory: 4Gi
resources: { limits: { cpu: 2 } }
auth: { existingSecret: logins }
tls: { enabled: true, issuerRef: { kind: ClusterIssuer, name: internal }, caSecret: bundle, extraNames: [cache.example] }
backup: { to: "s3://backups/kvnode", region: eu-central-1 }
prometheus: { monitor: true, alerts: true, labels: { release: prometheus }, tokenSecret: monitor }
settings: { maxmemory: 20000000000, cluster-mode: true, maxmemory-policy: allkeys-lru }
spread: { machines: required, zones: required, minZones: 2 }
nodeSelector: { disk: ssd }
nodeAffinity:
  requiredDuringSchedulingIgnoredDuringExecution:
    nodeSelectorTerms: [{ matchExpressions: [{ key: pool, operator: Exists }] }]
tolerations: [{ key: database, operator: Exists }]
priorityClassName: system-cluster-critical
balancer: { enabled: true, type: NodePort, annotations: { internal: "true" } }
service: { type: LoadBalancer, trafficDistribution: PreferClose, annotations: { internal: "true" } }
serviceAccount: { annotations: { eks.amazonaws.com/role-arn: role } }
podLabels: { team: shop }
podAnnotations: { note: text }
podSecurityContext: { runAsUser: null, runAsGroup: null, fsGroup: null }
extraEnv: [{ name: SSL_CERT_FILE, value: /etc/authorities/ca.pem }]
extraVolumes: [{ name: authorities, configMap: { name: authorities } }]
extraVolumeMounts: [{ name: authorities, mountPath: /etc/authorities }]
stopDelaySeconds: 0
clusterDomain: example.internal
fullnameOverride: all
