# One gateway with the embedded store. replica.yaml is its replica. See docs/production.md.
listen: 0.0.0.0:9093
advertise: kafka-1.example.com
protocol: SASL_SSL
tls:
  certificate: /etc/kafka-gateway/tls.crt
  key: /etc/kafka-gateway/tls.key
sasl:
  users_file: /etc/kafka-gateway/users
  max_reauth: 1h                  # a deleted user loses access within an hour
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
groups:
  coordinator: durable
log:
  format: json
storage:
  dir: /var/lib/kafka-gateway/data
  sync: true                      # survive a power failure
