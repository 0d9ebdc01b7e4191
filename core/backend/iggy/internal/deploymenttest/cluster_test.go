//go:build synctests

package deploymenttest

import (
	"context"
	"errors"
	"net/netip"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.uber.org/fx"

	"github.com/iggykafka/gateway/app"
	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy"
	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/internal/test/sim"
)

func TestMain(m *testing.M) { iggytest.Main(m) }

const (
	// lease is iggy.lease_time, which the manual calls L.
	lease = 10 * time.Second
	// slack is added to the manual's times, for polls and round trips.
	slack = 2 * time.Second
	// propagation is how long the manual allows a change to reach all gateways.
	propagation = time.Second
)

// cluster is a deployment of active gateways. In virtual time it fails the test if two of them
// serve one partition, or if the leader epoch does not rise with each leader.
type cluster struct {
	*sim.Deployment
	t *testing.T

	mu      sync.Mutex
	nodes   []*node
	watched []backend.Partition
}

type option = func(*sim.Spec)

func on(v iggytest.Version) option { return func(s *sim.Spec) { s.Iggy = v } }

func configure(change func(*app.Config)) option {
	return func(s *sim.Spec) {
		before := s.Configure
		s.Configure = func(c *app.Config) { before(c); change(c) }
	}
}

// endlessLease is for real time, and to show that something does not wait for a lease.
var endlessLease = configure(func(c *app.Config) { c.Iggy.LeaseTime = time.Hour })

// shortLease lets a member's lease end before its ACLs and users are outdated, which takes 10 s.
var shortLease = configure(func(c *app.Config) { c.Iggy.LeaseTime = 4 * time.Second })

func newCluster(t *testing.T, options ...option) *cluster {
	spec := sim.Spec{Mode: sim.Active, Iggy: iggytest.ClusterVersion(), Configure: func(c *app.Config) {
		c.Iggy.LeaseTime, c.Iggy.Connections = lease, driver.Connections{Send: 2, Poll: 2, Admin: 1}
		c.ScaleOut.Listen = ":9645" // a restarted gateway has the same address
	}}
	for _, o := range options {
		o(&spec)
	}
	return &cluster{Deployment: sim.New(t, spec), t: t}
}

// simulate runs a test in virtual time, on a fake Iggy without gateways.
func simulate(t *testing.T, test func(*testing.T, *cluster), options ...option) {
	t.Helper()
	sim.Run(t, func(t *testing.T) {
		c := newCluster(t, options...)
		var watcher sync.WaitGroup
		watcher.Go(c.watchLeaders)
		t.Cleanup(watcher.Wait)
		test(t, c)
	})
}

// simulateEach runs a subtest for each case.
func simulateEach[Case any](t *testing.T, cases map[string]Case, test func(*testing.T, *cluster, Case), options ...option) {
	t.Helper()
	for name, value := range cases {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T, c *cluster) { test(t, c, value) }, options...)
		})
	}
}

// inRealTime returns a cluster whose timeouts a busy machine does not reach.
func inRealTime(t *testing.T, options ...option) *cluster {
	patient := configure(func(c *app.Config) { c.Iggy.RequestTimeout, c.Iggy.ConnectTimeout = time.Minute, time.Minute })
	return newCluster(t, append([]option{endlessLease, patient}, options...)...)
}

// eachServer runs a test on the fake of each version, and on the real servers that are named.
func eachServer(t *testing.T, test func(*testing.T, *cluster), options ...option) {
	t.Helper()
	eachOf(t, []iggytest.Version{iggytest.V08, iggytest.V09, iggytest.V010}, test, options...)
}

func eachOf(t *testing.T, versions []iggytest.Version, test func(*testing.T, *cluster), options ...option) {
	t.Helper()
	for _, v := range versions {
		t.Run(string(v), func(t *testing.T) {
			t.Run("stand-in", func(t *testing.T) { simulate(t, test, append(options, on(v))...) })
			t.Run("server", func(t *testing.T) {
				server := iggytest.Real(t, iggytest.At(v), iggytest.NoFsync())
				test(t, inRealTime(t, append(options, func(s *sim.Spec) { s.Iggy, s.Server = v, server })...))
			})
		})
	}
}

// prepare returns a gateway that is not started.
func (c *cluster) prepare(modules ...sim.Module) *node {
	n := &node{Gateway: c.Add(), t: c.t, cluster: c}
	n.Modules = append(append(n.Modules, modules...), fx.Invoke(func(b backend.Backend, registry *prometheus.Registry) {
		n.latest.Store(&parts{b, registry})
	}))
	c.mu.Lock()
	defer c.mu.Unlock()
	c.nodes = append(c.nodes, n)
	return n
}

// add starts a gateway. The first one is the controller.
func (c *cluster) add(modules ...sim.Module) *node {
	c.t.Helper()
	return c.prepare(modules...).start()
}

func (c *cluster) all() []*node {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clone(c.nodes)
}

func (c *cluster) watch(partitions []backend.Partition) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.watched = append(c.watched, partitions...)
}

// watchLeaders takes no virtual time for one round, so it sees all gateways at the same moment.
func (c *cluster) watchLeaders() {
	type tenure struct {
		backend backend.Backend
		epoch   int32
	}
	latest := map[backend.Partition]tenure{}
	for ; c.t.Context().Err() == nil && !c.t.Failed(); time.Sleep(20 * time.Millisecond) {
		c.mu.Lock()
		partitions := c.watched
		c.mu.Unlock()
		serving := map[backend.Partition]*node{}
		for _, n := range c.all() {
			b := n.Backend()
			gateways, ok := backend.As[backend.Gateways](b)
			if !ok || !mayAct(b) {
				continue
			}
			self := gateways.Membership().Self
			for _, p := range partitions {
				leader := gateways.Leader(p)
				if leader.ID != self {
					continue
				}
				if other := serving[p]; other != nil {
					c.t.Errorf("%v and %v serve partition %d", other, n, p.Index)
				}
				if last, ok := latest[p]; ok && last.backend != b {
					assert.Greater(c.t, leader.Epoch, last.epoch, "the epoch of partition %d on %v", p.Index, n)
				}
				serving[p], latest[p] = n, tenure{b, leader.Epoch}
			}
		}
	}
}

// mayAct reports whether a gateway would serve a request now, without waiting for a confirmation of its lease.
func mayAct(b backend.Backend) bool {
	ended, end := context.WithCancel(context.Background())
	end()
	store, _ := backend.As[*iggy.Store](b)
	_, err := store.OffsetGroups(ended)
	return err == nil || errors.Is(err, backend.ErrNotController)
}

// hasLease reports whether a gateway has not found yet that its lease is over.
func hasLease(b backend.Backend) bool {
	_, err := b.ClusterID(context.Background())
	return err == nil
}

// isBalanced reports whether some gateways lead all partitions in equal shares, and agree on that.
func isBalanced(partitions []backend.Partition, nodes ...*node) bool {
	var shares []int
	total := 0
	for _, n := range nodes {
		shares = append(shares, len(n.leads(partitions)))
		if total += shares[len(shares)-1]; !slices.Equal(n.leaders(partitions), nodes[0].leaders(partitions)) {
			return false
		}
	}
	return total == len(partitions) && slices.Max(shares)-slices.Min(shares) <= 1
}

// balanced waits for isBalanced, and returns the leaders. It allows no time for a lease to end.
func (c *cluster) balanced(partitions []backend.Partition, nodes ...*node) []backend.Leader {
	c.t.Helper()
	return c.balancedWithin(propagation, partitions, nodes...)
}

func (c *cluster) balancedWithin(limit time.Duration, partitions []backend.Partition, nodes ...*node) []backend.Leader {
	c.t.Helper()
	c.AwaitWithin(limit+slack, "equal shares", func() bool { return isBalanced(partitions, nodes...) })
	return nodes[0].leaders(partitions)
}

// moves counts the partitions that have had another leader in between.
func moves(before, after []backend.Leader) (count int) {
	for i := range before {
		if before[i] != after[i] {
			count++
		}
	}
	return count
}

// pair starts two gateways, and returns a partition of each. a is the controller.
func (c *cluster) pair(modules ...sim.Module) (a, b *node, ofA, ofB backend.Partition) {
	c.t.Helper()
	a, b = c.add(modules...), c.add(modules...)
	partitions := a.create("t", 2)
	c.balanced(partitions, a, b)
	return a, b, a.leads(partitions)[0], b.leads(partitions)[0]
}

// controllerIs waits until a gateway and some others name it as the controller.
func (c *cluster) controllerIs(controller *node, others ...*node) {
	c.t.Helper()
	c.Await("another controller", func() bool {
		return !slices.ContainsFunc(append(others, controller), func(n *node) bool { return n.membership().Controller != controller.ID })
	})
}

// cut holds back all traffic between a gateway and some addresses, at most until the test ends.
func (c *cluster) cut(n *node, from ...netip.Addr) (heal func()) {
	var heals []func()
	for _, other := range from {
		heals = append(heals, c.Network.Cut(n.IP, other), c.Network.Cut(other, n.IP))
	}
	heal = func() {
		for _, h := range heals {
			h()
		}
	}
	c.t.Cleanup(heal)
	return heal
}

// failOver kills the controller, and lets one gateway win the election.
func (c *cluster) failOver(from, to *node) {
	c.t.Helper()
	defer c.favor(to)()
	from.Kill()
	c.AwaitWithin(lease+slack, "the successor", func() bool { return to.membership().Controller == to.ID })
}

// favor makes a gateway the first to learn that the controller's lease has ended.
func (c *cluster) favor(winner *node) (heal func()) {
	var heals []func()
	for _, n := range c.all() {
		if n != winner {
			heals = append(heals, c.Network.Slow(n.IP, sim.IggyIP, 300*time.Millisecond))
		}
	}
	return func() {
		for _, h := range heals {
			h()
		}
	}
}

// withoutController stops the controller, and keeps its successor from starting the coordinators
// until promote is called.
func (c *cluster) withoutController(modules ...sim.Module) (successor, member *node, promote func()) {
	c.t.Helper()
	promoted := make(chan struct{})
	a := c.add()
	successor = c.add(append(modules, onPromotion(func(ctx context.Context) error {
		select {
		case <-promoted:
			return nil
		case <-ctx.Done():
			return ctx.Err()
		}
	}))...)
	member = c.add(modules...)
	defer c.favor(successor)()
	a.Stop()
	time.Sleep(slack)
	require.Equal(c.t, backend.NoGateway, member.membership().Controller)
	return successor, member, func() {
		close(promoted)
		c.controllerIs(successor, member)
	}
}

func onPromotion(start func(context.Context) error) sim.Module {
	return fx.Invoke(func(p coordinator.Promotion) { p.Run(start, func(context.Context) error { return nil }) })
}

// async runs a function in the background.
func async[T any](f func() T) <-chan T {
	result := make(chan T, 1)
	go func() { result <- f() }()
	return result
}

// receive waits for a channel.
func receive[T any](t *testing.T, from <-chan T) (value T) {
	t.Helper()
	select {
	case value = <-from:
	case <-time.After(5 * time.Minute):
		t.Fatal("nothing was received")
	}
	return value
}
