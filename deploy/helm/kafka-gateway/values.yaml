# The image that you built from deploy/Dockerfile, with its tag. Required.
image: ""
imagePullSecrets: []

# One gateway is active. The others are standbys.
replicas: 2

iggy:
  # The Iggy server as host:port, or the nodes of a cluster separated by commas. Required.
  address: ""
  # A Secret with the keys "username" and "password". Required.
  credentialsSecret: ""

# Any keys of config.example.yaml. They override the chart's own. Keep secrets out of
# this section, because it becomes a ConfigMap.
config: {}

# More environment variables, volumes and mounts, for example for TLS certificates.
env: []
volumes: []
volumeMounts: []

resources:
  requests: {cpu: 250m, memory: 1Gi}
  limits: {memory: 2Gi}

# The admin port has no authentication. A NetworkPolicy closes it to all but these peers,
# for example: [{namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: monitoring}}}]
adminPeers: []

clusterDomain: cluster.local
