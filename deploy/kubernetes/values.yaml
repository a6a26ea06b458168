image:
  repository: strandline
  # Empty: the chart's version.
  tag: ""
  pullPolicy: IfNotPresent
imagePullSecrets: []

replicas: 3
# The ids that you have decommissioned. An upgrade that would stop another broker for good is refused.
decommissioned: []
# The brokers that form the cluster. Leave it when you add brokers, unless it is 1.
initialBrokers: 3
# How long an update pauses after each broker is ready.
minReadySeconds: 10

# Kubernetes refuses a change of these; the README says how to enlarge volumes.
storage:
  size: 10Gi
  # Empty: the cluster's default. Use a class with volumeBindingMode: WaitForFirstConsumer.
  className: ""

# A broker runs one thread per requested core. Keep the memory request equal to the limit, or a busy broker is the first pod that
# its node evicts. A CPU limit slows the partitions that a throttled broker leads.
resources:
  requests:
    cpu: 250m
    memory: 2Gi
  limits:
    memory: 2Gi

# Keys of the brokers' config file, such as `default_partitions: 4`; `strand broker --help` lists them.
settings: {}

# The Secret whose entry cluster.pem is the cluster key. Empty: NAME-cluster-key, which `helm install` creates if it is missing.
# Helm never changes or deletes it.
clusterKeySecret: ""
# Refuses plaintext on the client ports. Turn it off until an upgraded cluster is closed and all its clients use TLS.
requireTls: true
# More host names for the brokers' certificates, such as that of a load balancer.
tlsNames: []

# Puts no two brokers on one node. Otherwise that is only preferred.
separateNodes: false

# Network policies that admit only labelled clients.
networkPolicy:
  enabled: false
# Scraping and alerts, for the Prometheus operator.
monitoring:
  enabled: false
  # What your Prometheus selects, such as `release: kube-prometheus-stack`.
  labels: {}
# A config map for Grafana's sidecar.
dashboard:
  enabled: false
# A node port for each of up to ten brokers, for Kafka clients outside the cluster.
outside:
  enabled: false
  # That of broker 0, a multiple of ten. The others follow.
  firstNodePort: 30090

# As in a pod's spec. A `podAntiAffinity` or `topologySpreadConstraints` replaces the chart's.
nodeSelector: {}
tolerations: []
affinity: {}
topologySpreadConstraints: []
priorityClassName: ""
podLabels: {}
podAnnotations: {}
extraEnv: []
extraVolumes: []
extraVolumeMounts: []
