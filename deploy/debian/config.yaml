# /usr/share/doc/kafka-gateway/config.example.yaml lists every key.
listen: 127.0.0.1:9092
storage:
  dir: /var/lib/kafka-gateway/data
groups:
  coordinator: durable
