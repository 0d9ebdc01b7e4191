# The embedded store on a replicated volume, which is mounted at /var/lib/kafka-gateway.
# Every machine that may get the volume uses this file unchanged. See docs/tasks/volume.md.
listen: 0.0.0.0:9093
advertise: kafka.example.com      # leads to the machine that has the volume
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
admin:
  listen: 0.0.0.0:9644            # /metrics needs no password, so firewall this port
  certificate: /etc/kafka-gateway/tls.crt
  key: /etc/kafka-gateway/tls.key
  basic_auth: true
topics:
  auto_create: false
  accept_any_replication_factor: true # the volume provides the copies
log:
  format: json
storage:
  dir: /var/lib/kafka-gateway/data
  sync: true                      # acknowledge only what the volume has stored
  must_exist: true                # never start a new cluster on an empty mount point
