package control_test

import (
	"context"
	"maps"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/control"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/control/protocol"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/member"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/metastore"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/tasks"
	"github.com/iggykafka/gateway/core/backend/iggy/journal"
	"github.com/iggykafka/gateway/internal/common/peer"
	"github.com/iggykafka/gateway/internal/common/peer/peertest"
)

const (
	// A long lease never expires in a test, and a short one is for members that should lose it.
	long  = 10 * time.Minute
	short = time.Second

	timeout = time.Minute
	tick    = 5 * time.Millisecond
)

// cluster is gateways on a fake journal. It fails the test if two of them serve one partition, or
// if a partition's term and epoch do not rise with each leader.
type cluster struct {
	t          *testing.T
	gateways   []*gateway
	counts     map[uuid.UUID]int32
	journal    *fakeJournal
	controller *control.Controller
	link       *link

	mu      sync.Mutex
	serving map[backend.Partition]*gateway
	latest  map[backend.Partition]member.Assignment
	moves   int
}

// gateway is a member that starts and stops partitions as a store does.
type gateway struct {
	*member.Member
	id       int32
	node     *peer.Node
	follower *fakeFollower
	stuck    sync.Mutex
}

// newCluster returns a cluster whose controller is gateway 0.
func newCluster(t *testing.T, stored ...journal.Change) (*cluster, *gateway) {
	t.Parallel()
	c := &cluster{
		t: t, counts: map[uuid.UUID]int32{}, journal: newFakeJournal(protocol.NewBuilder().Content()),
		serving: map[backend.Partition]*gateway{}, latest: map[backend.Partition]member.Assignment{},
	}
	require.NoError(t, c.journal.Commit(t.Context(), stored))
	first := c.create(0, long)
	c.promote(first, c.journal.depose())
	c.join(first)
	require.NoError(t, c.controller.Ready(t.Context()))
	return c, first
}

func (c *cluster) create(id int32, lease time.Duration) *gateway {
	g := &gateway{id: id, node: peertest.Start(c.t), follower: new(fakeFollower)}
	if c.link != nil {
		g.follower.show(c.journal.id, c.link.node.Address())
	}
	changed, running := make(chan struct{}, 1), tasks.New()
	g.Member = member.New(member.Config{NodeID: id, LeaseTime: lease}, member.Deps{
		Peers: g.node, Follower: g.follower, Log: zap.NewNop(), Changed: func([]string) {
			select {
			case changed <- struct{}{}:
			default:
			}
		},
	})
	running.Go(func(ctx context.Context) {
		for ctx.Err() == nil {
			select {
			case <-changed:
				c.reconcile(ctx, g)
			case <-ctx.Done():
			}
		}
	})
	c.t.Cleanup(func() {
		g.Close(c.t.Context()) // which has ended
		running.Stop()
	})
	c.gateways = append(c.gateways, g)
	return g
}

func (c *cluster) reconcile(ctx context.Context, g *gateway) {
	var releasing []backend.Partition
	for p, a := range g.View().Own() {
		if a.Releasing {
			releasing = append(releasing, p)
		} else {
			c.serve(g, p, a)
		}
	}
	if len(releasing) == 0 {
		return
	}
	g.stuck.Lock()
	defer g.stuck.Unlock()
	c.mu.Lock()
	for _, p := range releasing {
		if c.serving[p] == g {
			delete(c.serving, p)
		}
	}
	c.mu.Unlock()
	_ = g.Released(ctx, releasing) // it fails only when the member has ended
}

func (c *cluster) serve(g *gateway, p backend.Partition, a member.Assignment) {
	c.mu.Lock()
	defer c.mu.Unlock()
	other := c.serving[p]
	if other == g || !g.hasLease() {
		return
	}
	assert.False(c.t, other != nil && other.hasLease(), "two gateways serve partition %d", p.Index)
	if last, ok := c.latest[p]; ok {
		assert.Greater(c.t, a.Term, last.Term)
		assert.Greater(c.t, a.Epoch, last.Epoch)
		c.moves++
	}
	c.serving[p], c.latest[p] = g, a
}

// stick keeps the gateway from releasing partitions until resume is called.
func (g *gateway) stick() (resume func()) {
	g.stuck.Lock()
	return sync.OnceFunc(g.stuck.Unlock)
}

func (g *gateway) hasLease() bool { return g.Journal().Current(context.Background()) == nil }

func (c *cluster) join(g *gateway) *gateway {
	require.NoError(c.t, g.Join(c.t.Context()))
	require.NoError(c.t, g.Announce(c.t.Context(), []backend.Endpoint{{Listener: "default", Host: "localhost", Port: 9000 + g.id}}))
	return g
}

func (c *cluster) add(id int32) *gateway { return c.join(c.create(id, long)) }

// addMortal adds a gateway with a short lease. A stalled machine can make it expire at any time.
func (c *cluster) addMortal(id int32) *gateway {
	for {
		g := c.create(id, short)
		require.NoError(c.t, g.Join(c.t.Context()))
		if g.Announce(c.t.Context(), nil) == nil {
			return g
		}
		require.False(c.t, g.hasLease())
	}
}

// promote makes a gateway the controller of a journal with the given content.
func (c *cluster) promote(g *gateway, content journal.View) {
	c.journal, c.link = newFakeJournal(content), newLink(c.t, g.node.Address())
	g.Promote(c.journal)
	controller, err := control.Start(c.t.Context(), control.Config{NodeID: g.id, Incarnation: g.Incarnation(), LeaseTime: short},
		control.Deps{Journal: c.journal, Peers: g.node, Log: zap.NewNop(), Now: time.Now})
	require.NoError(c.t, err)
	c.t.Cleanup(controller.Stop)
	c.controller = controller
	for _, g := range c.gateways {
		g.follower.show(c.journal.id, c.link.node.Address())
	}
}

// failOver ends the controller's lease, and lets it run on.
func (c *cluster) failOver(to *gateway) {
	c.journal.expired.Store(true)
	c.promote(to, c.journal.depose())
}

func topicEntry(t *testing.T, slot uint32, id uuid.UUID) journal.Change {
	change, err := metastore.SetTopicEntry(metastore.Slot{Stream: "kafka", Number: slot}, metastore.TopicEntry{ID: id})
	require.NoError(t, err)
	return change
}

func (c *cluster) createTopic(partitions int32) uuid.UUID {
	id := uuid.New()
	require.NoError(c.t, c.journal.Commit(c.t.Context(), []journal.Change{topicEntry(c.t, uint32(len(c.counts)), id)}))
	c.counts[id] = partitions
	require.NoError(c.t, c.controller.SetTopics(c.t.Context(), c.counts))
	return id
}

// settle waits until the gateways serve all partitions, in equal shares, and returns the number
// of moves since the last call.
func (c *cluster) settle(gateways ...*gateway) (moves int) {
	c.t.Helper()
	total := 0
	for _, count := range c.counts {
		total += int(count)
	}
	require.Eventually(c.t, func() bool {
		c.mu.Lock()
		defer c.mu.Unlock()
		shares, served := make([]int, len(gateways)), 0
		for i, g := range gateways {
			for p, a := range g.View().Own() {
				if a.Releasing || c.serving[p] != g {
					return false
				}
				shares[i]++
				served++
			}
		}
		if served != total || slices.Max(shares)-slices.Min(shares) > 1 {
			return false
		}
		moves, c.moves = c.moves, 0
		return true
	}, timeout, 4*tick)
	return moves
}

// sync waits for a mirror to follow the current controller, and to be up to date.
func (c *cluster) sync(g *gateway) {
	c.t.Helper()
	require.Eventually(c.t, func() bool { return g.Sync(context.Background()) == nil }, timeout, tick)
}

// releasing waits until a gateway has been asked to release a partition.
func (c *cluster) releasing(g *gateway) {
	c.t.Helper()
	require.Eventually(c.t, func() bool {
		return slices.ContainsFunc(slices.Collect(maps.Values(g.View().Own())), func(a member.Assignment) bool { return a.Releasing })
	}, timeout, tick)
}

// anyOwn returns one of the gateway's partitions.
func (g *gateway) anyOwn() backend.Partition { return slices.Collect(maps.Keys(g.View().Own()))[0] }

func (g *gateway) set(ctx context.Context, key, value string) error {
	return g.Journal().Commit(ctx, []journal.Change{{Key: key, Value: []byte(value)}})
}

func get(view journal.View, key string) string {
	value, _ := view.Get(key)
	return string(value)
}
