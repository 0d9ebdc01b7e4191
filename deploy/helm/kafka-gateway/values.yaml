# The image that you built from deploy/Dockerfile, with its tag. Required.
image: ""
imagePullSecrets: []

# The objects are named after the release, or RELEASE-NAMEOVERRIDE, or FULLNAMEOVERRIDE. Set one if this
# chart is a dependency. Do not change them later, because the addresses and the claim have that name too.
nameOverride: ""
fullnameOverride: ""
# For the condition of a chart that depends on this one. It has no other effect.
enabled: true

# Before an upgrade or a rollback, a pod checks the image, the configuration and the Secrets. Turn this off
# if that pod cannot finish: with a Secret that the same upgrade creates, an injected sidecar that never exits,
# or a volume that only one pod can mount.
checkBeforeUpgrade: true

# Lets the main Service's name resolve to the pods, instead of to a cluster IP. A restart can then stop clients
# for a minute. It is for tools that refuse a Service of the type ExternalName, and cannot use NAME-bootstrap.
headless: false

# The number of pods: by default 2, or 1 with the embedded store. One gateway is active and the
# others are standbys, unless scaleOut is enabled.
replicas: null

# Runs one gateway that stores its data on a volume claim, instead of in Iggy.
embedded:
  enabled: false
  # The size of the claim, as in 100Gi. Required if enabled. The claim outlives the release, and never shrinks.
  size: ""
  # Default: the cluster's default class. It should be block storage with XFS or ext4, not NFS. If it
  # is replicated, start from deploy/production/volume-values.yaml.
  storageClassName: ""
  # A claim to use instead of a new one, for example one that is restored from a snapshot.
  existingClaim: ""
  # With true, a Job creates an empty store on the claim, and no gateway runs until you set it to false.
  # A new cluster needs this once if config.storage.must_exist is set. An existing store is never changed.
  createStore: null

# Makes all gateways active, as a StatefulSet. Needs Kubernetes 1.28 or later. A pod's node_id is its
# index. Any advertise key that you set in
# config must differ between pods, by $(POD_NAME) or $(POD_INDEX): kafka-$(POD_INDEX).example.com.
scaleOut:
  enabled: false
  # With true, a gateway advertises POD.NAMESPACE.svc, whose address outlives the pod. With false, it advertises
  # POD.NAME.NAMESPACE.svc. The default is true, except with TLS, where the certificate needs those names first.
  stableNames: null
  # A Secret with at least 32 random bytes in the key "secret". Required if enabled.
  secret: ""
  # The previous Secret, which is accepted too while a rollout replaces it.
  secondSecret: ""

iggy:
  # The Iggy server as host:port, or a list of the nodes of a cluster. Required, unless embedded is enabled.
  address: ""
  # Set one of these: a Secret with a personal access token in the key "token" (see
  # docs/tasks/run-on-iggy.md), or a Secret with the keys "username" and "password".
  tokenSecret: ""
  credentialsSecret: ""

# Any keys of config.example.yaml. They override the chart's own. Keep secrets out of
# this section, because it becomes a ConfigMap. The ports and the termination grace period
# follow listen, listeners, admin.listen, registry.listen, scale_out.listen and shutdown_drain, so
# set those here and not in env.
config: {}

# Secrets to mount, for the keys of config that name files: certificates, users, passwords and tokens.
# Each key of a Secret becomes the file /run/secrets/SECRET/KEY.
secrets: []

# More environment variables, volumes and mounts.
env: []
volumes: []
volumeMounts: []

resources:
  requests: {cpu: 250m, memory: 1Gi}
  limits: {memory: 2304Mi} # three times the sum of memory_budget and groups.memory_budget

# As in a pod's specification.
nodeSelector: {}
tolerations: []
affinity: {}
priorityClassName: ""
serviceAccountName: ""
podAnnotations: {}
podLabels: {}
# These are merged over settings that meet the "restricted" Pod Security Standard.
podSecurityContext:
  enabled: true # false leaves this section out, for OpenShift, which assigns the IDs itself
  runAsNonRoot: true
  runAsUser: 65532
  runAsGroup: 65532
  fsGroup: 65532
securityContext: {}

# A Service for clients outside the cluster; with scaleOut, one for each pod. Its port is the one
# that the listener advertises, which for NodePort is also the port on the nodes.
externalService:
  # The name of a listener in config.listeners. Setting it creates the Service. The listener must set its protocol.
  listener: ""
  # LoadBalancer (default), NodePort or ClusterIP.
  type: ""
  # $(POD_NAME) and $(POD_INDEX) are replaced, for example in a DNS name.
  annotations: {}
  # As in a Service's specification. The policy Local keeps the clients' addresses, for ACLs and limits.
  externalTrafficPolicy: ""
  loadBalancerClass: ""
  loadBalancerSourceRanges: []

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
