# docs/operations/helm.md explains how to install, back up and restore. The chart creates no Secrets: it reads those that you name here.

# With false, the chart installs nothing. For use as a dependency of another chart.
enabled: true

image:
  # Required. No image is published: build runtime-node/deploy/Dockerfile and push it to your registry.
  repository: ""
  # Default: the chart's appVersion.
  tag: ""
  pullPolicy: IfNotPresent
  # Names of Secrets for the registry.
  pullSecrets: []

# Number of members. New pods join by themselves. Before you lower it, run `quorate member remove` for the last pods.
replicas: 3
# What happens if the volumes of all pods are empty and restore.from is not set: `new` founds a cluster, and `existing` never does.
clusterState: new
clusterDomain: cluster.local

# Each Secret has the keys tls.crt, tls.key and ca.crt, like those of cert-manager.
tls:
  client:
    enabled: true
    secretName: ""
    # Accept only clients with a certificate from ca.crt. Its common name is then their user name.
    requireCertificate: false
  # Cannot be switched on or off later, because the cluster stores the URLs of its members.
  peer:
    enabled: true
    secretName: ""
    # Every certificate from ca.crt can act as a member. If that authority also signs others, give the members' common name here.
    allowedCommonName: ""

auth:
  enabled: true
  # Secret with the password of the user root. Pods join with it, so update it when you change the password.
  secretName: ""
  passwordKey: password

backup:
  # s3://BUCKET/PREFIX. Set this or `existingClaim` to turn backups on.
  to: ""
  # A PersistentVolumeClaim that all members can mount at once (ReadWriteMany). It appears at /backups.
  existingClaim: ""
  every: 1h
  kept: 24
  # Public keys (age1…) to which backups are encrypted.
  recipients: []
  s3:
    # Default: Amazon S3.
    endpoint: ""
    region: ""
    # Secret with AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY and, if needed, AWS_SESSION_TOKEN. For IRSA, set `serviceAccount` instead.
    secretName: ""

restore:
  # One backup, as s3://BUCKET/PREFIX/NAME or /backups/NAME. The first pod restores it if all volumes are empty, and the others join.
  from: ""
  # Secret with the private key of age, for an encrypted backup.
  identitySecretName: ""
  identityKey: identity
  # Added to the revision; 0 keeps the history. Default: enough that no fencing token repeats.
  bumpRevision: null
  # Restore a copy that writes no backups.
  drill: false

# Further settings of the server, named as in docs/reference/configuration.md. A change restarts the members one by one.
settings:
  # At least an hour of history, unless writes need its space. A fixed period, such as 1h, can fill the quota of a namespace.
  auto-compaction-retention: auto

persistence:
  size: 10Gi
  # Default: the cluster's default class. Choose one that encrypts its volumes.
  storageClass: ""

# The storage quota follows the memory limit. There is no CPU limit, because a throttled member misses its heartbeats.
resources:
  requests: { cpu: 500m, memory: 2Gi }
  limits: { memory: 2Gi }

podDisruptionBudget:
  enabled: true

# A hook that refuses an upgrade which would stop pods that are still members, or restart a member while another is down.
upgradeCheck:
  enabled: true
# With OnDelete, a pod is upgraded only when you delete it.
updateStrategy: RollingUpdate

serviceAccount:
  create: false
  # Default: the name of the StatefulSet with `create`, otherwise the default account of the namespace.
  name: ""
  # For IRSA: eks.amazonaws.com/role-arn.
  annotations: {}

# Set a field to null to remove it, such as the three IDs on OpenShift.
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 1000
  runAsGroup: 1000
  fsGroup: 1000
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: { type: RuntimeDefault }
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: { drop: [ALL] }

# Needs the Prometheus Operator.
serviceMonitor:
  enabled: false
  interval: 15s
  # Labels by which your Prometheus selects ServiceMonitors.
  labels: {}

# `required` never puts two members on one node. `preferred` allows it, for a test cluster with fewer nodes than members.
antiAffinity: required
nodeSelector: {}
tolerations: []
priorityClassName: ""
podAnnotations: {}
podLabels: {}
# Further environment variables of the server, in the form of a container's `env`.
extraEnv: []
# In the form of a pod's `volumes` and a container's `volumeMounts`.
extraVolumes: []
extraVolumeMounts: []
