// Package containers builds both images, and runs them on Docker: alone, from the Compose files, in
// place of Kafka's images, and under Testcontainers' own modules.
//
//	KAFKA_GATEWAY_TEST_DOCKER=unix:///var/run/docker.sock make test-docker
//
// It uses only the engine that this variable names, and is skipped without it. The engine must run on
// this Linux machine, where the Compose files need the ports 8081, 8090, 9092 and 9644. The tests remove
// their containers, networks and volumes. The images kafka-gateway-test and kafka-gateway-test-dev stay.
//
// With go test -tags clients, the flag -services names another file of services, and -install only
// downloads Testcontainers' modules, for a later run without a network.
package containers
