#!/usr/bin/env bash
# Runs `make test-kubernetes` on a temporary kind cluster. It needs kind, and uses only the Docker engine
# in KAFKA_GATEWAY_TEST_DOCKER, such as unix:///var/run/docker.sock.
set -euo pipefail
cd "$(dirname "$0")/.."
export DOCKER_HOST=${KAFKA_GATEWAY_TEST_DOCKER:?name the Docker engine} KIND_EXPERIMENTAL_PROVIDER=docker
unset DOCKER_CONTEXT

work=$(mktemp -d)
export KUBECONFIG=$work/kubeconfig KIND_CLUSTER_NAME=gateway-test-$$
trap 'kind delete cluster; rm -rf "$work"' EXIT
export KAFKA_GATEWAY_TEST_KUBECONFIG=$KUBECONFIG KAFKA_GATEWAY_TEST_STORAGE_CLASS=standard KAFKA_GATEWAY_TEST_IGGY_IMAGE=localhost/iggy-with-repair:test
export KAFKA_GATEWAY_TEST_IMAGE=localhost/kafka-gateway:test KAFKA_GATEWAY_TEST_RELEASE_IMAGE=localhost/kafka-gateway:release

release=$(sed -n '/^Commit [0-9a-f]*\.$/{s/^Commit //;s/\.$//p;q;}' CHANGELOG.md)
docker build -f deploy/Dockerfile -t $KAFKA_GATEWAY_TEST_IMAGE .
docker build -f deploy/Dockerfile.iggy -t $KAFKA_GATEWAY_TEST_IGGY_IMAGE .
git archive "$release" | docker build -f deploy/Dockerfile -t $KAFKA_GATEWAY_TEST_RELEASE_IMAGE -
kind create cluster --wait 5m
kind load docker-image $KAFKA_GATEWAY_TEST_IMAGE $KAFKA_GATEWAY_TEST_RELEASE_IMAGE $KAFKA_GATEWAY_TEST_IGGY_IMAGE
# These volumes are directories. The tests need only the claims to grow.
kubectl patch storageclass standard -p '{"allowVolumeExpansion": true}'
make test-kubernetes
