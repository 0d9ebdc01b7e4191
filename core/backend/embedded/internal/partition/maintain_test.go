package partition

import (
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/kv"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/producers"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/schema"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/segment"
	"github.com/iggykafka/gateway/core/record/recordtest"
)

func (s *store) drop(n int) error { return s.p.DropOldest(func(segment.Snapshot) int { return n }) }

func dropNone(int, segment.Snapshot) int { return 0 }

// fillSegment appends a segment with two batches and an index entry.
func (s *store) fillSegment() segment.Segment {
	s.append(recordtest.Values(strings.Repeat("x", 64<<10)), plain)
	status, _ := s.p.Status()
	s.roll()
	return status.Last
}

func TestCheckpointSavesWhatHasChanged(t *testing.T) {
	withStore(t, func(t *testing.T, s *store) {
		s.fillSegment()
		require.True(t, s.p.Dirty())
		require.False(t, s.syncsMetadata(s.save))
		require.False(t, s.p.Dirty())
		require.Empty(t, s.Checkpoints.TakeDirty())
		require.EqualValues(t, 2, s.checkpoint().Next)
		require.False(t, s.checkpoint().Synced)
		require.Equal(t, []int{1, 1}, []int{s.keys(schema.KeySegment), s.keys(schema.KeyIndex)})
		require.True(t, s.snapshot().Segments[0].InMetadata)

		s.mode.visibleIsDurable = true
		s.p.MarkDirty()
		s.save()
		require.True(t, s.checkpoint().Synced)
	})
}

func TestManyAppendedBytesAskForACheckpoint(t *testing.T) {
	withStore(t, func(t *testing.T, s *store) {
		for range 2 {
			s.Checkpoints.TakeDirty()
			s.Checkpoints.appended(checkpointBytes - 1)
			require.Empty(t, s.Checkpoints.wake)
		}
		s.append(plain)
		require.Len(t, s.Checkpoints.wake, 1)
	})
}

func TestLargeCheckpointIsCommittedInParts(t *testing.T) {
	withStore(t, func(t *testing.T, s *store) {
		const entries = checkpointBatchBytes / 50
		s.append(plain)
		s.restart(func(log *segment.Snapshot) {
			for offset := range int64(entries) {
				log.Segments[0].UnsavedIndex = append(log.Segments[0].UnsavedIndex, schema.IndexEntry{Offset: offset})
			}
		})
		require.NoError(t, s.Checkpoints.Save(s.topic.Logs(), false))
		require.Equal(t, entries, s.keys(schema.KeyIndex))
		require.Empty(t, s.snapshot().Segments[0].UnsavedIndex)
		s.p = s.topic.Logs()[1]
		require.Equal(t, 1, s.keys(schema.KeyState))
	})
}

func TestProducersAreSavedBeforeTheyAreUnloaded(t *testing.T) {
	withStore(t, func(t *testing.T, s *store) {
		s.append(plain.From(1, 0, 0))
		UnloadProducers(s.p)
		require.False(t, s.checkpoint().Synced)
		require.Equal(t, 1, s.keys(schema.KeyProducer))

		// The damage shows that the producer is read again.
		require.NoError(t, s.Meta.Set(s.p.ID().NumberKey(schema.KeyProducer, 1), []byte("?"), kv.Buffered))
		require.ErrorIs(t, errOf(s.p.GuardAppend(backend.TransactionalWrite{ProducerID: 1})), backend.ErrStorage)
		s.p.ExpireProducers(time.Now().UnixMilli())
		require.Equal(t, 1, s.logged.FilterMessageSnippet("cannot delete the state of idle producers").Len())

		s.Meta.Fail(syscall.EIO)
		require.ErrorIs(t, s.p.CheckpointProducers(func(*producers.State) error { return nil }), syscall.EIO)
	})
}

func TestOnlyAnExpiredProducerNeedsACheckpoint(t *testing.T) {
	withStore(t, func(t *testing.T, s *store) {
		s.append(plain.From(1, 0, 0))
		s.save()
		s.p.ExpireProducers(time.Now().UnixMilli())
		require.False(t, s.p.Dirty())
		s.p.ExpireProducers(time.Now().Add(2 * time.Hour).UnixMilli())
		s.save()
		require.Zero(t, s.keys(schema.KeyProducer))
	})
}

func TestMoveStart(t *testing.T) {
	withStore(t, func(t *testing.T, s *store) {
		s.append(plain, plain)
		s.save()
		move := func(before, want int64, wantErr error) func() {
			return func() {
				start, _, err := s.p.MoveStart(before, "")
				require.ErrorIs(t, err, wantErr)
				require.Equal(t, want, start)
			}
		}
		require.False(t, s.wakes(move(3, -1, backend.ErrOffsetOutOfRange)))
		require.True(t, s.syncsMetadata(move(1, 1, nil)))
		require.True(t, s.p.Dirty())
		require.False(t, s.wakes(move(0, 1, nil)))
		require.True(t, s.wakes(move(2, 2, nil)))

		s.append(plain)
		s.Meta.Fail(syscall.EIO)
		require.False(t, s.wakes(move(3, -1, syscall.EIO)))
		require.EqualValues(t, 2, s.snapshot().Start)
	})
}

func TestDroppedSegmentIsMarkedUntilItsFileIsGone(t *testing.T) {
	withStore(t, func(t *testing.T, s *store) {
		first, second := s.fillSegment(), s.fillSegment()
		s.save()
		s.disk.Fail(errorfs.OpRemove, ".log", syscall.EIO)
		drop := func() { require.ErrorIs(t, s.drop(1), syscall.EIO) }
		require.True(t, s.syncsMetadata(drop))
		require.Equal(t, []int{1, 1, 1}, []int{s.keys(schema.KeyDropped), s.keys(schema.KeySegment), s.keys(schema.KeyIndex)})
		require.EqualValues(t, 2, s.checkpoint().Start)
		require.False(t, s.checkpoint().Synced)
		require.Equal(t, 2, s.Files.Len())
		require.True(t, s.wakes(drop))

		errs := DropTogether(s.topic.Logs(), dropNone)
		require.ErrorIs(t, errs[0], syscall.EIO)
		require.NoError(t, errs[1])
		s.disk.Inject(nil)
		require.NoError(t, s.drop(0))
		require.False(t, s.disk.Has(first.Name) || s.disk.Has(second.Name))
		require.Zero(t, s.keys(schema.KeyDropped))
	})
}

func TestDropThatCannotReadTheMetadataFailsIt(t *testing.T) {
	withStore(t, func(t *testing.T, s *store) {
		g := s.fillSegment()
		s.save()
		require.NoError(t, s.Meta.Flush())
		synctest.Wait()
		s.Meta.DropCache()
		s.metaDisk.Fail(errorfs.OpFileReadAt, ".sst", syscall.EIO)
		require.ErrorIs(t, s.drop(1), syscall.EIO)
		require.ErrorIs(t, s.Meta.Failure(), syscall.EIO)
		require.True(t, s.disk.Has(g.Name))
	})
}

func TestPauseHoldsOffWhateverWritesACheckpoint(t *testing.T) {
	withStore(t, func(t *testing.T, s *store) {
		for name, work := range map[string]func() error{
			"Save":                func() error { return s.Checkpoints.Save(s.topic.Logs(), false) },
			"CheckpointProducers": func() error { return s.p.CheckpointProducers(func(*producers.State) error { return nil }) },
			"DropOldest":          func() error { return s.drop(0) },
			"DropTogether":        func() error { return DropTogether(s.topic.Logs(), dropNone)[0] },
		} {
			s.Checkpoints.Pause()
			done := make(chan error, 1)
			go func() { done <- work() }()
			synctest.Wait()
			require.Empty(t, done, name)
			s.Checkpoints.Resume()
			require.NoError(t, <-done, name)
		}
	})
}

func TestReplaceClosesTheOldFiles(t *testing.T) {
	withStore(t, func(t *testing.T, s *store) {
		old := s.fillSegment()
		s.p.Replace([]segment.Segment{old}, segment.New("", schema.SegmentID{Generation: 1}, 0))
		require.EqualValues(t, 1, s.snapshot().Segments[0].Generation)
		require.ErrorIs(t, errOf(s.Files.ForReading(old.File)), segment.ErrDeleted)
	})
}

// An append reads the log start offset with only w held. The race detector fails this test if a replacement
// writes that offset without w, even if the value stays the same.
func TestReplaceDuringAnAppend(t *testing.T) {
	for name, base := range map[string]int64{"compaction keeps the start": 0, "a split advances it": 1} {
		t.Run(name, func(t *testing.T) {
			withStore(t, func(t *testing.T, s *store) {
				old := s.fillSegment()
				rewritten := segment.New("", schema.SegmentID{Base: base, Generation: 1}, 0)

				var work sync.WaitGroup
				s.p.w.Lock()
				work.Go(func() { s.p.Replace([]segment.Segment{old}, rewritten) })
				startDuringAppend := s.p.list.Start()
				s.p.w.Unlock()
				work.Wait()

				require.Zero(t, startDuringAppend)
				require.Equal(t, base, s.snapshot().Start)
			})
		})
	}
}

func (s *store) finish() error {
	return s.Checkpoints.Finish([]*Topic{s.topic}, func() string { return "boot" })
}

func (s *store) requireShutdown(synced, clean bool) {
	s.t.Helper()
	require.Equal(s.t, synced, s.checkpoint().Synced)
	last, err := s.Meta.LastProcess()
	require.NoError(s.t, err)
	require.Equal(s.t, clean, last.Clean)
}

func TestShutdownIsCleanOnlyIfAllIsSyncedAndOnline(t *testing.T) {
	withStore(t, func(t *testing.T, s *store) {
		s.append(plain)
		s.mode.failing, s.mode.err = "shutdown", syscall.EIO
		require.ErrorIs(t, s.finish(), syscall.EIO)
		require.EqualValues(t, 1, s.checkpoint().Next)
		s.requireShutdown(false, false)

		s.mode.failing = ""
		require.Equal(t, "sync queued, shutdown of 1", s.mode.callsOf(func() { require.NoError(t, s.finish()) }))
		s.requireShutdown(true, true)
		require.True(t, s.syncsMetadata(func() { require.NoError(t, s.Checkpoints.Save(s.topic.Logs(), true)) }))
	})
	withStore(t, func(t *testing.T, s *store) {
		s.p.Fail(syscall.EIO)
		require.NoError(t, s.finish())
		s.requireShutdown(false, false)
	})
}

func TestPartitionThatFailsDuringADropKeepsItsFiles(t *testing.T) {
	withStore(t, func(t *testing.T, s *store) {
		s.append(plain)
		s.save()
		old := s.fillSegment()
		require.NoError(t, s.p.DropOldest(func(segment.Snapshot) int {
			s.p.failure = backend.ErrStorage // as a background sync does, which needs only mu
			return 1
		}))
		require.Equal(t, old.Base, s.checkpoint().Active)
		require.True(t, s.Dir.FS.Exists(old.Name), "the checkpoint names it")
		require.Zero(t, s.keys(schema.KeyDropped))
	})
}
