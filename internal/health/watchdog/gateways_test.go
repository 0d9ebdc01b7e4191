package watchdog

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/internal/health/problem"
	"github.com/iggykafka/gateway/internal/scaleout"
	"github.com/iggykafka/gateway/internal/scaleout/peer"
)

// cluster is the backend of gateway 7. Gateway 8 leads orders/0, and leader leads orders/1.
type cluster struct {
	*store
	scaleout.Roles
	mu         sync.Mutex
	membership backend.Membership
	leader     int32
	peerErr    error
}

func (c *cluster) Membership() backend.Membership {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.membership
}

func (c *cluster) Leader(p backend.Partition) backend.Leader {
	c.mu.Lock()
	defer c.mu.Unlock()
	if p != partition {
		return backend.Leader{ID: 8}
	}
	return backend.Leader{ID: c.leader}
}

// PeerAddress is the same for the gateways 8 and 18.
func (c *cluster) PeerAddress(id int32) string { return fmt.Sprint("peer", id%10) }

func (c *cluster) ask(_ context.Context, address string) ([]problem.Problem, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return []problem.Problem{{Cause: problem.Cause{Message: "of " + address}}}, c.peerErr
}

// after makes a change, and lets it become a problem.
func (c *cluster) after(change func()) {
	c.mu.Lock()
	change()
	c.mu.Unlock()
	time.Sleep(gracePeriod + sampleInterval)
}

func runCluster(t *testing.T, name string, test func(scene, *cluster)) {
	c := &cluster{leader: 7, membership: backend.Membership{Controller: 7, Gateways: []backend.Gateway{{ID: 7}, {ID: 8}}}}
	runAround(t, name, false, func(s *store) backend.Backend { c.store = s; return c }, func(s scene) {
		time.Sleep(sampleInterval)
		test(s, c)
	})
}

func TestSeveralGateways(t *testing.T) {
	misdirected := []exchange{
		produced(kerr.NotLeaderForPartition), told(new(kmsg.HeartbeatRequest), kerr.NotCoordinator), told(new(kmsg.EndTxnRequest), kerr.NotCoordinator),
	}
	runCluster(t, "only the right gateway must serve a client", func(s scene, c *cluster) {
		s.serveFor(time.Minute, misdirected...)
		s.expect("gateway 7: its group requests and transaction requests keep failing: NOT_COORDINATOR", writesFail+"NOT_LEADER_OR_FOLLOWER")
		c.after(func() { c.leader, c.membership.Controller = 8, 8 })
		s.serveFor(time.Minute, misdirected...)
		s.serve(produced(noError).leftAfter(40*time.Second, 0))
		s.expect()
	})
	runCluster(t, "only the controller lists a missing leader", func(s scene, c *cluster) {
		c.after(func() { c.leader = backend.NoGateway })
		s.expect("orders/1: has no leader")
		s.inner.outages.Store(&[]problem.Outage{{Cause: problem.Cause{Kind: problem.DiskFull, Message: "is full"}}})
		s.expect("orders/1: has no leader", "gateway 7: is full")
		c.after(func() { c.membership.Controller = 8 })
		s.expect("gateway 7: is full")
	})
	runCluster(t, "there is no controller", func(s scene, c *cluster) {
		c.after(func() { c.membership.Controller = backend.NoGateway })
		s.serveFor(time.Minute, told(new(kmsg.FindCoordinatorRequest), kerr.CoordinatorNotAvailable))
		s.expect("gateway 7: " + noController.Message)
	})
	runCluster(t, "a gateway is absent", func(s scene, c *cluster) {
		const running, silent = "gateway 8: is running, but cannot join the cluster", "gateway 8: is down or cannot reach the controller"
		c.after(func() {
			c.membership.Gateways, c.membership.Absent = []backend.Gateway{{ID: 7}}, []backend.Gateway{{ID: 8}}
		})
		s.expect(running)
		require.Contains(s.t, s.Problems(s.t.Context())[0].Remedy, "the controller at peer7")
		c.after(func() { c.peerErr = errStrange })
		s.expect(silent)
		c.after(func() { c.peerErr = peer.ErrNotServed })
		s.expect(running)
		c.after(func() { c.membership.Gateways = []backend.Gateway{{ID: 7}, {ID: 18}} })
		s.expect(silent)
	})
	for want, err := range map[string]error{"of peer8": nil, "does not respond": errStrange, "is restarting": peer.ErrNotServed} {
		runCluster(t, "the list of another: "+want, func(s scene, c *cluster) {
			c.after(func() { c.peerErr, c.leader = err, backend.NoGateway })
			all := s.ClusterProblems(s.t.Context())
			require.Len(s.t, all, 2)
			require.Contains(s.t, all[0].Message, want)
		})
	}
	run(t, "a single gateway asks nobody", func(s scene) { require.Empty(s.t, s.ClusterProblems(s.t.Context())) })
}
