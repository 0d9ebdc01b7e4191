# A primary and its replica, with the embedded store. See docs/tasks/replica.md.
# The two machines differ only in advertise and replica.source.
listen: 0.0.0.0:9093
advertise: kafka-1.example.com
replica:
  source: ""                      # on the replica, the primary: kafka-1.example.com:9093
  ca: /etc/kafka-gateway/ca.crt
  user: replicator
  password_file: /etc/kafka-gateway/replicator.password
protocol: SASL_SSL
tls:
  certificate: /etc/kafka-gateway/tls.crt
  key: /etc/kafka-gateway/tls.key
sasl:
  users_file: /etc/kafka-gateway/users
  max_reauth: 1h                  # an old password loses access within an hour
authorization:
  authorizer: acls
  super_users: ["User:admin"]
  credential_readers: ["User:replicator"] # the replica copies the SCRAM users
admin:
  listen: 0.0.0.0:9644            # /metrics and /replicaz need no password, so firewall this port
  certificate: /etc/kafka-gateway/tls.crt
  key: /etc/kafka-gateway/tls.key
  basic_auth: true
topics:
  auto_create: false
log:
  format: json
storage:
  dir: /var/lib/kafka-gateway/data
  sync: true                      # survive a power failure
