package partition

import (
	"syscall"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/producers"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/schema"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/segment"
	"github.com/iggykafka/gateway/core/record"
)

func (s *store) header(offset int64) segment.Header {
	h, err := s.p.Reader().HeaderAt(s.snapshot().Segments[0], offset*batchSize)
	require.NoError(s.t, err)
	return h
}

func TestAppendStampsItsBatch(t *testing.T) {
	withStore(t, func(t *testing.T, s *store) {
		require.True(t, s.wakes(func() { require.Equal(t, backend.Appended{AppendTime: -1}, s.try(plain.At(5))) }))
		s.topic.BeginEpoch(3)
		s.config.LogAppendTime = true
		now := time.Now().UnixMilli()
		require.Equal(t, backend.Appended{BaseOffset: 1, AppendTime: now}, s.try(plain))
		require.Equal(t, segment.Header{Size: batchSize, MaxTime: 5}, s.header(0))
		require.Equal(t, segment.Header{Base: 1, Last: 1, Size: batchSize, MaxTime: now, Epoch: 3}, s.header(1))
		epoch, err := s.p.Reader().EpochAt(0)
		require.NoError(t, err)
		require.Zero(t, epoch)

		s.save()
		require.Zero(t, s.keys(schema.KeyProducer)+s.keys(schema.KeyTransactions))
	})
}

func TestAppendFollowsItsProducersSequence(t *testing.T) {
	withStore(t, func(t *testing.T, s *store) {
		s.append(plain.From(0, 0, 0))
		require.True(t, s.try(plain.From(0, 0, 0)).Duplicate)
		require.ErrorIs(t, s.try(plain.From(0, 0, 2)).Err, backend.ErrOutOfOrderSequence)
		require.EqualValues(t, 1, s.snapshot().Next)
	})
}

func TestAppendAtNeedsTheLogEndOffset(t *testing.T) {
	withStore(t, func(t *testing.T, s *store) {
		for _, want := range []error{nil, backend.ErrOffsetOutOfRange} {
			out, pending := s.p.AppendAt(new(plain.Batch(t)), 0)
			require.ErrorIs(t, out.Err, want)
			require.NotNil(t, pending)
		}
	})
}

func TestFullDiskTakesNoRecords(t *testing.T) {
	withStore(t, func(t *testing.T, s *store) {
		s.fillDisk()
		require.ErrorIs(t, s.try(plain).Err, backend.ErrStorage)
		out, _ := s.p.AppendAt(new(plain.Batch(t)), 0)
		require.ErrorIs(t, out.Err, backend.ErrStorage)

		s.config.MirrorSource = "source"
		s.Dir.Space.SetFull(false) // the import has to measure
		require.ErrorIs(t, s.importAt(0, "source").Err, backend.ErrStorage)
		require.Zero(t, s.snapshot().Next)
	})
}

func (s *store) importAt(end int64, source string) backend.Imported {
	first, second := plain.Batch(s.t), plain.Batch(s.t)
	first.SetBaseOffset(end)
	second.SetBaseOffset(end + 1)
	out, _ := s.p.Import(&backend.Import{Source: source, ExpectedEnd: end, Batches: []record.Batch{first, second}})
	return out
}

func TestOnlyItsSourceWritesToAMirror(t *testing.T) {
	withStore(t, func(t *testing.T, s *store) {
		require.ErrorIs(t, s.importAt(0, "").Err, backend.ErrNotMirror)
		require.Same(t, s.config, s.topic.FlushConfig())
		s.config.MirrorSource = "source"
		require.EqualValues(t, 1, s.topic.FlushConfig().FlushMessages)
		require.ErrorIs(t, s.importAt(0, "other").Err, backend.ErrNotMirror)
		require.Equal(t, backend.Imported{Bounds: backend.Bounds{End: 2}}, s.importAt(0, "source"))
		require.Zero(t, s.header(1).Epoch)
		require.ErrorIs(t, s.importAt(1, "source").Err, backend.ErrOffsetOutOfRange)

		_, err := s.p.GuardAppend(backend.TransactionalWrite{})
		require.ErrorIs(t, err, backend.ErrMirror)
		_, _, err = s.p.MoveStart(1, "")
		require.ErrorIs(t, err, backend.ErrMirror)
		_, _, err = s.p.MoveStart(1, "other")
		require.ErrorIs(t, err, backend.ErrNotMirror)
		out, _ := s.p.AppendMarker(backend.Marker{})
		require.NoError(t, out.Err)

		s.disk.Fail(errorfs.OpFileWriteAt, ".log", syscall.EIO)
		require.ErrorIs(t, s.importAt(2, "source").Err, syscall.EIO)
		s.disk.Inject(nil)
		s.Meta.Fail(syscall.EROFS)
		require.ErrorIs(t, s.importAt(2, "source").Err, syscall.EROFS)
		require.EqualValues(t, 2, s.snapshot().Next)
	})
}

func TestTransactionEndsWithItsMarker(t *testing.T) {
	withStore(t, func(t *testing.T, s *store) {
		require.NoError(t, s.begin())
		require.Len(t, s.p.OpenTransactions(), 1)

		out, _ := s.p.AppendMarker(backend.Marker{ProducerID: -1})
		require.ErrorIs(t, out.Err, backend.ErrInvalidTxnState)
		out, _ = s.p.AppendMarker(backend.Marker{ProducerID: 1})
		require.NoError(t, out.Err)
		stable, err := s.p.Stable()
		require.NoError(t, err)
		require.EqualValues(t, 2, stable.LastStable)
		plan, err := s.p.Compactable()
		require.NoError(t, err)
		require.Len(t, plan.Stable.Aborted, 1)

		out, _ = s.p.AppendMarker(backend.Marker{ProducerID: 2})
		require.NoError(t, out.Err)
		s.save()
		require.Equal(t, 1, s.keys(schema.KeyProducer), "a marker has no sequence number")
		require.Equal(t, 1, s.keys(schema.KeyAborted))
	})
}

func TestSegmentEndsAtItsSize(t *testing.T) {
	withStore(t, func(t *testing.T, s *store) {
		s.config.SegmentBytes = 2 * batchSize
		require.Equal(t, "created in /topics, created in /topics/0", s.mode.callsOf(func() { s.append(plain, plain) }))
		require.Equal(t, "before roll, created in /topics/0, rolled at 2", s.mode.callsOf(func() { s.append(plain) }))
		require.Equal(t, 2, s.Files.Len(), "the full segment can still be read")

		s.roll()
		s.config.SegmentBytes = 1
		require.Empty(t, s.mode.callsOf(func() { s.append(plain) }), "an empty segment takes any batch")
		require.NoError(t, s.p.RollIf(func(segment.Segment) bool { return false }))
		require.Equal(t, []int64{0, 2, 3}, s.bases())
	})
}

// restart gives the partition's segments to a new Log.
func (s *store) restart(change func(*segment.Snapshot)) {
	log := s.snapshot()
	change(&log)
	s.newTopic()
	s.p.Restore(Recovered{List: segment.NewList(log.Offsets, log.Segments), Producers: producers.New(s.p.ID(), s.Producers)})
}

func TestSegmentEndsAtItsAge(t *testing.T) {
	withStore(t, func(t *testing.T, s *store) {
		s.config.SegmentMs = 10
		s.append(plain.At(100), plain.At(105), plain.At(110), plain.At(111), plain.At(121))
		require.Equal(t, []int64{0, 3}, s.bases())
		require.Zero(t, s.disk.Take(errorfs.OpFileReadAt))

		s.restart(func(*segment.Snapshot) {})
		s.config.SegmentMs = 10
		s.append(plain.At(121), plain.At(121), plain.At(122))
		require.Equal(t, []int64{0, 3, 7}, s.bases())
		require.Equal(t, 1, s.disk.Take(errorfs.OpFileReadAt), "the first header is read once")
	})
}

func TestRecoveredSealedSegmentGetsNoAppend(t *testing.T) {
	withStore(t, func(t *testing.T, s *store) {
		s.append(plain)
		s.restart(func(log *segment.Snapshot) { log.Segments[0].Sealed = true })
		s.append(plain, plain)
		require.Equal(t, []int64{0, 1}, s.bases())
	})
}

func TestOnlyAWriteThatWasAttemptedEndsItsSegment(t *testing.T) {
	withStore(t, func(t *testing.T, s *store) {
		s.append(plain)
		s.restart(func(log *segment.Snapshot) { log.Segments[0].File = &segment.File{Name: log.Segments[0].Name} })
		for _, c := range []struct {
			failing errorfs.OpKind
			want    []int64
		}{{errorfs.OpCreate, []int64{0}}, {errorfs.OpFileWriteAt, []int64{0, 2}}} {
			s.disk.Fail(c.failing, ".log", syscall.EIO)
			require.ErrorIs(t, s.try(plain).Err, syscall.EIO)
			s.disk.Inject(nil)
			s.append(plain)
			require.Equal(t, c.want, s.bases())
		}
	})
}

func TestFailedRollIsReportedAndRepeated(t *testing.T) {
	withStore(t, func(t *testing.T, s *store) {
		for _, kind := range []errorfs.OpKind{errorfs.OpMkdirAll, errorfs.OpCreate} {
			s.newTopic()
			s.disk.Fail(kind, "/topics", syscall.EIO)
			require.ErrorIs(t, s.try(plain).Err, syscall.EIO)
		}
		s.disk.Inject(nil)
		s.newTopic()
		s.mode.failing, s.mode.err = "created", syscall.EIO
		require.Equal(t, "created in /topics", s.mode.callsOf(func() { require.ErrorIs(t, s.try(plain).Err, syscall.EIO) }))
		require.Empty(t, s.bases())

		s.mode.failing = ""
		require.Equal(t, []string{"mkdir", "create", "write"}, verbs(s.disk.Changes(func() { s.append(plain) })))
		for _, s.mode.failing = range []string{"before roll", "created"} {
			require.ErrorIs(t, s.p.RollIf(always), syscall.EIO)
		}
		s.mode.failing = ""
		s.append(plain)
		require.Equal(t, []int64{0, 1}, s.bases(), "the new file may have remained")
	})
}

func TestProbeWritesAFileAndRemovesIt(t *testing.T) {
	withStore(t, func(t *testing.T, s *store) {
		for _, kind := range []errorfs.OpKind{errorfs.OpMkdirAll, errorfs.OpCreate, errorfs.OpFileWriteAt, errorfs.OpRemove} {
			s.disk.Fail(kind, "/topics", syscall.EIO)
			require.ErrorIs(t, s.p.ProbeWrite(), syscall.EIO)
		}
		require.Equal(t, []string{"create", "write", "remove"}, verbs(s.disk.Changes(func() { require.NoError(t, s.p.ProbeWrite()) })))
	})
}
