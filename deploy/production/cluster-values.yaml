# Helm values for three active gateways on an Iggy cluster. Use them after secure-values.yaml and iggy-values.yaml.
# See docs/tasks/cluster.md.
replicas: 3
scaleOut:
  enabled: true
  secret: gateways
iggy:
  address: [10.0.0.11:8090, 10.0.0.12:8090, 10.0.0.13:8090]
config:
  iggy:
    request_timeout: 3s # how long a write waits for a node that has vanished
    lease_time: 6s # at least twice that
