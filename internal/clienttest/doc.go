// Package clienttest runs the gateway against real Kafka clients.
//
// This package is for contributors, who test the gateway with it or add a client.
//
// Each folder below holds one family of clients, pinned to exact versions. A family adapts its library to
// Client and Member, says in Traits what the library cannot do, and calls Run: the scenarios and every
// expected value stand here, once, so that all clients are held to the same behaviour. Clients in other
// languages are small scripts that speak one JSON object a line (see Script); the Kafka command-line tools
// have golden files instead (see folder cli).
//
// Tests that need more than Go have the build tag "clients". They download pinned client libraries into .cache
// at the root of the repository, or the folder that KAFKA_GATEWAY_TEST_CACHE names, and install nothing on the
// system. Without the runtime (java, node, …) a test is skipped; with CI=true it fails (see NeedCommand).
//
// Tests run on each Storage: the embedded store, and a real Iggy server where there is one.
//
// With KAFKA_GATEWAY_TEST_ADDR=host:port the tests talk to that broker instead of a gateway they start. Run
// them once against a Kafka broker after a change here: that proves the tests.
package clienttest
