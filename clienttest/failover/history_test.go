package failover

import (
	"testing"

	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
)

// TestHistory is the short version of the stress tests.
func TestHistory(t *testing.T) {
	t.Parallel()
	for version, faults := range map[iggytest.Version][]fault{
		iggytest.V08: {killGateway, isolateGateway, terminateGateway},
		iggytest.V09: {pauseGateway, cutGateway, isolateGateway},
	} {
		t.Run(string(version), func(t *testing.T) {
			t.Parallel()
			s := startScene(t, iggytest.StandIn(t, iggytest.At(version)), shortLease)
			for _, f := range faults {
				t.Logf("%s: %+v", f.name, s.run(f))
			}
			s.workload.Verify(t)
		})
	}
}

// Clients know only the address that all gateways advertise. The lease is never waited out.
func TestRollingRestartBehindLoadBalancer(t *testing.T) {
	t.Parallel()
	server, balancer := iggytest.StandIn(t).Address(), newProxy(t)
	s := &scene{pair: startPair(t, [2]string{server, server}, endlessLease, "--advertise", balancer.addr())}
	balancer.setTargets(s.brokers())
	s.work([]string{balancer.addr()})
	s.run(terminateGateway)
	s.run(terminateGateway)
	s.workload.Verify(t)
}
