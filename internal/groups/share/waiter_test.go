package share

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/internal/groups/share/window"
)

// watchedStore counts the attempts of fetches and the open watches. It can refuse callbacks.
type watchedStore struct {
	backend.Backend
	hasCallbacks      bool
	attempts, watches atomic.Int64
}

func (s *watchedStore) Stable(ctx context.Context, p backend.Partition) (backend.Stable, error) {
	s.attempts.Add(1)
	return s.Backend.Stable(ctx, p)
}

func (s *watchedStore) Watch(ps []backend.Partition) (<-chan struct{}, func()) {
	s.watches.Add(1)
	grown, stop := s.Backend.Watch(ps)
	return grown, func() {
		s.watches.Add(-1)
		stop()
	}
}

func (s *watchedStore) OnChange(p backend.Partition, grown <-chan struct{}, changed func()) bool {
	callbacks, _ := backend.As[backend.WatchCallbacks](s.Backend)
	return s.hasCallbacks && callbacks.OnChange(p, grown, changed)
}

// waitingGroup has members that each wait for one record. Its clock stands still, so no timer makes up for
// a lost wake-up.
type waitingGroup struct {
	*fixture
	watched          *watchedStore
	members          sync.WaitGroup
	delivered, ended atomic.Int64
}

func withWaitingGroup(t *testing.T, hasCallbacks bool, test func(*testing.T, *waitingGroup)) {
	synctest.Test(t, func(t *testing.T) {
		g := &waitingGroup{fixture: newFixture(t, nil)}
		g.watched = &watchedStore{Backend: g.store.Backend, hasCallbacks: hasCallbacks}
		g.deps.Store = g.watched
		g.restart()
		t.Cleanup(func() {
			g.members.Wait()
			require.Zero(t, g.watched.watches.Load())
		})
		test(t, g)
	})
}

// join starts a fetch, and returns when that sleeps or has ended.
func (g *waitingGroup) join(id string, minBytes int64, partitions ...backend.Partition) (disconnect func()) {
	ctx, disconnect := context.WithCancel(g.t.Context())
	g.members.Go(func() {
		defer g.ended.Add(1)
		fetched, err := g.Fetch(ctx, handler.Call{}, FetchRequest{
			Member: Member{member.Group, id}, Partitions: partitions,
			MinBytes: minBytes, MaxBytes: 1 << 20, MaxRecords: 1, Exact: true, MaxWait: time.Hour,
		})
		if err != nil {
			assert.ErrorIs(g.t, err, context.Canceled)
		}
		for _, f := range fetched {
			g.delivered.Add(int64(len(f.Acquired)))
		}
	})
	synctest.Wait()
	return disconnect
}

func TestRecordAndAcknowledgementEachWakeOneMember(t *testing.T) {
	withWaitingGroup(t, true, func(t *testing.T, g *waitingGroup) {
		g.join(member.ID, 1, g.jobs)
		for i := range 100 {
			g.join(fmt.Sprint(i), 1, g.jobs)
		}
		require.EqualValues(t, 1, g.watched.watches.Load())
		g.watched.attempts.Store(0)
		g.produce("a")
		synctest.Wait()
		require.NoError(t, g.ack(0, 0, window.Accept), "the member that has waited longest has it")
		synctest.Wait()
		require.EqualValues(t, 2, g.watched.attempts.Load())
	})
}

func TestNoRecordWaitsWhileAMemberCouldTakeIt(t *testing.T) {
	for seed := range uint64(10) {
		withWaitingGroup(t, seed%3 != 0, func(t *testing.T, g *waitingGroup) {
			random := rand.New(rand.NewPCG(seed, 0))
			partitions := []backend.Partition{g.jobs, g.createTopic("other", nil)}
			const tooMany = 1 << 20 // bytes
			disconnects := []func(){g.join("first", tooMany, partitions...)}
			var takers, records int64
			for step := range 150 {
				switch id := fmt.Sprint(step); random.IntN(6) {
				case 0:
					disconnects = append(disconnects, g.join(id, tooMany, partitions...))
				case 1:
					for range 1 + random.IntN(2) {
						go disconnects[random.IntN(len(disconnects))]() // races with the wake-up
						values := make([]string, 1+random.IntN(3))
						g.jobs = partitions[random.IntN(2)]
						g.produce(values...)
						records += int64(len(values))
					}
				default:
					g.join(id, 1, partitions...)
					takers++
				}
				synctest.Wait()
				require.Equal(t, min(takers, records), g.delivered.Load(), "seed %d, step %d", seed, step)
			}
		})
	}
}

func TestWithheldRecordWakesAnotherMember(t *testing.T) {
	withWaitingGroup(t, true, func(t *testing.T, g *waitingGroup) {
		g.produce("a")
		_, delivery := BeginDelivery(t.Context())
		delivery.Acquired(member, []Fetched{g.fetch(0)})
		g.join(member.ID, 1, g.jobs)
		g.join("other", 1, g.jobs)
		g.Finish(delivery, nil)
		synctest.Wait()
		require.EqualValues(t, 1, g.delivered.Load())
	})
}

func TestLostPartitionEndsAllFetches(t *testing.T) {
	for _, lose := range []func(*waitingGroup){
		func(g *waitingGroup) { g.partitions.get(key{member.Group, g.jobs}).close() },
		func(g *waitingGroup) { require.NoError(g.t, g.store.DeleteTopic(g.t.Context(), g.jobs.Topic)) },
	} {
		withWaitingGroup(t, true, func(t *testing.T, g *waitingGroup) {
			for i := range 5 {
				g.join(fmt.Sprint(i), 1, g.jobs)
			}
			lose(g)
			synctest.Wait()
			require.EqualValues(t, 5, g.ended.Load())
		})
	}
}

func TestChangeDuringAnAttemptIsNotMissed(t *testing.T) {
	var q waitQueue
	wake, seen := make(chan struct{}, 1), q.latestChange()
	q.notify()
	q.markDrained(seen)
	q.add(wake, seen)
	require.Len(t, wake, 1)
}
