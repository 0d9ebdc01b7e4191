// Package failover tests what clients see while gateways and Iggy fail. Gateway processes use an Iggy
// server or cluster, and the tests restart, kill, pause and disconnect them under the workload of
// package history. The workload also runs against one gateway on the embedded store.
// The tests that wait for a lease to end need the tag clients. Those that use realServer
// run on the fake server only with the tag stress.
//
// This package is for contributors, who run its tests.
//
// The stress tests inject KAFKA_GATEWAY_TEST_FAULTS faults (default 50), which they choose with
// KAFKA_GATEWAY_TEST_SEED (default 1). They check the clients' history and log failover times.
// The tag clients adds librdkafka and Java. IGGY_TEST_VERSION selects a version of Iggy, and
// KAFKA_GATEWAY_TEST_BINARY another gateway:
//
//	IGGY_SERVER_0_10=... go test -tags stress,clients -v -timeout 4h -run TestStress ./internal/clienttest/failover
//
// TestStressThreeMachines, TestStressBusyMachines, TestStressRestartsAfterDeletions and the tests of the Compose file and the
// chart run the shipped files with a real Iggy 0.10, and need root. The first takes an hour and 20 GB of disk space.
package failover
