package iggytest

import (
	"sync"
	"testing"
	"time"

	"github.com/iggykafka/gateway/core/backend/iggy/iggytest/internal/fakecluster"
)

// FakeNodes is a Cluster in this process. Its nodes share one fake server, and each node shows the part of that
// server's state which a real node could have applied. A follower lags by 100 ms, and so does a new leader until it
// commits something. An election takes 100 ms.
type FakeNodes struct {
	roster
	// Storage holds the committed state. Use it to lose messages or to inject faults.
	Storage *Standin
	cluster *fakecluster.Cluster
}

// FakeCluster starts a fake cluster of the ClusterVersion, whose leader is node 0.
func FakeCluster(t testing.TB) *FakeNodes {
	t.Helper()
	return FakeClusterAt(t, ClusterVersion())
}

// FakeClusterAt is FakeCluster for V09 or V010. With V010, each partition has
// its own members and primary, and Storage's own address acts as every primary.
func FakeClusterAt(t testing.TB, v Version) *FakeNodes {
	t.Helper()
	return FakeClusterWith(t, At(v))
}

// FakeClusterWith is FakeClusterAt with options, which must include At.
func FakeClusterWith(t testing.TB, opts ...Option) *FakeNodes {
	t.Helper()
	storage := StandIn(t, append(opts, func(o *options) { o.clustered = true })...)
	v := storage.options.version
	cluster, err := fakecluster.New(storage.options.network, storage.Address(), clusterSize)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(cluster.Close)
	if v == V010 {
		cluster.Attach(storage.Server)
	}
	f := &FakeNodes{roster: roster{t: t, version: v}, Storage: storage, cluster: cluster}
	for _, n := range cluster.Nodes() {
		f.nodes = append(f.nodes, fakeNode{n, t})
		f.nodes[len(f.nodes)-1].Start()
	}
	return f
}

// Leader implements Cluster.
func (f *FakeNodes) Leader() (leader int) {
	f.t.Helper()
	f.await("has no leader", func() (err error) { leader, err = f.cluster.Leader(); return err })
	return leader
}

// SetElectionTime sets how long the nodes wait before they replace a leader or a primary. A real cluster of 0.10.0
// takes 5 s with its defaults.
func (f *FakeNodes) SetElectionTime(d time.Duration) { f.cluster.SetElectionTime(d) }

// Elect makes a node the metadata leader and the primary of all partitions.
func (f *FakeNodes) Elect(node int) { f.ElectSeparately(node, node) }

// ElectSeparately makes one node the metadata leader, and another the primary of all partitions.
func (f *FakeNodes) ElectSeparately(leader, primary int) {
	f.cluster.Elect(leader, primary)
	f.Storage.SetPrimaries(primary)
}

// MovePrimaries moves the primary of each partition of server 0.10 to its next member, as
// the cluster does by itself to balance them.
func (f *FakeNodes) MovePrimaries() { f.Storage.MovePrimaries() }

// KeepMovingPrimaries calls MovePrimaries at an interval until the test ends.
func (f *FakeNodes) KeepMovingPrimaries(interval time.Duration) {
	var mover sync.WaitGroup
	f.t.Cleanup(mover.Wait)
	done := f.t.Context().Done()
	mover.Go(func() {
		for tick := time.Tick(interval); ; f.MovePrimaries() {
			select {
			case <-tick:
			case <-done:
				return
			}
		}
	})
}

// Lag makes a node show nothing that other nodes commit from now on, until it commits
// something itself or catchUp is called.
func (f *FakeNodes) Lag(node int) (catchUp func()) { return f.cluster.Nodes()[node].Lag() }

// DelaySend simulates a send that commits late. It holds back the next send to a topic, closes that send's
// connection, and closes taken. commit then stores the send, and wrongly delivers its confirmation to all clients of
// the primary. Server 0.10 instead receives the send only at commit, and may refuse it.
func (f *FakeNodes) DelaySend(topic string) (taken <-chan struct{}, commit func()) {
	if f.version == V010 {
		return f.Storage.DelaySend(topic)
	}
	return f.cluster.DelaySend(topic)
}

type fakeNode struct {
	*fakecluster.Node
	t testing.TB
}

func (n fakeNode) Start() {
	n.t.Helper()
	if err := n.Node.Start(); err != nil {
		n.t.Fatal(err)
	}
}
