// Package failover tests standby gateways. Two gateway processes share an Iggy server or
// cluster, and the tests kill, pause and disconnect them while Kafka clients work. The same
// workload, which includes transactions, also runs against one gateway on the embedded store.
//
// The stress tests inject KAFKA_GATEWAY_TEST_FAULTS faults (default 50), which they choose with
// KAFKA_GATEWAY_TEST_SEED (default 1). They check the clients' history and log failover times:
//
//	IGGY_SERVER=... IGGY_SERVER_0_9=... go test -tags stress -v -timeout 2h -run TestStress ./clienttest/failover
package failover
