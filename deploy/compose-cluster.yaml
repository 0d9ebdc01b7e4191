# Three Iggy nodes and three gateways on one machine, to try what docs/tasks/cluster.md sets up. It has no TLS,
# and its ports are published on loopback only:
#
#   export IGGY_PASSWORD=... CLUSTER_SECRET=$(openssl rand -hex 32)
#   docker compose -f deploy/compose-cluster.yaml up --build
#
# Clients on the host use 127.0.0.1:9092,127.0.0.1:9093,127.0.0.1:9094, and those in other containers gateway-1:9090 and so on.
name: kafka-gateway-cluster

x-iggy: &iggy
  build:
    context: ..
    dockerfile: deploy/Dockerfile.iggy
  restart: unless-stopped
  environment:
    IGGY_ROOT_USERNAME: iggy
    IGGY_ROOT_PASSWORD: ${IGGY_PASSWORD:-} # Iggy refuses an empty one
    IGGY_TCP_ADDRESS: 0.0.0.0:8090
    IGGY_HTTP_ENABLED: "false"
    IGGY_QUIC_ENABLED: "false"
    IGGY_WEBSOCKET_ENABLED: "false"
    IGGY_SHARDING_CPU_ALLOCATION: "1" # the nodes share the cores
    IGGY_SHARDING_PIN_CORES: "false"
    IGGY_CLUSTER_ENABLED: "true"
    IGGY_CLUSTER_AUTH_ENABLED: "true"
    IGGY_CLUSTER_AUTH_SHARED_SECRET: ${CLUSTER_SECRET:-}
    IGGY_CLUSTER_HEARTBEAT_TIMEOUT: 2s
    IGGY_CLUSTER_VIEW_CHANGE_STATUS_TIMEOUT: 2s
    IGGY_MESSAGE_BUS_RECONNECT_PERIOD: 200ms
    IGGY_CLUSTER_NODES_0_IP: 172.29.9.11
    IGGY_CLUSTER_NODES_0_NAME: iggy-1
    IGGY_CLUSTER_NODES_0_REPLICA_ID: "0"
    IGGY_CLUSTER_NODES_0_PORTS_TCP: "8090"
    IGGY_CLUSTER_NODES_0_PORTS_TCP_REPLICA: "9090"
    IGGY_CLUSTER_NODES_1_IP: 172.29.9.12
    IGGY_CLUSTER_NODES_1_NAME: iggy-2
    IGGY_CLUSTER_NODES_1_REPLICA_ID: "1"
    IGGY_CLUSTER_NODES_1_PORTS_TCP: "8090"
    IGGY_CLUSTER_NODES_1_PORTS_TCP_REPLICA: "9090"
    IGGY_CLUSTER_NODES_2_IP: 172.29.9.13
    IGGY_CLUSTER_NODES_2_NAME: iggy-3
    IGGY_CLUSTER_NODES_2_REPLICA_ID: "2"
    IGGY_CLUSTER_NODES_2_PORTS_TCP: "8090"
    IGGY_CLUSTER_NODES_2_PORTS_TCP_REPLICA: "9090"
  # Iggy uses io_uring and locks memory.
  security_opt: [seccomp:unconfined]
  ulimits:
    memlock: -1

x-gateway: &gateway
  build:
    context: ..
    dockerfile: deploy/Dockerfile
  restart: unless-stopped
  depends_on: [iggy-1, iggy-2, iggy-3]
  environment:
    KAFKA_GATEWAY_LISTEN: 0.0.0.0:9090
    KAFKA_GATEWAY_LISTENERS__HOST__LISTEN: 0.0.0.0:9092
    KAFKA_GATEWAY_STORAGE__BACKEND: iggy
    KAFKA_GATEWAY_STORAGE__DIR: "" # the image sets it for the embedded store
    KAFKA_GATEWAY_IGGY__ADDRESS: 172.29.9.11:8090,172.29.9.12:8090,172.29.9.13:8090
    KAFKA_GATEWAY_IGGY__PASSWORD: ${IGGY_PASSWORD:-}
    KAFKA_GATEWAY_IGGY__REQUEST_TIMEOUT: 3s
    KAFKA_GATEWAY_IGGY__LEASE_TIME: 6s
    KAFKA_GATEWAY_SCALE_OUT__ENABLED: "true"
    KAFKA_GATEWAY_SCALE_OUT__LISTEN: 0.0.0.0:9645
    KAFKA_GATEWAY_SCALE_OUT__SECRET_FILE: /run/secrets/gateways
  secrets: [gateways]
  healthcheck:
    test: [CMD, /usr/bin/kafka-gateway, ready]
    interval: 2s
    start_period: 1h
  cap_drop: [ALL]
  security_opt: [no-new-privileges:true]
  stop_grace_period: 48s

services:
  iggy-1:
    <<: *iggy
    command: [--replica-id, "0"]
    networks: {default: {ipv4_address: 172.29.9.11}}
    volumes: [iggy-1:/app/local_data]
  iggy-2:
    <<: *iggy
    command: [--replica-id, "1"]
    networks: {default: {ipv4_address: 172.29.9.12}}
    volumes: [iggy-2:/app/local_data]
  iggy-3:
    <<: *iggy
    command: [--replica-id, "2"]
    networks: {default: {ipv4_address: 172.29.9.13}}
    volumes: [iggy-3:/app/local_data]

  gateway-1:
    <<: *gateway
    command: [--node_id=1, --advertise=gateway-1:9090, --listeners.host.advertise=127.0.0.1:9092]
    networks: {default: {ipv4_address: 172.29.9.21}}
    ports: ["127.0.0.1:9092:9092", "127.0.0.1:9644:9644"]
  gateway-2:
    <<: *gateway
    command: [--node_id=2, --advertise=gateway-2:9090, --listeners.host.advertise=127.0.0.1:9093]
    networks: {default: {ipv4_address: 172.29.9.22}}
    ports: ["127.0.0.1:9093:9092"]
  gateway-3:
    <<: *gateway
    command: [--node_id=3, --advertise=gateway-3:9090, --listeners.host.advertise=127.0.0.1:9094]
    networks: {default: {ipv4_address: 172.29.9.23}}
    ports: ["127.0.0.1:9094:9092"]

# Iggy's nodes know each other only by IP address.
networks:
  default:
    ipam: {config: [{subnet: 172.29.9.0/24}]}

secrets:
  gateways: {environment: CLUSTER_SECRET}

volumes:
  iggy-1:
  iggy-2:
  iggy-3:
