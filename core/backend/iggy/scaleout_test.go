package iggy

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/control/protocol"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/metastore"
	"github.com/iggykafka/gateway/core/record"
	"github.com/iggykafka/gateway/internal/common/format"
	"github.com/iggykafka/gateway/internal/common/peer"
	"github.com/iggykafka/gateway/internal/test/txntest"
)

func TestLoneGatewayIsReadyAfterAnnounce(t *testing.T) {
	f := fakeFleet(t)
	require.Nil(t, New(f.cfg, nil, Options{}).Roles())
	first := f.add(1)
	partitions := f.createOn(first, "t", 2)
	require.NoError(t, first.appendTo(partitions[0], by(1, 0, "a"), soon).Err)
	first.close()

	n := f.prepare(1)
	require.Equal(t, backend.NoGateway, n.Membership().Controller)
	var promotions []string
	for _, name := range []string{"first", "second"} {
		n.OnPromotion(func(ctx context.Context) error {
			assert.Equal(t, backend.NoGateway, n.Membership().Controller)
			promotions = append(promotions, name)
			return errors.Join(n.Sync(ctx), n.store.ChangeEntries(ctx, format.KindTransaction, nil))
		})
	}
	f.start(n)
	require.Equal(t, []string{"first", "second"}, promotions)
	require.Equal(t, n.id, n.Membership().Controller)
	require.Equal(t, partitions, n.leads(partitions))
	require.Equal(t, []string{"a"}, n.readValues(partitions[0]))
	require.NoError(t, n.store.Healthy(t.Context()))
}

func TestOnlyTheLeaderServesAPartition(t *testing.T) {
	eachFleet(t, func(t *testing.T, f *fleet) {
		a, b := f.add(1), f.add(2)
		partitions := f.createOn(a, "t", 4)
		require.Len(t, a.leads(partitions), 2, "the creation returns with leaders")
		require.NoError(t, b.Sync(t.Context()))
		for leader, other := range map[*node]*node{a: b, b: a} {
			require.Len(t, leader.leads(partitions), 2)
			for _, p := range leader.leads(partitions) {
				leader.insistOn(p, by(1, 0, "a", "b"))
				require.Equal(t, []string{"a", "b"}, leader.readValues(p))
				require.ErrorIs(t, other.appendTo(p, by(1, 2, "c"), soon).Err, backend.ErrNotLeader)
				_, _, err := other.read(p, 0, 1<<20)
				require.ErrorIs(t, err, backend.ErrNotLeader)
			}
		}
	})
}

func TestOnlyTheControllerChangesMetadata(t *testing.T) {
	f := fakeFleet(t)
	a, b, ctx := f.add(1), f.add(2), t.Context()
	p := f.createOn(a, "t", 1)[0]
	for name, call := range map[string]func(*Store) error{
		"producer id":  func(s *Store) error { _, err := s.NewProducerID(ctx); return err },
		"grow":         func(s *Store) error { return s.GrowTopic(ctx, p.Topic, 2) },
		"offsets":      func(s *Store) error { _, err := s.FetchOffsets(ctx, "g", nil); return err },
		"group":        func(s *Store) error { return s.SaveGroup(ctx, "g", nil) },
		"transactions": func(s *Store) error { _, err := s.Entries(ctx, format.KindTransaction); return err },
	} {
		require.ErrorIs(t, call(b.store), backend.ErrNotController, name)
		require.NoError(t, call(a.store), name)
	}
}

func TestMemberIsActive(t *testing.T) {
	f, registry := fakeFleet(t), prometheus.NewRegistry()
	f.add(1)
	b := f.add(2, func(opts *Options) { opts.Metrics = registry })
	require.False(t, b.store.Following())
	families, err := registry.Gather()
	require.NoError(t, err)
	values := map[string]float64{}
	for _, family := range families {
		for _, metric := range family.GetMetric() {
			if family.GetName() == "kafka_gateway_role" {
				values[metric.GetLabel()[0].GetValue()] = metric.GetGauge().GetValue()
			}
		}
	}
	require.Equal(t, map[string]float64{"active": 1, "standby": 0}, values)
}

func TestEntriesChangeThroughEveryGateway(t *testing.T) {
	f := fakeFleet(t)
	nodes := []*node{f.add(1), f.add(2)}
	var calls [2]atomic.Int32
	for i, n := range nodes {
		n.OnEntries("test", func() { calls[i].Add(1) })
	}
	for _, writer := range nodes {
		value := []byte{byte(writer.id)}
		calls[0].Store(0)
		calls[1].Store(0)
		require.NoError(t, writer.store.ChangeEntries(t.Context(), "test", map[string][]byte{"name": value}))
		for i, n := range nodes {
			if n != writer {
				require.NoError(t, n.Sync(t.Context()))
			}
			entries, err := n.store.Entries(t.Context(), "test")
			require.NoError(t, err)
			require.Equal(t, map[string][]byte{"name": value}, entries)
			require.Positive(t, calls[i].Load())
		}
	}
}

// Producers keep writing while gateways join, and while the controller hands everything over.
func TestPartitionsMoveUnderLoad(t *testing.T) { eachFleet(t, moveUnderLoad) }

func TestPartitionsMoveOnACluster(t *testing.T) {
	t.Parallel()
	iggytest.EachCluster(t, func(t *testing.T, c iggytest.Cluster) { moveUnderLoad(t, newFleet(t, seeds{address: c.Address()})) })
	t.Run("0.10", func(t *testing.T) {
		moveUnderLoad(t, newFleet(t, seeds{address: iggytest.FakeClusterAt(t, iggytest.V010).Address()}))
	})
}

func moveUnderLoad(t *testing.T, f *fleet) {
	a, b, c := f.add(1), f.prepare(2), f.prepare(3)
	partitions := f.createOn(a, "t", 6)
	stores, written := []*Store{a.store, b.store, c.store}, make([][]string, len(partitions))
	ctx, stop := context.WithCancel(t.Context())
	acknowledged := make([]atomic.Int32, len(partitions))
	var producers sync.WaitGroup
	defer producers.Wait()
	defer stop()
	for i, p := range partitions {
		producers.Go(func() {
			for sequence := int32(0); pause(ctx, 5*time.Millisecond); sequence++ {
				value := strconv.Itoa(int(sequence))
				if !assert.NoError(t, produce(t, stores, p, by(1, sequence, value)).Err) {
					return
				}
				written[i] = append(written[i], value)
				acknowledged[i].Add(1)
			}
		})
	}
	flowing := func() {
		for i := range acknowledged {
			before := acknowledged[i].Load()
			f.eventually(func() bool { return acknowledged[i].Load() > before }, "a partition takes no records")
		}
	}
	flowing()
	f.start(b)
	f.start(c)
	f.balanced(partitions)
	flowing()
	a.close()
	f.eventually(func() bool {
		controller := b.Membership().Controller
		return controller > a.id && controller == c.Membership().Controller
	}, "there is no new controller")
	f.balanced(partitions)
	flowing()
	stop()
	producers.Wait()
	for i, p := range partitions {
		require.Equal(t, written[i], f.leaderOf(p).readValues(p))
	}
}

func TestMoveKeepsProducersTransactionsAndEpochs(t *testing.T) {
	eachFleet(t, func(t *testing.T, f *fleet) {
		a, b := f.add(1), f.add(2)
		partitions := f.createOn(a, "t", 2)
		f.balanced(partitions)
		p, ctx := b.leads(partitions)[0], t.Context()
		id, err := a.store.NewProducerID(ctx) // the next leader has issued it
		require.NoError(t, err)
		b.insistOn(p, by(id, 0, "idempotent"))
		require.NoError(t, txntest.Append(t, b.store, p, by(2, 0, "aborted")).Err)
		require.NoError(t, txntest.End(t, b.store, backend.Marker{Partition: p, ProducerID: 2}))
		require.NoError(t, txntest.Append(t, b.store, p, by(3, 0, "open")).Err)
		guard, err := b.store.GuardAppend(ctx, backend.TransactionalWrite{Partition: p, ProducerID: 4})
		require.NoError(t, err)
		grown, stopWatching := b.store.Watch([]backend.Partition{p})
		defer stopWatching()
		var released []backend.Partition
		b.OnRelease(func(ctx context.Context, moving []backend.Partition) {
			assert.NotEqual(t, b.id, b.Leader(p).ID)
			assert.NoError(t, b.store.ChangeEntries(ctx, "test", map[string][]byte{"state": {1}}))
			released = moving
		})
		before := b.Leader(p).Epoch

		require.NoError(t, b.Leave(f.limited()))
		woken(t, grown)
		require.Equal(t, []backend.Partition{p}, released)
		_, _, err = b.read(p, 0, 1<<20)
		require.ErrorIs(t, err, backend.ErrNotLeader)
		require.Zero(t, b.store.cache.Bytes())

		open, err := a.store.OpenTransactions(ctx)
		require.NoError(t, err)
		require.Len(t, open, 1)
		require.True(t, a.appendTo(p, by(id, 0, "idempotent"), soon).Duplicate)
		stale := backend.Append{Partition: p, Batch: by(4, 0, "stale guard").Transactional().Batch(t), Guard: guard}
		require.ErrorIs(t, a.store.Append(ctx, []backend.Append{stale})[0].Err, backend.ErrInvalidTxnState)
		require.NoError(t, txntest.End(t, a.store, backend.Marker{Partition: p, ProducerID: 3, Commit: true}))
		require.Equal(t, []string{"idempotent", "open"}, txntest.Consume(t, a.store, p, 1<<20))

		after := a.Leader(p).Epoch
		require.Greater(t, after, before)
		end, err := a.store.EpochEnd(ctx, p, before)
		require.NoError(t, err)
		require.Equal(t, backend.EpochEnd{Epoch: before, Offset: 4}, end)
		for offset, want := range map[int64]int32{0: before, 4: after} {
			epoch, err := a.store.EpochAt(ctx, p, offset)
			require.NoError(t, err)
			require.Equal(t, want, epoch)
			batches, _, err := a.read(p, offset, 1)
			require.NoError(t, err)
			batch, _, err := record.Parse(batches)
			require.NoError(t, err)
			require.Equal(t, want, batch.LeaderEpoch)
		}
	})
}

func TestReleaseDoesNotWaitForASlowSend(t *testing.T) {
	t.Parallel()
	for name, before := range map[string]bool{"late request": true, "late response": false} {
		t.Run(name, func(t *testing.T) {
			f, hold := fakeFleet(t), newSendHold(before)
			a, b := f.add(1), f.add(2, hold.install)
			defer hold.resume()
			partitions := f.createOn(a, "t", 2)
			f.balanced(partitions)
			p := b.leads(partitions)[0]
			b.insistOn(p, by(1, 0, "a", "b"))
			hold.arm(true)
			inFlight, queued := make(chan error, 1), make(chan error, 1)
			go func() { inFlight <- b.appendTo(p, by(1, 2, "slow"), soon).Err }()
			woken(t, hold.held)
			go func() { queued <- b.appendTo(p, by(1, 3, "queued"), soon).Err }()

			require.NoError(t, b.Leave(f.limited()))
			require.ErrorIs(t, <-queued, backend.ErrNotLeader)
			f.leaderOf(p)
			hold.resume()
			err := <-inFlight
			require.ErrorIs(t, err, backend.ErrOutcomeUnknown)
			require.NotErrorIs(t, err, backend.ErrUnavailable, "that would say that nothing was stored")

			require.Equal(t, !before, a.appendTo(p, by(1, 2, "slow"), soon).Duplicate)
			a.insistOn(p, by(1, 3, "queued"))
			require.Equal(t, []string{"a", "b", "slow", "queued"}, a.readValues(p))
		})
	}
}

func TestMemberServesWhileItReplacesTheController(t *testing.T) {
	t.Parallel()
	iggytest.EachOf(t, []iggytest.Version{iggytest.V08, iggytest.V09}, func(t *testing.T, start iggytest.Start) {
		t.Parallel()
		f := newFleet(t, start(t, iggytest.NoFsync()), shortLease)
		var connections atomic.Uint64
		a, b := f.add(1), f.add(2, extraConnections(&connections))
		partitions := f.createOn(a, "t", 2)
		f.balanced(partitions)
		own, other := b.leads(partitions)[0], a.leads(partitions)[0]
		a.insistOn(other, by(1, 0, "a"))
		want := []string{"a", "b"}
		b.insistOn(own, by(1, 0, want...))
		leader := b.Leader(own)

		a.kill()
		connections.Add(1)
		for ; b.Membership().Controller != b.id; time.Sleep(50 * time.Millisecond) {
			value := strconv.Itoa(len(want))
			require.NoError(t, b.appendTo(own, by(1, int32(len(want)), value), soon).Err)
			want = append(want, value)
			require.NoError(t, b.store.Healthy(t.Context()))
			_, err := b.store.Topic(t.Context(), "t")
			require.NoError(t, err)
		}
		require.Equal(t, leader, b.Leader(own))
		require.Equal(t, want, b.readValues(own))
		require.Equal(t, []string{"a"}, f.leaderOf(other).readValues(other))
	})
}

func TestMemberWithoutAControllerLosesItsLease(t *testing.T) {
	f := fakeFleet(t, shortLease)
	a, b := f.add(1), f.add(2)
	partitions := f.createOn(a, "t", 2)
	f.balanced(partitions)
	p := b.leads(partitions)[0]
	b.insistOn(p, by(1, 0, "a"))
	b.peers.Close()
	_, err := b.store.Topic(t.Context(), "unknown")
	require.ErrorIs(t, err, backend.ErrUnavailable, "only the controller knows that a topic is missing")
	f.eventually(func() bool { return a.Leader(p).ID == a.id }, "the partition has not moved")
	require.ErrorIs(t, b.appendTo(p, by(1, 1, "b"), soon).Err, backend.ErrUnavailable)
	woken(t, b.lost)
	require.True(t, b.store.LeaseLost())
	require.Error(t, b.store.Healthy(t.Context()))
	require.True(t, a.appendTo(p, by(1, 0, "a"), soon).Duplicate)
	require.Equal(t, []string{"a"}, a.readValues(p))
}

func TestRefusedGatewayDoesNotTryAgain(t *testing.T) {
	f := fakeFleet(t)
	f.add(1)
	otherSecret, err := peer.New([]byte(strings.Repeat("x", peer.MinSecret)), zap.NewNop())
	require.NoError(t, err)
	defer otherSecret.Close()
	require.NoError(t, otherSecret.Listen("127.0.0.1:0", nil))
	for want, n := range map[error]*node{
		protocol.ErrDuplicate: f.prepare(1),
		peer.ErrSecret:        f.prepare(2, func(opts *Options) { opts.ScaleOut.Peers = otherSecret }),
	} {
		require.ErrorIs(t, n.store.Start(f.limited()), want)
		require.False(t, n.store.LeaseLost())
	}
}

func TestWithdrawEndsAnnounce(t *testing.T) {
	f := fakeFleet(t)
	n := f.prepare(1)
	n.OnPromotion(func(ctx context.Context) error {
		n.store.Withdraw()
		<-ctx.Done()
		return ctx.Err()
	})
	require.NoError(t, n.store.Start(f.limited()))
	require.ErrorIs(t, n.Announce(f.limited(), nil), ErrWithdrawn)
}

func TestFailedPromotionAtTheStartIsFinal(t *testing.T) {
	f, failure := fakeFleet(t), errors.New("no coordinator")
	n := f.prepare(1)
	n.OnPromotion(func(context.Context) error { return failure })
	require.NoError(t, n.store.Start(f.limited()))
	require.ErrorIs(t, n.Announce(f.limited(), nil), failure)
	require.Error(t, n.store.Healthy(t.Context()))
	require.NoError(t, n.store.Close())
	require.False(t, n.store.LeaseLost())
}

func TestFailedPromotionGivesTheLeasesUp(t *testing.T) {
	f := fakeFleet(t)
	a, b := f.add(1), f.prepare(2)
	b.OnPromotion(func(context.Context) error { return errors.New("no coordinator") })
	f.start(b)
	a.close()
	woken(t, b.lost)
	require.True(t, b.store.LeaseLost())
	require.NotEqual(t, b.id, b.Membership().Controller)
	b.close()
	f.controllerIs(f.add(3))
}

func TestScaleOutIsTurnedOnAndOff(t *testing.T) {
	eachFleet(t, func(t *testing.T, f *fleet) {
		single := newBox(t, f.server, func(cfg *Config) { *cfg = f.cfg }, withStandby)
		p := single.create("t", "retention.ms", "86400000")
		single.reopen()
		single.insistOn(p, by(1, 0, "before"))
		epochs := []int32{single.store.LeaderEpoch(p.Topic)}

		withdrawn, n := f.prepare(2), f.prepare(1)
		results := make(chan error, 2)
		for _, standby := range []*Store{withdrawn.store, n.store} {
			go func() { results <- standby.Start(context.Background()) }()
			f.eventually(standby.Following, "it does not stand by")
			require.ErrorContains(t, standby.Healthy(t.Context()), "standby")
		}
		withdrawn.store.Withdraw()
		require.ErrorIs(t, <-results, ErrWithdrawn)
		single.close()
		require.NoError(t, <-results)
		f.announce(n)
		topic, err := n.store.Topic(t.Context(), "t")
		require.NoError(t, err)
		require.Equal(t, map[string]string{"retention.ms": "86400000"}, topic.Overrides)
		require.True(t, n.appendTo(p, by(1, 0, "before"), soon).Duplicate)
		n.insistOn(p, by(1, 1, "during"))
		epochs = append(epochs, n.Leader(p).Epoch)

		n.close()
		single.open()
		single.insistOn(p, by(1, 2, "after"))
		require.Equal(t, []string{"before", "during", "after"}, single.readValues(p))
		require.Empty(t, maps.Collect(single.store.meta.Scan(metastore.KeyDescription)))
		epochs = append(epochs, single.store.LeaderEpoch(p.Topic))
		require.Len(t, slices.Compact(epochs), 3)
		require.IsIncreasing(t, epochs)
	})
}

func TestSingleGatewayWaitsOutTheMembers(t *testing.T) {
	f := fakeFleet(t, shortLease)
	var stall atomic.Bool
	a, b := f.add(1), f.add(2, withoutJournal(&stall))
	partitions := f.createOn(a, "t", 2)
	f.balanced(partitions)
	p := b.leads(partitions)[0]
	b.insistOn(p, by(1, 0, "a"))
	stall.Store(true)
	a.close()

	single := newBox(t, f.server, func(cfg *Config) { *cfg = f.cfg })
	require.ErrorIs(t, b.appendTo(p, by(1, 1, "b"), soon).Err, backend.ErrUnavailable)
	require.Equal(t, []string{"a"}, single.readValues(p))
}
