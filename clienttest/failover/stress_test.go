//go:build stress

package failover

import (
	"cmp"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/clienttest/internal/history"
	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
)

const (
	// clusterLease outlasts an election with the fast cluster settings.
	clusterLease = 8 * time.Second
	// catchUpTime lets a node that has rejoined repair its partitions, which no request shows. A
	// node of the prerelease catches up only while a partition is idle. Until then it does not
	// count for the quorum, and the loss of another node stops the partition for good.
	catchUpTime = 4 * time.Second
)

func TestStressCluster(t *testing.T) {
	iggytest.EachCluster(t, func(t *testing.T, c iggytest.Cluster) {
		s, token := &scene{pair: pair{t: t}}, iggytest.Token(t, c)
		for i := range s.gateways {
			// With one id for both, franz-go can keep dialing the former coordinator's address.
			s.gateways[i] = startStandby(t, c.Address(), clusterLease, "--node_id", strconv.Itoa(i+1), "--iggy.request_timeout=2s", "--iggy.token", token)
		}
		s.roles()
		s.work(s.brokers())
		random := seeded(t)
		// onNode breaks the leader, or any node, until clients work without it.
		onNode := func(name string, breaks, heals func(iggytest.Node)) fault {
			return fault{"node: " + name, func(s *scene) {
				index := random.IntN(2 * len(c.Nodes()))
				if index >= len(c.Nodes()) {
					index = c.Leader()
				}
				breaks(c.Nodes()[index])
				// Two nodes of the prerelease can wait for each other to repair a partition.
				if err := s.workload.ProgressWithin(t, 2*clusterLease); err != nil {
					t.Logf("the cluster stands still without node %d: %v", index, err)
				}
				heals(c.Nodes()[index])
				c.AwaitHealthy()
				s.workload.AwaitProgress(t)
				s.workload.Idle(catchUpTime)
			}}
		}
		dropClients := fault{"gateway: connections cut", func(*scene) {
			for _, n := range c.Nodes() {
				n.DropClients()
			}
		}}
		faults := []fault{
			terminateGateway, killGateway, pauseGateway, dropClients,
			onNode("kill -9", iggytest.Node.Kill, iggytest.Node.Start),
			onNode("SIGSTOP", iggytest.Node.Pause, iggytest.Node.Resume),
			{"node: connections cut", func(*scene) { c.Nodes()[random.IntN(len(c.Nodes()))].DropClients() }},
		}
		// After this fault, the replicas of the prerelease can hold different messages at one
		// offset. iggytest's TestStressReplicasDivergeWithoutGateway shows that with native clients.
		if strings.HasSuffix(t.Name(), "/fake") || setting(t, "KAFKA_GATEWAY_TEST_ALL_FAULTS", 0) != 0 {
			faults = append(faults, onNode("cut off from its peers", iggytest.Node.CutOff, iggytest.Node.Rejoin))
		}
		s.stress(random, faults...)
	})
}

func TestStressSingleServer(t *testing.T) {
	iggytest.EachOf(t, []iggytest.Version{iggytest.V08, iggytest.V09}, func(t *testing.T, start iggytest.Start) {
		server := start(t, iggytest.NoFsync())
		killServer := fault{"server: kill -9", func(*scene) {
			server.Kill()
			server.Start()
		}}
		pauseServer := fault{"server: SIGSTOP", func(s *scene) {
			active, _ := s.roles()
			server.Pause()
			await(t, "the lease to expire", func() bool { return !active.active() })
			server.Resume()
		}}
		startScene(t, server, shortLease).stress(seeded(t),
			terminateGateway, killGateway, pauseGateway, isolateGateway, cutGateway, killServer, pauseServer)
	})
}

func TestStressEmbedded(t *testing.T) {
	random := seeded(t)
	killTwice := fault{"gateway: kill -9, and again in its start", func(s *scene) {
		killEmbedded.inject(s)
		time.Sleep(time.Duration(random.Int64N(int64(300 * time.Millisecond))))
		killEmbedded.inject(s)
	}}
	startEmbeddedScene(t).stress(random, killEmbedded, killEmbedded, killEmbedded, killTwice, terminateEmbedded)
}

func setting(t *testing.T, name string, fallback uint64) uint64 {
	n, err := strconv.ParseUint(cmp.Or(os.Getenv(name), strconv.FormatUint(fallback, 10)), 10, 64)
	require.NoError(t, err, name)
	return n
}

func seeded(t *testing.T) *rand.Rand {
	return rand.New(rand.NewPCG(setting(t, "KAFKA_GATEWAY_TEST_SEED", 1), 0))
}

// stress injects the faults in rounds, each in a new order, and checks the history.
func (s *scene) stress(random *rand.Rand, faults ...fault) {
	stalls := map[string][]history.Stalls{}
	for i := range int(setting(s.t, "KAFKA_GATEWAY_TEST_FAULTS", 50)) {
		if i%len(faults) == 0 {
			random.Shuffle(len(faults), func(i, j int) { faults[i], faults[j] = faults[j], faults[i] })
		}
		f := faults[i%len(faults)]
		s.t.Logf("%s fault %d, %s", time.Now().Format("15:04:05.000"), i+1, f.name)
		stalls[f.name] = append(stalls[f.name], s.run(f))
	}
	s.workload.Verify(s.t)

	s.t.Log("time without an acknowledgement, as median and maximum:")
	for _, name := range slices.Sorted(maps.Keys(stalls)) {
		var produce, commit []time.Duration
		for _, stall := range stalls[name] {
			produce, commit = append(produce, stall.Produce), append(commit, stall.Commit)
		}
		slices.Sort(produce)
		slices.Sort(commit)
		n := len(produce)
		s.t.Logf("%-30s %2d times   produce %8v %8v   consume and commit %8v %8v", name, n, produce[n/2], produce[n-1], commit[n/2], commit[n-1])
	}
}
