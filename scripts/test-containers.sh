#!/bin/sh
# Tests the development image as Compose services and under Testcontainers' modules.
#
#   scripts/test-containers.sh [docker] [-services FILE] [other flags of go test]
#
# Without "docker", it runs the image's files in namespaces, which needs root, mmdebstrap and iproute2.
# With it, it builds both images, and also starts the production image with several users and mounts.
set -eu
cd "$(dirname "$0")/.."

# serves checks that the production image stores a record when it runs with the given flags.
serves() (
	id=$(docker run --detach --network none --env KAFKA_GATEWAY_ADVERTISE=127.0.0.1:19092 "$@" kafka-gateway:0.0.0)
	trap 'docker logs "$id"; docker rm --force --volumes "$id"' EXIT
	docker exec "$id" kafka-gateway ready --wait 1m
	docker exec "$id" kafka-gateway topics create orders
	echo teapot | docker exec --interactive "$id" kafka-gateway produce orders
)

if [ "${1:-}" = docker ]; then
	shift
	docker build -f deploy/Dockerfile -t kafka-gateway:0.0.0 .
	docker build -f deploy/Dockerfile.dev -t kafka-gateway-dev:0.0.0 .
	serves --user 1000:1000
	serves --tmpfs /var/lib/kafka-gateway
	serves --volume /var/lib/kafka-gateway/data
	set -- -docker kafka-gateway-dev:0.0.0 "$@"
elif [ "$(id -u)" != 0 ] || ! command -v mmdebstrap >/dev/null; then
	echo "$0: the namespaces need root and mmdebstrap; to use Docker, pass the word docker" >&2
	exit 1
fi
CGO_ENABLED=0 exec go test -trimpath -gcflags=all=-dwarf=false -vet=off -tags synctests,pebblegozstd,grpcnotrace,clients -count=1 -timeout 30m -v ./internal/test/containers "$@"
