// Package deploymenttest has the scripted tests of several gateways: leases, assignments, routing,
// forwarding, transactions and share groups. They run whole gateways on the simulator, and share
// one package because each binary with a whole gateway is slow to link.
//
// A test acts through Kafka requests, the backend that handlers see, the fake Iggy, the network and
// the calls between gateways. Times are the upper bounds in docs/reference/deployment.md. Tests that start
// with eachServer also run against real Iggy servers, in real time.
package deploymenttest
