# A gateway and an Iggy server, with their ports published on loopback only:
#
#   IGGY_PASSWORD=... docker compose -f deploy/compose.yaml up --build
#
# Clients on the host use 127.0.0.1:9092, and those in other containers gateway:9094.
name: kafka-gateway

services:
  iggy:
    # See docs/tasks/run-on-iggy.md.
    build:
      context: ..
      dockerfile: deploy/Dockerfile.iggy
    # Iggy 0.10 cannot open the data of 0.9. If this project has such data, an empty server must not take its place.
    entrypoint:
      - sh
      - -ec
      - |
        if [ -n "$$(ls -A iggy-0.9)" ] && [ ! -e local_data/storage-format ]; then
          echo "The volume iggy-0.9 has data. Keep it with deploy/compose-0.9.yaml, or see docs/tasks/upgrade-iggy.md." >&2
          exit 1
        fi
        repair-iggy-0.10.sh local_data
        exec iggy-server
    restart: unless-stopped
    environment:
      IGGY_ROOT_USERNAME: iggy
      IGGY_ROOT_PASSWORD: ${IGGY_PASSWORD:-} # Iggy refuses an empty one
      IGGY_TCP_ADDRESS: 0.0.0.0:8090
      IGGY_NODE_ADVERTISED_ADDRESS: iggy
      IGGY_HTTP_ENABLED: "false"
      IGGY_QUIC_ENABLED: "false"
      IGGY_WEBSOCKET_ENABLED: "false"
      IGGY_SHARDING_CPU_ALLOCATION: all # the default fails on Docker Desktop
    # Iggy uses io_uring, locks memory and pins its threads to cores.
    security_opt: [seccomp:unconfined]
    cap_add: [SYS_NICE]
    ulimits:
      memlock: -1
    ports: ["127.0.0.1:8090:8090"]
    volumes: [iggy-0.10:/app/local_data, iggy-0.9:/app/iggy-0.9:ro]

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
  iggy-0.10:
  iggy-0.9:
