package durability

import (
	"context"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"

	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/segment"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/volume"
)

func TestOnlySmallAppendsGoThroughTheSharedLog(t *testing.T) {
	withStore(t, func(t *testing.T, s *store) {
		p := s.addLog(s.synced)
		acknowledge := func(data string) string {
			w := p.append(data)
			require.Equal(t, p.status().Next-1, p.status().HighWatermark)
			synced := s.syncs(func() { require.NoError(t, s.await(w)) })
			require.Equal(t, p.status().Next, p.status().HighWatermark)
			return synced
		}
		require.Equal(t, "topics wal", acknowledge(small))
		require.Equal(t, "0-0", acknowledge(large+"!"))
		require.Equal(t, "wal", s.syncs(func() {
			require.Equal(t, []error{nil, nil}, Await(t.Context(), []Waiter{p.append(small), p.append(small)}))
		}))
		s.Dir.Space.SetFull(true)
		require.Equal(t, "0-0", acknowledge(small))
	})
}

func TestOnlyAppendsWithASizeWaitForRoom(t *testing.T) {
	withStore(t, func(t *testing.T, s *store) {
		huge := func(int) int64 { return s.Limits.MaxBytes }
		permit, _, err := s.log.Admit(t.Context(), 1, huge)
		require.NoError(t, err)
		permit.Written()
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		var written, failed []int
		appends := Appends{
			Count: 2,
			Write: func(i int) Waiter { written = append(written, i); return nil },
			Fail:  func(i int, _ error) { failed = append(failed, i) },
		}
		appends.Run(ctx, s.synced)
		appends.Size = huge
		appends.Run(ctx, s.synced)
		require.Equal(t, []int{0, 1}, written)
		require.Equal(t, []int{0, 1}, failed)

		permit.Release(0)
		appends.Run(t.Context(), s.synced)
		require.Equal(t, []int{0, 1, 0, 1}, written, "each part gives its room to the next")
	})
}

func TestAppendsDuringASyncShareTheNext(t *testing.T) {
	withStore(t, func(t *testing.T, s *store) {
		p := s.addLog(s.synced)
		begun, release := s.holdSyncs(".log")
		done := make(chan error, 3)
		for range cap(done) {
			w := p.append(large)
			go func() { done <- s.await(w) }()
			synctest.Wait()
		}
		require.Empty(t, done)
		require.Len(t, s.synced.slots, 1)
		release()
		for range cap(done) {
			require.NoError(t, <-done)
		}
		require.EqualValues(t, 2, begun.Load())
	})
}

func TestCanceledRequestStopsWaiting(t *testing.T) {
	withStore(t, func(t *testing.T, s *store) {
		p := s.addLog(s.synced)
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		_, release := s.holdSyncs("")
		defer release()
		require.Equal(t, []error{context.Canceled}, Await(ctx, []Waiter{p.append(small)}))
		require.Empty(t, s.synced.slots)
		require.Equal(t, []error{context.Canceled}, Await(ctx, []Waiter{p.append(large)}))
	})
}

func TestOutcomeIsUnknownAfterAFailedSync(t *testing.T) {
	withStore(t, func(t *testing.T, s *store) {
		p := s.addLog(s.synced)
		w := p.append(large)
		s.disk.Fail(errorfs.OpFileSyncData, ".log", syscall.EIO)
		require.ErrorIs(t, s.await(w), backend.ErrOutcomeUnknown)
		require.ErrorIs(t, p.Err(), volume.ErrFsync)
		require.Zero(t, p.status().HighWatermark)
		s.requireLogged("cannot sync a partition")

		p = s.addLog(s.synced)
		idle := s.addLog(s.synced)
		w = p.append(large)
		s.closeSegments()
		s.disk.Fail(errorfs.OpCreate, ".log", syscall.EMFILE)
		require.ErrorIs(t, s.await(w), backend.ErrOutcomeUnknown)
		require.NoError(t, p.Err(), "the file merely could not be opened")

		require.Equal(t, "1-0", s.syncs(func() { require.NoError(t, s.synced.SyncAtShutdown([]Log{s.logs[0], p, idle})) }))
	})
}

func TestAppendSyncsItsSegmentIfTheSharedLogFails(t *testing.T) {
	withStore(t, func(t *testing.T, s *store) {
		p := s.addLog(s.synced)
		s.disk.Fail(errorfs.OpFileSyncData, ".wal", syscall.EIO)
		p.acknowledge(small)
		require.EqualValues(t, 1, p.status().HighWatermark)
		require.ErrorIs(t, s.Dir.Health.SyncErr(), syscall.EIO)
	})
}

func TestFailedSyncOfADirectoryIsRecordedOnce(t *testing.T) {
	withStore(t, func(t *testing.T, s *store) {
		var recorded atomic.Int32
		s.disk.Inject(func(op errorfs.Op) error {
			if strings.HasSuffix(op.Path, "SYNC_FAILED") && op.Kind != errorfs.OpFileClose {
				recorded.Add(1)
			}
			if op.Kind == errorfs.OpFileSync && strings.HasSuffix(op.Path, uuid.Nil.String()) {
				return syscall.EIO
			}
			return nil
		})
		for range 3 { // the later partitions inherit the failure
			p := s.addLog(s.synced)
			require.NoError(t, p.CreatedFile(s.Dir.TopicPath(uuid.Nil)))
			synctest.Wait()
			require.ErrorIs(t, p.Err(), syscall.EIO)
			s.requireLogged("cannot sync a partition")
		}
		require.ErrorIs(t, s.Dir.Health.SyncErr(), syscall.EIO)
		require.EqualValues(t, 1, recorded.Load())
	})
}

func TestRollMakesTheOldSegmentDurable(t *testing.T) {
	withStore(t, func(t *testing.T, s *store) {
		p := s.addLog(s.synced)
		w := p.append(large)
		require.Equal(t, "0-0", s.syncs(func() { require.NoError(t, p.BeforeRoll()) }))
		old := p.roll()
		require.EqualValues(t, 1, p.status().SyncedBelow)
		require.Empty(t, s.syncs(func() { require.NoError(t, s.await(w)) }))
		require.Equal(t, "0-0 0 topics", s.syncs(func() { require.NoError(t, p.Recovered([]segment.Segment{old})) }))
		require.Equal(t, "topics", s.syncs(func() { require.NoError(t, s.synced.CreatedDir("/topics")) }))

		p.Fail(syscall.EIO)
		require.ErrorIs(t, s.await(w), backend.ErrOutcomeUnknown)
	})
}

func TestSyncThatGetsItsSlotAfterARollShowsNothing(t *testing.T) {
	withStore(t, func(t *testing.T, s *store) {
		p := s.addLog(s.synced)
		for range volume.ConcurrentSyncs {
			s.synced.slots.Take()
		}
		p.append(large).start()
		p.Show(p.status().Last.File, 0, p.status().Last.Extent) // as by the shared log
		p.roll()
		p.append(large)
		require.Empty(t, s.syncs(s.synced.slots.Release))
		require.EqualValues(t, 1, p.status().HighWatermark)
	})
}

func TestBatchOfADeletedTopicIsNotAcknowledgedUnsynced(t *testing.T) {
	withStore(t, func(t *testing.T, s *store) {
		p := s.addLog(s.synced)
		w := p.append(large)
		p.Fail(backend.ErrUnknownTopic)
		require.ErrorIs(t, s.await(w), backend.ErrOutcomeUnknown)
	})
}
