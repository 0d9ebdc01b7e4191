# One of three gateways, each beside a node of an Iggy cluster. See docs/tasks/cluster.md.
node_id: 1                        # differs on each gateway
listen: 0.0.0.0:9093
advertise: kafka-1.example.com    # differs on each gateway
protocol: SASL_SSL
tls:
  certificate: /etc/kafka-gateway/tls.crt
  key: /etc/kafka-gateway/tls.key
sasl:
  users_file: /etc/kafka-gateway/users
  max_reauth: 1h                  # an old password loses access within an hour
  plain:
    passwords: scram              # the gateway's users, not Iggy's
authorization:
  authorizer: acls
  super_users: ["User:admin"]
admin:
  listen: 0.0.0.0:9644            # /metrics needs no password, so firewall this port
  certificate: /etc/kafka-gateway/tls.crt
  key: /etc/kafka-gateway/tls.key
  basic_auth: true
topics:
  auto_create: false
log:
  format: json
storage:
  backend: iggy
iggy:
  address: 10.0.0.11:8090,10.0.0.12:8090,10.0.0.13:8090
  token_file: /etc/kafka-gateway/iggy.token
  tls:
    enabled: true
    ca_file: /etc/kafka-gateway/ca.crt
  durability: fsync               # survive a power failure
  request_timeout: 3s             # how long a write waits for a node that has vanished
  lease_time: 6s                  # at least twice that
scale_out:
  enabled: true
  secret_file: /etc/kafka-gateway/gateways.secret
  listen: 0.0.0.0:9645            # open it only to the other gateways
