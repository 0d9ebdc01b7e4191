package transactions

import (
	"context"
	"math"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/fx"
	"go.uber.org/fx/fxtest"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/coordinator/transaction"
	"github.com/iggykafka/gateway/coordinator/transaction/host"
	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/embedded"
	"github.com/iggykafka/gateway/core/backend/embedded/embeddedtest"
	"github.com/iggykafka/gateway/core/record"
	"github.com/iggykafka/gateway/core/record/recordtest"
	"github.com/iggykafka/gateway/internal/common/peer/peertest"
	"github.com/iggykafka/gateway/internal/common/roles/rolestest"
	"github.com/iggykafka/gateway/internal/feature/coordinators"
)

// deployment is a store with one partition, which several gateways share.
type deployment struct {
	*testing.T
	rolestest.Cluster
	store      *embedded.Store
	partitions []transaction.Partition
}

func newDeployment(t *testing.T) *deployment {
	store := embeddedtest.Open(t)
	topic, err := store.CreateTopic(t.Context(), backend.NewTopic{Name: "t", Partitions: 1})
	require.NoError(t, err)
	return &deployment{T: t, store: store, partitions: []transaction.Partition{{Topic: topic.ID}}}
}

// link is one gateway's way to the store. Each error makes the calls of one kind fail; list does
// so once.
type link struct {
	*embedded.Store
	mu                     sync.Mutex
	markers, list, entries error
	delayed                []backend.Marker // those that failed
}

func (l *link) WriteMarkers(ctx context.Context, markers []backend.Marker) []error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.markers == nil {
		return l.Store.WriteMarkers(ctx, markers)
	}
	l.delayed = append(l.delayed, markers...)
	return slices.Repeat([]error{l.markers}, len(markers))
}

func (l *link) OpenTransactions(ctx context.Context) ([]backend.TransactionalProducer, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.list; err != nil {
		l.list = nil
		return nil, err
	}
	return l.Store.OpenTransactions(ctx)
}

func (l *link) ChangeEntries(ctx context.Context, kind string, changes map[string][]byte) error {
	if l.entries != nil {
		return l.entries
	}
	return l.Store.ChangeEntries(ctx, kind, changes)
}

// controller returns the store of a new controller.
func (d *deployment) controller() (host.Store, *link) {
	l := &link{Store: d.store}
	s, _ := NewStore(d.Join(1, "").Backend(l))
	return s, l
}

func (d *deployment) gateway(id int32, l *link) (*rolestest.Gateway, transaction.Coordinator) {
	peers := peertest.Start(d)
	g := d.Join(id, peers.Address())
	var c transaction.Coordinator
	graph := fxtest.New(d, fx.NopLogger, coordinators.Module, Module, fx.Supply(peers, zap.NewNop()),
		fx.Provide(func() backend.Backend { return g.Backend(l) }), fx.Populate(&c)).RequireStart()
	d.Cleanup(graph.RequireStop)
	return g, c
}

func (d *deployment) produce(p transaction.Producer, sequence int32) {
	partition := backend.Partition(d.partitions[0])
	guard, err := d.store.GuardAppend(d.Context(), backend.TransactionalWrite{Partition: partition, ProducerID: p.ID, ProducerEpoch: p.Epoch, BaseSequence: sequence})
	require.NoError(d, err)
	batch, _, err := record.Parse(recordtest.Values("v").From(p.ID, p.Epoch, sequence).Transactional().Bytes())
	require.NoError(d, err)
	require.NoError(d, d.store.Append(d.Context(), []backend.Append{{Partition: partition, Batch: batch, Guard: guard}})[0].Err)
}

func (d *deployment) open() (producers []int64) {
	open, _ := d.store.OpenTransactions(d.Context())
	for _, p := range open {
		producers = append(producers, p.ProducerID)
	}
	return producers
}

func TestDelayedMarkerCannotEndTheNextTransaction(t *testing.T) {
	for name, failover := range map[string]bool{"of this controller": false, "of a former controller": true} {
		t.Run(name, func(t *testing.T) {
			d := newDeployment(t)
			marker := host.Marker{Producer: transaction.Producer{ID: 7}}
			s, l := d.controller()
			d.produce(marker.Producer, 0)
			l.markers = backend.ErrOutcomeUnknown
			failed, _ := s.WriteMarkers(t.Context(), marker, d.partitions)
			require.Equal(t, d.partitions, failed)
			if l.markers = nil; failover {
				s, _ = d.controller()
			}
			_, err := s.WriteMarkers(t.Context(), marker, d.partitions)
			require.NoError(t, err)

			d.produce(marker.Producer, 1)
			require.ErrorIs(t, d.store.WriteMarkers(t.Context(), l.delayed)[0], backend.ErrCoordinatorFenced)
			require.Equal(t, []int64{7}, d.open())
		})
	}
}

func TestReplacedControllerEndsNoTransaction(t *testing.T) {
	d := newDeployment(t)
	marker := host.Marker{Producer: transaction.Producer{ID: 7}}
	former, l := d.controller()
	_, err := former.WriteMarkers(t.Context(), marker, d.partitions)
	require.NoError(t, err)
	l.entries = backend.ErrUnavailable
	successor, _ := d.controller()
	_, err = successor.WriteMarkers(t.Context(), marker, d.partitions)
	require.NoError(t, err)
	d.produce(marker.Producer, 0)

	_, err = former.WriteMarkers(t.Context(), marker, d.partitions)
	require.ErrorIs(t, err, backend.ErrUnavailable)
	orphan, err := former.StillOpen(t.Context(), host.OpenTransaction{Partition: d.partitions[0], Producer: marker.Producer})
	require.ErrorIs(t, err, backend.ErrUnavailable)
	require.False(t, orphan)
	require.Equal(t, []int64{7}, d.open())
}

func TestOperatorsEpochLeavesNoTransactionOpen(t *testing.T) {
	for _, epoch := range []int32{1000, math.MaxInt32} {
		d := newDeployment(t)
		s, _ := d.controller()
		require.NoError(t, d.store.WriteMarkers(t.Context(), []backend.Marker{{Partition: backend.Partition(d.partitions[0]), ProducerID: 7, CoordinatorEpoch: epoch}})[0])
		d.produce(transaction.Producer{ID: 7}, 0)
		_, err := s.WriteMarkers(t.Context(), host.Marker{Producer: transaction.Producer{ID: 7}}, d.partitions)
		require.NoError(t, err)
		require.Empty(t, d.open())
	}
}

func TestLaggingLeaderDoesNotLoseAMarker(t *testing.T) {
	d := newDeployment(t)
	s, l := d.controller()
	l.markers = backend.ErrUnknownTopic
	failed, _ := s.WriteMarkers(t.Context(), host.Marker{}, d.partitions)
	require.Equal(t, d.partitions, failed)

	require.NoError(t, d.store.DeleteTopic(t.Context(), d.partitions[0].Topic))
	failed, _ = s.WriteMarkers(t.Context(), host.Marker{}, d.partitions)
	require.Empty(t, failed)
}

func TestMemberForwardsWhatProduceNeeds(t *testing.T) {
	d := newDeployment(t)
	ctx := t.Context()
	first, controller := d.gateway(1, &link{Store: d.store})
	second, member := d.gateway(2, &link{Store: d.store, list: backend.ErrNotLeader})
	require.NoError(t, first.Promote(ctx))
	initialize := transaction.InitRequest{ID: "a", Timeout: 10 * time.Minute, Current: transaction.NoProducer()}
	_, code := member.Init(ctx, initialize)
	require.Equal(t, transaction.NotCoordinator, code)
	_, code = member.List(ctx)
	require.Equal(t, transaction.NotCoordinator, code)
	producer, code := controller.Init(ctx, initialize)
	require.Zero(t, code)

	add := transaction.AddRequest{ID: "a", Producer: producer, Partitions: d.partitions}
	require.Equal(t, []transaction.Code{transaction.TransactionAbortable}, member.Verify(ctx, "a", producer, d.partitions))
	require.Zero(t, member.Add(ctx, add))
	require.Equal(t, []transaction.Code{transaction.None}, member.Verify(ctx, "a", producer, d.partitions))
	d.produce(producer, 0)
	described, code := member.Describe(ctx, "a")
	require.Zero(t, code)
	original, _ := controller.Describe(ctx, "a")
	require.Equal(t, d.partitions, described.Partitions)
	require.WithinRange(t, described.Started, original.Started.Add(-time.Minute), original.Started)

	d.RemoveController()
	require.Equal(t, transaction.CoordinatorNotAvailable, member.Add(ctx, add))
	require.Equal(t, []transaction.Code{transaction.CoordinatorNotAvailable}, member.Verify(ctx, "a", producer, d.partitions))

	// The successor ends the orphan, although its first search fails, and keeps the live transaction.
	d.produce(transaction.Producer{ID: producer.ID + 1}, 0)
	require.NoError(t, second.Promote(ctx))
	require.Eventually(t, func() bool { return slices.Equal([]int64{producer.ID}, d.open()) }, time.Minute, 20*time.Millisecond)
	_, code = member.End(ctx, transaction.EndRequest{ID: "a", Producer: producer, Commit: true})
	require.Zero(t, code)
	require.Empty(t, d.open())
}
