//go:build synctests

package deploymenttest

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/backendtest"
	"github.com/iggykafka/gateway/core/topicconfig"
	"github.com/iggykafka/gateway/internal/storage/format"
	"github.com/iggykafka/gateway/internal/test/sim"
	"github.com/iggykafka/gateway/internal/test/txntest"
)

// elsewhere is a gateway's backend whose partitions another gateway leads.
type elsewhere struct {
	wrapper
	leader *node
}

func (e elsewhere) move(ctx context.Context, id uuid.UUID) error {
	topic, err := e.TopicByID(ctx, id)
	if err != nil {
		return err
	}
	reassigner, _ := backend.As[backend.Reassigner](e.Backend)
	leaders := map[backend.Partition]int32{}
	for _, p := range partitionsOf(topic) {
		leaders[p] = e.leader.ID
	}
	return reassigner.Reassign(ctx, leaders)
}

func (e elsewhere) CreateTopic(ctx context.Context, t backend.NewTopic) (backend.Topic, error) {
	topic, err := e.Backend.CreateTopic(ctx, t)
	if err != nil {
		return topic, err
	}
	return topic, e.move(ctx, topic.ID)
}

func (e elsewhere) GrowTopic(ctx context.Context, id uuid.UUID, total int32) error {
	if err := e.Backend.GrowTopic(ctx, id, total); err != nil {
		return err
	}
	return e.move(ctx, id)
}

// Watch leaves out the periodic signals, which the suite takes for errors.
func (e elsewhere) Watch(partitions []backend.Partition) (<-chan struct{}, func()) {
	return e.leader.store().Watch(partitions)
}

// Import goes to the leader, as a migration's requests do. Commits and promotions do not.
func (e elsewhere) Import(ctx context.Context, imports []backend.Import) []backend.Imported {
	return as[backend.Mirrors](e.leader).Import(ctx, imports)
}

func TestConformsThroughAnotherGateway(t *testing.T) {
	backendtest.ConformWithin(t, func(t testing.TB) backendtest.Setup {
		c := newCluster(t.(*testing.T))
		b := elsewhere{leader: c.add()}
		c.add(decorate(func(next wrapper) backend.Backend {
			b.wrapper = next
			return next
		}))
		return backendtest.Setup{Backend: b}
	}, sim.Run)
}

func TestFollowsAPartitionThatMoves(t *testing.T) {
	simulate(t, func(t *testing.T, c *cluster) {
		a, b, _, p := c.pair()
		caller := c.add()
		b.take(p)
		moveDuring := func(method string, to *node) {
			c.intercept(caller, method, func(context.Context, *sim.Call) error { return to.reassign(to, p) })
		}
		time.Sleep(propagation)
		moveDuring("backend.WriteMarkers", a)
		require.NoError(t, txntest.End(t, caller.store(), backend.Marker{Partition: p, ProducerID: 1}))

		moveDuring("backend.Bounds", b)
		var waited atomic.Bool
		bounds, err := caller.store().Bounds(backend.WithWaiting(t.Context(), func() { waited.Store(true) }), p)
		require.NoError(t, err)
		require.Equal(t, backend.Bounds{End: 1}, bounds)
		require.True(t, waited.Load())
	})
}

// lagging creates a topic, and returns a partition whose leader has not heard of it until catchUp is called.
func (c *cluster) lagging(controller, leader *node, topic string) (_ backend.Partition, catchUp func()) {
	heal := c.fail(leader, "control.Fetch", sim.ErrRefused)
	require.NoError(c.t, controller.set("ends the waiting fetch", "v"))
	time.Sleep(100 * time.Millisecond)
	partitions := controller.create(topic, 2)
	p := partitions[slices.IndexFunc(partitions, func(p backend.Partition) bool { return controller.leader(p).ID == leader.ID })]
	require.Empty(c.t, leader.leads(partitions))
	return p, heal
}

func TestCallWaitsForALeaderThatLags(t *testing.T) {
	simulate(t, func(t *testing.T, c *cluster) {
		a, b := c.add(), c.add()
		p, catchUp := c.lagging(a, b, "t")
		time.AfterFunc(100*time.Millisecond, catchUp)
		require.NoError(t, txntest.End(t, a.store(), backend.Marker{Partition: p, ProducerID: 1}))
		require.Equal(t, backend.Bounds{End: 1}, b.bounds(p))
	})
}

func TestLostResponse(t *testing.T) {
	type call struct {
		method    string
		run       func(*node, backend.Partition) error
		want, not error
	}
	simulateEach(t, map[string]call{
		"write": {"backend.WriteMarkers", func(n *node, p backend.Partition) error {
			return txntest.End(n.t, n.store(), backend.Marker{Partition: p})
		}, backend.ErrOutcomeUnknown, backend.ErrUnavailable},
		"read": {"backend.Bounds", func(n *node, p backend.Partition) error {
			_, err := n.store().Bounds(n.t.Context(), p)
			return err
		}, backend.ErrUnavailable, backend.ErrOutcomeUnknown},
	}, func(t *testing.T, c *cluster, test call) {
		_, b, p, _ := c.pair()
		var attempts atomic.Int32
		c.intercept(b, test.method, func(ctx context.Context, call *sim.Call) error {
			attempts.Add(1)
			return errors.Join(call.Deliver(ctx), sim.ErrLost)
		})
		err := test.run(b, p)
		require.ErrorIs(t, err, test.want)
		require.NotErrorIs(t, err, test.not)
		if test.want == backend.ErrOutcomeUnknown {
			require.EqualValues(t, 1, attempts.Load(), "a write is not repeated")
		}

		c.fail(b, test.method, sim.ErrRefused)
		err = test.run(b, p)
		require.ErrorIs(t, err, backend.ErrUnavailable, "a call that was never sent")
		require.NotErrorIs(t, err, backend.ErrOutcomeUnknown)
	})
}

func TestMarkersGoToAllLeadersAtOnce(t *testing.T) {
	simulate(t, func(t *testing.T, c *cluster) {
		nodes := []*node{c.add(), c.add(), c.add()}
		partitions, caller := nodes[0].create("t", 3), nodes[2]
		c.balanced(partitions, nodes...)
		var markers []backend.Marker
		for _, n := range nodes {
			markers = append(markers, backend.Marker{Partition: n.leads(partitions)[0], ProducerID: 1})
		}
		require.NoError(t, txntest.End(t, caller.store(), backend.Marker{Partition: markers[1].Partition, ProducerID: 1, CoordinatorEpoch: 1}))
		var sent atomic.Int32
		c.intercept(caller, "backend.WriteMarkers", func(ctx context.Context, _ *sim.Call) error {
			sent.Add(1)
			time.Sleep(100 * time.Millisecond)
			own, err := caller.store().Bounds(ctx, markers[2].Partition)
			assert.Equal(t, []any{int32(2), int64(1), nil}, []any{sent.Load(), own.End, err})
			return nil
		})
		errs := as[backend.Transactions](caller).WriteMarkers(t.Context(), markers)
		require.NoError(t, errors.Join(errs[0], errs[2]))
		require.ErrorIs(t, errs[1], backend.ErrCoordinatorFenced)
	})
}

func TestOpenTransactionsAreCompleteOrAnError(t *testing.T) {
	simulate(t, func(t *testing.T, c *cluster) {
		a, b, ofA, ofB := c.pair()
		require.NoError(t, txntest.Append(t, a.store(), ofA, by(1, 0, "a")).Err)
		require.NoError(t, txntest.Append(t, b.store(), ofB, by(2, 0, "b")).Err)
		require.ElementsMatch(t, []int64{1, 2}, a.open())

		heal := c.fail(a, "backend.OpenTransactions", sim.ErrRefused)
		_, err := as[backend.Transactions](a).OpenTransactions(t.Context())
		require.ErrorIs(t, err, backend.ErrUnavailable)
		heal()

		moved := c.withoutLeader(b, a, ofB)
		_, err = as[backend.Transactions](a).OpenTransactions(t.Context())
		require.ErrorContains(t, err, fmt.Sprintf("t-%d has no leader", ofB.Index))
		moved()
	})
}

// withoutLeader begins to move a partition from a member, and lets it have no leader until finish is called.
func (c *cluster) withoutLeader(from, to *node, p backend.Partition) (finish func()) {
	c.t.Helper()
	heal := c.fail(from, "control.Released", sim.ErrRefused)
	moved := async(func() error { return to.reassign(to, p) })
	c.Await("the release", func() bool { return to.leader(p).ID == backend.NoGateway })
	return func() {
		heal()
		assert.NoError(c.t, <-moved)
	}
}

func TestWatch(t *testing.T) {
	simulate(t, func(t *testing.T, c *cluster) {
		a, _, own, other := c.pair()
		local, stop := a.store().Watch([]backend.Partition{own})
		defer stop()
		require.True(t, as[backend.WatchCallbacks](a).OnChange(own, local, func() {}), "a leader returns its store's channel")

		remote, stop := a.store().Watch([]backend.Partition{other})
		defer stop()
		require.False(t, as[backend.WatchCallbacks](a).OnChange(other, remote, func() {}))
		receive(t, remote)
		receive(t, remote)
	})
}

func TestMemberChangesMetadataThroughTheController(t *testing.T) {
	simulate(t, func(t *testing.T, c *cluster) {
		a, b, ctx := c.add(), c.add(), t.Context()
		c.intercept(b, "control.Fetch", func(ctx context.Context, call *sim.Call) error {
			defer time.Sleep(100 * time.Millisecond)
			return call.Deliver(ctx)
		})
		require.NoError(t, a.set("ends the waiting fetch", "v"))
		p := b.create("t", 1)[0]
		require.NotEqual(t, backend.NoGateway, b.leader(p).ID, "it returns when the cache has the topic")
		err := as[backend.TopicDefaults](b).AlterTopicDefaults(ctx, func(topicconfig.Defaults) (topicconfig.Defaults, error) {
			return topicconfig.Defaults{Cluster: map[string]string{"log.retention.ms": "soon"}}, nil
		})
		require.ErrorAs(t, err, new(topicconfig.Error))

		calls := map[string]func(backend.Backend) error{
			"producer id":  func(s backend.Backend) error { _, err := s.NewProducerID(ctx); return err },
			"grow":         func(s backend.Backend) error { return s.GrowTopic(ctx, p.Topic, 2) },
			"offsets":      func(s backend.Backend) error { _, err := s.FetchOffsets(ctx, "g", nil); return err },
			"group":        func(s backend.Backend) error { return s.SaveGroup(ctx, "g", nil) },
			"transactions": func(s backend.Backend) error { _, err := s.Entries(ctx, format.KindTransaction); return err },
		}
		for name, call := range calls {
			heal := c.fail(b, "backend.", sim.ErrRefused)
			require.ErrorIs(t, call(b.store()), backend.ErrUnavailable, "%s: only the controller serves it", name)
			heal()
			require.NoError(t, call(b.store()), name)
		}
	})
}

func TestNoChangeOfMetadataWithoutAController(t *testing.T) {
	simulate(t, func(t *testing.T, c *cluster) {
		_, member, _ := c.withoutController()
		require.ErrorIs(t, member.store().DeleteTopic(t.Context(), uuid.New()), backend.ErrNotController)
	})
}

func TestGroupsArriveInPages(t *testing.T) {
	simulate(t, func(t *testing.T, c *cluster) {
		a, b, want := c.add(), c.add(), []string{"a", "a\x00", "b"}
		for _, group := range want {
			require.NoError(t, a.store().SaveGroup(t.Context(), group, bytes.Repeat([]byte{1}, 2<<20)))
		}
		var got []string
		require.NoError(t, b.store().EachGroup(t.Context(), func(group string, state []byte) error {
			require.Equal(t, 2<<20, len(state))
			got = append(got, group)
			return nil
		}))
		require.Equal(t, want, got)
	})
}

func TestControllerLeadsTheOffsetsTopic(t *testing.T) {
	simulate(t, func(t *testing.T, c *cluster) {
		const name = "__consumer_offsets"
		a, b, _, stored := c.pair()
		topic, err := b.store().Topic(t.Context(), name)
		require.NoError(t, err)
		view := backend.Partition{Topic: topic.ID}
		require.Equal(t, []int32{a.ID, b.ID}, []int32{b.leader(view).ID, b.leader(stored).ID})
		require.ErrorIs(t, b.fetch(name, 0), kerr.NotLeaderForPartition)

		require.Empty(t, a.records(view))
		require.NoError(t, b.store().CommitOffsets(t.Context(), "billing", []backend.Commit{{Partition: stored}}))
		require.Len(t, a.records(view), 1, "the controller notices a member's commit")

		a.Stop()
		c.controllerIs(b)
		require.Len(t, b.records(view), 1)
	})
}

func TestOffsetsTopicHasNoLeaderWithoutAController(t *testing.T) {
	simulate(t, func(t *testing.T, c *cluster) {
		_, member, _ := c.withoutController()
		topic, err := member.store().Topic(t.Context(), "__consumer_offsets")
		require.NoError(t, err)
		require.Equal(t, backend.NoGateway, member.leader(backend.Partition{Topic: topic.ID}).ID)
	})
}
