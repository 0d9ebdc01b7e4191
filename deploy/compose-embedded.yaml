# A gateway for development and tests, with the embedded store and its ports published on loopback only:
#
#   docker compose -f deploy/compose-embedded.yaml up --build --wait
#
# Clients on the host use 127.0.0.1:9092, and those in other containers kafka:9094. The schema registry is on port 8081.
name: kafka-gateway-embedded

services:
  kafka:
    build:
      context: ..
      dockerfile: deploy/Dockerfile
    environment:
      KAFKA_GATEWAY_DEV: "true"
      KAFKA_GATEWAY_LISTENERS__DOCKER__LISTEN: 0.0.0.0:9094
      KAFKA_GATEWAY_LISTENERS__DOCKER__ADVERTISE: kafka:9094
      KAFKA_GATEWAY_REGISTRY__LISTEN: 0.0.0.0:8081
      KAFKA_GATEWAY_ADMIN__ACTION_HOSTS: kafka # the name under which containers reach the HTTP ports
    healthcheck:
      test: [CMD, /usr/bin/kafka-gateway, ready]
      interval: 2s
      start_period: 1h
    read_only: true
    cap_drop: [ALL]
    security_opt: [no-new-privileges:true]
    stop_grace_period: 35s
    ports: ["127.0.0.1:9092:9092", "127.0.0.1:9644:9644", "127.0.0.1:8081:8081"]
    volumes: [data:/var/lib/kafka-gateway]

volumes:
  data:
