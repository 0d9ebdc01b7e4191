package routed_test

import (
	"bytes"
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/backendtest"
	"github.com/iggykafka/gateway/core/backend/internal/routed"
	"github.com/iggykafka/gateway/core/topicconfig"
)

// storeWatches leaves out the periodic signals, which the suite takes for errors.
type storeWatches struct {
	*routed.Backend
	store backend.Logs
}

func (s storeWatches) Watch(ps []backend.Partition) (<-chan struct{}, func()) {
	return s.store.Watch(ps)
}

func TestConformsThroughAnotherGateway(t *testing.T) {
	t.Parallel()
	backendtest.Conform(t, func(t testing.TB) backendtest.Setup {
		c := newCluster(t)
		c.join(t, 0, c.store())
		return backendtest.Setup{Backend: storeWatches{c.join(t, 1, bystander{c.store()}).Backend, c.shared}, Verbatim: true}
	})
}

func (c *cluster) partitions(t *testing.T, count int32) (ps []backend.Partition) {
	topic, err := c.shared.CreateTopic(t.Context(), backend.NewTopic{Name: "orders", Partitions: count})
	require.NoError(t, err)
	for i := range count {
		ps = append(ps, backend.Partition{Topic: topic.ID, Index: i})
	}
	return ps
}

// hooked calls before ahead of Bounds and WriteMarkers. Its error replaces their result.
type hooked struct {
	routed.Store
	before func(context.Context) error
}

func (s hooked) Bounds(ctx context.Context, p backend.Partition) (backend.Bounds, error) {
	if err := s.before(ctx); err != nil {
		return backend.Bounds{}, err
	}
	return s.Store.Bounds(ctx, p)
}

func (s hooked) WriteMarkers(ctx context.Context, markers []backend.Marker) []error {
	if err := s.before(ctx); err != nil {
		return []error{err}
	}
	return s.Store.WriteMarkers(ctx, markers)
}

func TestFollowsAPartitionThatMoves(t *testing.T) {
	t.Parallel()
	for _, refusal := range []error{backend.ErrNotLeader, backend.ErrUnknownTopic} {
		c := newCluster(t)
		p := c.partitions(t, 1)[0]
		c.join(t, 0, hooked{c.store(), func(context.Context) error {
			c.leader.Store(1)
			return refusal
		}})
		c.join(t, 1, c.store())
		caller := c.join(t, 2, bystander{c.store()})
		require.Equal(t, []error{nil}, caller.WriteMarkers(t.Context(), []backend.Marker{{Partition: p, ProducerID: 1}}))

		c.leader.Store(0)
		var waited atomic.Bool
		bounds, err := caller.Bounds(backend.WithWaiting(t.Context(), func() { waited.Store(true) }), p)
		require.NoError(t, err)
		require.Equal(t, backend.Bounds{End: 1}, bounds)
		require.True(t, waited.Load())
	}
}

func TestLostResponse(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		call      func(gateway, backend.Partition) error
		want, not error
	}{
		"write": {func(g gateway, p backend.Partition) error {
			return g.WriteMarkers(context.Background(), []backend.Marker{{Partition: p}})[0]
		}, backend.ErrOutcomeUnknown, backend.ErrUnavailable},
		"read": {func(g gateway, p backend.Partition) error {
			_, err := g.Bounds(context.Background(), p)
			return err
		}, backend.ErrUnavailable, backend.ErrOutcomeUnknown},
	} {
		t.Run(name, func(t *testing.T) {
			c := newCluster(t)
			p := c.partitions(t, 1)[0]
			arrived := make(chan struct{})
			leader := c.join(t, 0, hooked{c.store(), func(ctx context.Context) error {
				close(arrived) // a second call would panic
				<-ctx.Done()
				return ctx.Err()
			}})
			var closer sync.WaitGroup
			closer.Go(func() {
				<-arrived
				leader.peers.Close()
			})
			err := test.call(c.join(t, 1, bystander{c.store()}), p)
			closer.Wait()
			require.ErrorIs(t, err, test.want)
			require.NotErrorIs(t, err, test.not)

			err = test.call(c.join(t, 2, bystander{c.store()}), p)
			require.ErrorIs(t, err, backend.ErrUnavailable, "a call that was never sent")
			require.NotErrorIs(t, err, backend.ErrOutcomeUnknown)
		})
	}
}

func TestMarkersGoToAllLeadersAtOnce(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	c.leader.Store(byIndex)
	var arrived sync.WaitGroup
	arrived.Add(3)
	var (
		markers []backend.Marker
		caller  gateway
	)
	for _, p := range c.partitions(t, 3) {
		markers = append(markers, backend.Marker{Partition: p, ProducerID: 1})
		caller = c.join(t, p.Index, hooked{c.store(), func(context.Context) error {
			arrived.Done()
			arrived.Wait()
			return []error{nil, backend.ErrCoordinatorFenced, nil}[p.Index]
		}})
	}
	errs := caller.WriteMarkers(t.Context(), markers)
	require.NoError(t, errors.Join(errs[0], errs[2]))
	require.ErrorIs(t, errs[1], backend.ErrCoordinatorFenced)
}

// allOpen has an open transaction in every partition, led or not.
type allOpen struct {
	routed.Store
	partitions []backend.Partition
}

func (s allOpen) OpenTransactions(context.Context) (open []backend.TransactionalProducer, _ error) {
	for _, p := range s.partitions {
		open = append(open, backend.TransactionalProducer{Partition: p})
	}
	return open, nil
}

func TestOpenTransactionsAreCompleteOrAnError(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	c.leader.Store(byIndex)
	ps := c.partitions(t, 2)
	caller, other := c.join(t, 0, allOpen{c.store(), ps}), c.join(t, 1, allOpen{c.store(), ps})
	open, err := caller.OpenTransactions(t.Context())
	require.NoError(t, err)
	require.ElementsMatch(t, []backend.TransactionalProducer{{Partition: ps[0]}, {Partition: ps[1]}}, open)

	other.peers.Close()
	_, err = caller.OpenTransactions(t.Context())
	require.ErrorIs(t, err, backend.ErrUnavailable)

	c.leader.Store(backend.NoGateway)
	_, err = caller.OpenTransactions(t.Context())
	require.ErrorContains(t, err, "orders-0 has no leader")
}

func TestLossIsAcceptedOnTheLeader(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	p := c.partitions(t, 1)[0]
	c.join(t, 0, c.store())
	g := c.join(t, 1, bystander{c.store()})
	pending, err := g.PendingLoss(t.Context(), p)
	require.NoError(t, err)
	accepted, err := g.AcceptLoss(t.Context(), p, "User:alice")
	require.NoError(t, err)
	require.Equal(t, []backend.Loss{lost, lost}, []backend.Loss{pending, accepted})
}

func TestWatch(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	c.leader.Store(byIndex)
	ps := c.partitions(t, 2)
	g := c.join(t, 0, c.store())

	local, stop := g.Watch(ps[:1])
	defer stop()
	require.True(t, c.shared.OnChange(ps[0], local, func() {}), "a leader returns its store's channel")

	remote, stop := g.Watch(ps[1:])
	defer stop()
	require.False(t, c.shared.OnChange(ps[1], remote, func() {}))
	<-remote
	<-remote
}

func TestChangesOfMetadata(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	controller, g := c.join(t, 0, c.store()), c.join(t, 1, bystander{c.store()})
	var offsetChanges atomic.Int32
	controller.OnRemoteOffsetChange(func() { offsetChanges.Add(1) })

	topic, err := g.CreateTopic(t.Context(), backend.NewTopic{Name: "orders", Partitions: 1})
	require.NoError(t, err)
	require.EqualValues(t, 1, g.roles.syncs.Load())
	require.Zero(t, offsetChanges.Load())
	require.NoError(t, g.CommitOffsets(t.Context(), "billing", []backend.Commit{{Partition: backend.Partition{Topic: topic.ID}}}))
	require.EqualValues(t, 1, offsetChanges.Load())

	err = g.AlterTopicDefaults(t.Context(), func(topicconfig.Defaults) (topicconfig.Defaults, error) {
		return topicconfig.Defaults{Cluster: map[string]string{"log.retention.ms": "soon"}}, nil
	})
	require.ErrorAs(t, err, new(topicconfig.Error))

	c.RemoveController()
	require.ErrorIs(t, g.DeleteTopic(t.Context(), topic.ID), backend.ErrNotController)
}

func TestGroupsArriveInPages(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	c.join(t, 0, c.store())
	want := []string{"a", "a\x00", "b"}
	for _, group := range want {
		require.NoError(t, c.shared.SaveGroup(t.Context(), group, bytes.Repeat([]byte{1}, 2<<20)))
	}
	var got []string
	require.NoError(t, c.join(t, 1, bystander{c.store()}).EachGroup(t.Context(), func(group string, state []byte) error {
		require.Equal(t, 2<<20, len(state))
		got = append(got, group)
		return nil
	}))
	require.Equal(t, want, got)
}
