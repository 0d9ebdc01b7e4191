# The configuration of the container image. Environment variables and flags override it.
listen: 0.0.0.0:9092
# Set this to the address at which clients reach the container.
advertise: 127.0.0.1:9092
admin:
  listen: 0.0.0.0:9644
storage:
  dir: /var/lib/kafka-gateway/data
log:
  format: json
