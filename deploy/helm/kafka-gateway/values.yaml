# The image that you built from deploy/Dockerfile, with its tag. Required.
image: ""
imagePullSecrets: []

# One gateway is active and the others are standbys, unless scaleOut is enabled.
replicas: 2

# Makes all gateways active, as a StatefulSet. Needs Kubernetes 1.28 or later. A pod's node_id is its
# index, and clients reach it at POD.RELEASE.NAMESPACE.svc. Any advertise key that you set in
# config must differ between pods, by $(POD_NAME) or $(POD_INDEX): kafka-$(POD_INDEX).example.com.
scaleOut:
  enabled: false
  # A Secret with at least 32 random bytes in the key "secret". Required if enabled.
  secret: ""
  # The previous Secret, which is accepted too while a rollout replaces it.
  secondSecret: ""

iggy:
  # The Iggy server as host:port, or a list of the nodes of a cluster. Required.
  address: ""
  # Set one of these: a Secret with a personal access token in the key "token" (see
  # docs/deployment.md), or a Secret with the keys "username" and "password".
  tokenSecret: ""
  credentialsSecret: ""

# Any keys of config.example.yaml. They override the chart's own. Keep secrets out of
# this section, because it becomes a ConfigMap. The ports and the termination grace period
# follow listen, listeners, admin.listen, scale_out.listen and shutdown_drain, so set those here
# and not in env.
config: {}

# More environment variables, volumes and mounts, for example for TLS certificates.
env: []
volumes: []
volumeMounts: []

resources:
  requests: {cpu: 250m, memory: 1Gi}
  limits: {memory: 2304Mi} # three times the sum of memory_budget and groups.memory_budget

# The admin port has no authentication by default. A NetworkPolicy closes it to all but these peers,
# for example: [{namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: monitoring}}}]
adminPeers: []

# A ServiceMonitor and the alerts, for the Prometheus Operator. Add Prometheus to adminPeers too.
monitoring:
  enabled: false
  # The alerts cover every release that a Prometheus scrapes, so only one release needs them.
  rules: true
  # The labels by which your Prometheus selects both, for example {release: prometheus}.
  labels: {}
  # How Prometheus verifies config.admin.certificate, as in a ServiceMonitor's endpoint.
  tlsConfig: {}

clusterDomain: cluster.local
