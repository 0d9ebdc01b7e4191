# A gateway and an Iggy 0.8 server, for those who have data of that version. Otherwise use compose.yaml.
#
#   IGGY_PASSWORD=... docker compose -f deploy/compose-0.8.yaml up --build
#
# Clients on the host use 127.0.0.1:9092, and those in other containers gateway:9094.
name: kafka-gateway

services:
  iggy:
    # These settings are for Iggy 0.8 only. Later versions refuse them, and destroy the data of 0.8.
    # See docs/reference/older-iggy.md.
    image: apache/iggy:0.8.0
    restart: unless-stopped
    environment:
      IGGY_ROOT_USERNAME: iggy
      IGGY_ROOT_PASSWORD: ${IGGY_PASSWORD:-} # Iggy refuses an empty one
      IGGY_TCP_ADDRESS: 0.0.0.0:8090
      IGGY_HTTP_ENABLED: "false"
      IGGY_QUIC_ENABLED: "false"
      IGGY_WEBSOCKET_ENABLED: "false"
      IGGY_SYSTEM_PATH: /var/lib/iggy
      # Without these three, a crash or a power failure loses acknowledged data.
      IGGY_SYSTEM_PARTITION_MESSAGES_REQUIRED_TO_SAVE: "1"
      IGGY_SYSTEM_PARTITION_ENFORCE_FSYNC: "true"
      IGGY_SYSTEM_STATE_ENFORCE_FSYNC: "true"
      IGGY_DATA_MAINTENANCE_MESSAGES_CLEANER_ENABLED: "true"
    # Iggy uses io_uring, locks memory and pins its threads to cores.
    security_opt: [seccomp:unconfined]
    cap_add: [SYS_NICE]
    ulimits:
      memlock: -1
    ports: ["127.0.0.1:8090:8090"]
    volumes: [iggy:/var/lib/iggy]

  gateway:
    build:
      context: ..
      dockerfile: deploy/Dockerfile
    restart: unless-stopped
    depends_on: [iggy]
    environment:
      KAFKA_GATEWAY_STORAGE__BACKEND: iggy
      KAFKA_GATEWAY_STORAGE__DIR: "" # the image sets it for the embedded store
      KAFKA_GATEWAY_IGGY__ADDRESS: iggy:8090
      KAFKA_GATEWAY_IGGY__PASSWORD: ${IGGY_PASSWORD:-}
      KAFKA_GATEWAY_LISTENERS__DOCKER__LISTEN: 0.0.0.0:9094
      KAFKA_GATEWAY_LISTENERS__DOCKER__ADVERTISE: gateway:9094
    healthcheck:
      test: [CMD, /usr/bin/kafka-gateway, ready]
      interval: 2s
      start_period: 1h
    read_only: true
    cap_drop: [ALL]
    security_opt: [no-new-privileges:true]
    stop_grace_period: 35s
    ports: ["127.0.0.1:9092:9092", "127.0.0.1:9644:9644"]

volumes:
  iggy:
