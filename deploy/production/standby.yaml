# An active gateway or a standby on Iggy: all use this file unchanged. See docs/tasks/standby.md.
listen: 0.0.0.0:9093
advertise: kafka.example.com      # resolves to all gateways, or to a load balancer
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
  address: iggy.example.com:8090
  token_file: /etc/kafka-gateway/iggy.token
  tls:
    enabled: true
    ca_file: /etc/kafka-gateway/ca.crt
  durability: fsync               # survive a power failure
  standby: true
