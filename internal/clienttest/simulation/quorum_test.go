//go:build synctests

package simulation

import (
	"maps"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
	"github.com/iggykafka/gateway/internal/clienttest/internal/history"
	"github.com/iggykafka/gateway/internal/test/sim"
)

const quorumRounds = 3

// noQuorum matches what gateways report while a restart leaves the cluster with one node.
var noQuorum = regexp.MustCompile(`Iggy keeps refusing the requests of a partition|but does not commit them`)

// TestQuorum tests this invariant: while two nodes with intact disks and one gateway run, every topic that the gateway
// has created with three replicas serves within a bounded time.
func TestQuorum(t *testing.T) {
	runSeeds(t, func(t *testing.T) {
		s := newQuorumScene(t, *first)
		defer s.saveHistory(*saveIn)
		for range quorumRounds {
			s.round()
		}
		s.workload.Verify(t)
		s.checkErrors()
	})
}

// quorumScene is one seed's deployment on a cluster of Iggy 0.10, with its clients.
type quorumScene struct {
	*run
	election time.Duration
	table    *table
}

func newQuorumScene(t *testing.T, seed uint64) *quorumScene {
	random, general := rand.New(rand.NewPCG(seed, 7)), newPlan(seed, "")
	p := plan{
		Mode: general.Mode, Gateways: min(general.Gateways, 3), Iggy: iggytest.V010, Cluster: true, Coordinator: "durable",
		Format: pick(random, iggytest.BatchFormat, iggytest.RecordFormat), CompactJournal: random.IntN(3) == 0,
		Lease: 4 * time.Second, Latency: general.Latency, Jitter: general.Jitter, Sync: true,
	}
	s := &quorumScene{run: startRun(t, seed, p), election: pick(random, 2*time.Second, 5*time.Second)}
	s.expectedErrors = noQuorum
	s.log.Infof("an election takes %v", s.election)
	s.Cluster.SetElectionTime(s.election)
	s.probe, s.table = newProbe(t, s.Deployment), newTable(s.run, rewritePlan{plan: p, Erases: true})
	s.table.update(random)
	s.AwaitWithin(rewriteTime, "a base", func() bool {
		return s.Iggy.Stored(func(stream, _ string) bool { return strings.HasPrefix(stream, baseStreams) }) > 0
	})
	s.workload = history.Start(t, history.Config{
		Brokers: s.Brokers(), Topic: topic, Transactions: true, Pause: clientPause,
		Options: []kgo.Opt{
			kgo.Dialer(s.Clients.DialContext), kgo.FetchMaxWait(time.Second), kgo.RetryBackoffFn(func(int) time.Duration { return clientPause / 2 }),
		},
	})
	return s
}

// round takes one node away, and restarts the two others in turn. In half of the rounds, only one gateway is left.
func (s *quorumScene) round() {
	random := rand.New(rand.NewPCG(s.random.Uint64(), 0))
	order, nodes := random.Perm(3), s.Cluster.Nodes()
	absent, how := nodes[order[0]], pick(random, slices.Sorted(maps.Keys(nodeFailures))...)
	s.log.Infof("inject fault: node %d is %s", order[0], how)
	nodeFailures[how](absent)
	defer s.restore(absent) // also after a failure, so that everything can stop
	if random.IntN(2) == 0 {
		s.killAllBut(pick(random, s.Gateways[:s.plan.Gateways]...))
	}
	s.requireService()
	for _, n := range order[1:] {
		downtime := pick(random, 100*time.Millisecond, s.plan.Lease/2, 3*s.plan.Lease)
		s.log.Infof("inject fault: node %d restarts after %v", n, downtime)
		nodes[n].Kill()
		time.Sleep(downtime)
		nodes[n].Start()
		s.requireService()
	}
}

func (s *quorumScene) killAllBut(survivor *sim.Gateway) {
	s.log.Infof("inject fault: only %v is left", survivor)
	for _, g := range s.Running() {
		if g != survivor {
			g.Kill()
		}
	}
}

// requireService requires that all partitions take writes in time, and that clients and the rewritten topic recover.
func (s *quorumScene) requireService() {
	s.log.Info(struck)
	began, limit := time.Now(), s.election+s.plan.limit(twoFaults)
	require.NoError(s.t, s.probe.writeAll(began.Add(limit)), "stopped: two nodes have run for %v: %v", limit, s.Deployment)
	s.log.Infof("all partitions are writable after %v of %v", time.Since(began), limit)
	require.NoError(s.t, s.workload.ProgressWithin(s.t, clientRecovery), "stopped: %v", s.Deployment)
	s.table.verify()
}

// restore brings the absent node and all gateways back.
func (s *quorumScene) restore(absent iggytest.Node) {
	absent.Kill()
	absent.Rejoin()
	absent.Start()
	for _, g := range s.Gateways[:s.plan.Gateways] {
		g.Start()
	}
	if !s.t.Failed() {
		s.Settle()
	}
}
