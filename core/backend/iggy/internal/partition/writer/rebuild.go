package writer

import (
	"context"
	"math"
	"slices"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/clock"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/bounds"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/format"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/part"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/stored"
	"github.com/iggykafka/gateway/core/backend/iggy/message"
	"github.com/iggykafka/gateway/core/backend/producerstate"
	"github.com/iggykafka/gateway/core/record"
)

// A log's messages hold the producer id, the epoch and the sequence. A writer that
// starts reads them from the end of the log backwards, but only until it can judge the batches
// at hand. A producer that was writing a moment ago is therefore served after one poll, however
// long the log is. A later batch that needs more continues the read.
//
// The read goes around holes. A producer that it finds only before one is stale. A batch that may
// be a retry of one in a pending hole has to wait, and its timestamp tells that it is none.

const (
	// RebuildBytes and rebuildMessages limit how much of a log's tail is read to recover
	// its producers. The batch at the limit is read whole, unless that doubles them.
	RebuildBytes    = 32 << 20
	rebuildMessages = 200_000
	// MaxRebuilds is the number of logs that are read for that at a time.
	MaxRebuilds = 4
	// firstChunkDivisor makes the first chunk of a tail smaller than that of a scan.
	firstChunkDivisor = 16
)

// recoverProducers makes the producer state cover the log's end, and then reads the tail for as
// long as needed returns true. It keeps its progress after an error.
func (s *appendState) recoverProducers(ctx context.Context, needed func() bool) error {
	if err := s.coverEnd(ctx); err != nil {
		return err
	}
	for !s.tail.done && needed() {
		batches, err := s.tail.next(ctx, s.scanner, s.rebuilding)
		if err != nil {
			return part.NotSent(err)
		}
		for _, b := range batches {
			if b.batch.BaseOffset < s.scanner.Hidden.Compacted.Load().Base().Cut { // the base also has those that the log has lost
				s.tail.done = true
				break
			}
			s.addEarlier(b)
			s.noteUnsaved(b.batch.ProducerID) // the last gateway may have been killed
		}
	}
	if s.tail.done && !s.tail.savedAdded && needed() {
		if err := s.addSaved(ctx); err != nil {
			return part.NotSent(err)
		}
		s.tail.savedAdded = true
	}
	return nil
}

// addEarlier adds a batch that precedes all those in the table.
func (s *appendState) addEarlier(b foundBatch) {
	known := s.table.Get(b.batch.ProducerID) != nil
	s.table.AddEarlier(&b.batch, b.storedAt)
	if p := s.table.Get(b.batch.ProducerID); p != nil && !known {
		p.Stale = b.stale
	}
}

// mayBeInHole reports whether a pending hole in the tail may have a copy of a batch.
func (s *appendState) mayBeInHole(b *pending) bool {
	return s.tail.holeBefore > 0 && b.created <= s.tail.holeBefore+s.skew.Get() && !s.isNew(b.batch.ProducerID)
}

// isNew reports whether the tail certainly has no batch of a producer.
func (s *appendState) isNew(id int64) bool { return s.tail.inherited && s.issued.Issued(id) }

// coverEnd adds the batches that the log has gained without the writer's knowledge. If there is
// no producer state yet, they become the tail instead.
func (s *appendState) coverEnd(ctx context.Context) error {
	end := s.next.Position
	if s.recovered == end {
		return nil
	}
	from, expiration := max(s.bounds.Stored().Start, s.recovered), s.ProducerExpiration
	if end > from {
		if err := s.checkLast(ctx, end-1); err != nil {
			return err
		}
	}
	t := tailReader{from: from, to: end, format: s.format, oldest: s.Now().Add(-expiration), clock: s.Clock, done: from >= end}
	if s.recovered < 0 {
		t.inherited, s.inherited = s.inherited, false
		s.tail, s.recovered = t, end
		return nil
	}
	var found []foundBatch
	for !t.done {
		batches, err := t.next(ctx, s.scanner, s.rebuilding)
		if err != nil {
			return part.NotSent(err)
		}
		found = append(found, batches...)
	}
	if t.holeBefore > 0 { // any producer in the table may be stale
		s.forgetProducers()
		return s.coverEnd(ctx)
	}
	for _, b := range slices.Backward(found) {
		s.table.Add(&b.batch, b.storedAt, expiration.Milliseconds())
	}
	s.recovered = end
	return nil
}

// needsTail reports whether the unread part of the tail could change a batch's verdict.
func (s *appendState) needsTail(batches []*pending) bool {
	// After an eviction, the tail would bring the producer back with an outdated sequence.
	if s.table.Len()+len(batches) > producerstate.Max {
		return true
	}
	now, expiration := s.Now().UnixMilli(), s.ProducerExpiration.Milliseconds()
	return slices.ContainsFunc(batches, func(b *pending) bool {
		id := b.batch.ProducerID
		if id < 0 || b.marker != nil || s.isNew(id) {
			return false
		}
		return s.table.NeedsEarlier(&b.batch, now, expiration)
	})
}

// foundBatch is all or part of an idempotent producer's batch in a log.
type foundBatch struct {
	batch    record.Batch // only the fields that the producer state needs
	hasFirst bool         // it includes the batch's first record
	storedAt int64        // ms since the epoch
	position message.Position
	stale    bool // its producer may have later batches that cannot be read
}

// extend adds the next part of the same batch. It returns false for another batch.
func (b *foundBatch) extend(next *foundBatch) bool {
	delta := next.batch.BaseOffset - b.batch.BaseOffset
	same := !next.hasFirst && delta <= math.MaxInt32 && b.batch.ProducerID == next.batch.ProducerID && b.batch.ProducerEpoch == next.batch.ProducerEpoch &&
		int64(next.batch.BaseSequence) == (int64(b.batch.BaseSequence)+delta)&math.MaxInt32
	if same {
		b.batch.LastOffsetDelta = int32(delta) + next.batch.LastOffsetDelta
	}
	return same
}

// tailReader reads batches backwards from the end of a log, a chunk at a time.
type tailReader struct {
	from, to message.Position // what it has not read
	format   format.Decoder
	oldest   time.Time // the producers of earlier messages have expired
	clock    *clock.Clock
	// inherited is true if no message can have a producer id that this gateway has issued.
	inherited bool

	partial []foundBatch // the oldest batch so far, if its first record has not been read
	bytes   int64
	count   int64
	expired bool // it has reached a message from before oldest
	done    bool
	// savedAdded is true once the table has the producers of the journal too.
	savedAdded bool
	// hole is the last pending one. Its messages were appended by holeBefore, in ms by the server's
	// clock, which is 0 if the reader has met none.
	hole       bounds.Hole
	holeBefore int64
}

// next reads a chunk and returns its batches, newest first. Chunks double up to the size of a
// scan's. After an error, the reader is unchanged.
func (t *tailReader) next(ctx context.Context, s *stored.Scanner, limit *semaphore.Weighted) ([]foundBatch, error) {
	if err := limit.Acquire(ctx, 1); err != nil {
		return nil, err
	}
	defer limit.Release(1)
	after, to, size := *t, s.Hidden.Gaps.Before(t.to), s.Sizes.ChunkSize()
	after.from = max(t.from, s.Stored.Bounds.Stored().Start)
	after.to = max(after.from, to-message.Position(min(max(t.count, size/firstChunkDivisor, 1), size)))
	batches, err := after.readChunk(ctx, s, after.to, to)
	if err != nil {
		return nil, err
	}
	completing := t.over(1) // only the batch at the limit was still wanted
	*t = after
	if n := len(batches); len(t.partial) > 0 && (n == 0 || !batches[n-1].extend(&t.partial[0])) {
		batches = append(batches, t.partial[0])
	}
	t.done, t.partial = t.to == t.from || t.expired || t.over(2), nil
	if !t.done && len(batches) > 0 && !batches[0].hasFirst {
		t.partial, batches = []foundBatch{batches[0]}, batches[1:]
	}
	t.done = t.done || t.over(1) && t.partial == nil || completing && len(batches) > 0
	slices.Reverse(batches)
	return batches, nil
}

// over reports whether a multiple of the limits has been read.
func (t *tailReader) over(factor int64) bool {
	return t.bytes >= factor*RebuildBytes || t.count >= factor*rebuildMessages
}

// readChunk returns the batches in a range, oldest first.
func (t *tailReader) readChunk(ctx context.Context, s *stored.Scanner, from, to message.Position) (batches []foundBatch, err error) {
	var hole bounds.Hole
	err = s.ScanAround(ctx, from, to, func(m *message.Message) bool {
		if first, next, ok := t.format.Offsets(m); !ok || first < next { // filler must not hide the producers before it
			t.bytes += message.Size(m)
		}
		t.count++
		if at := time.UnixMicro(int64(m.Header.Timestamp)).Add(-t.clock.Skew()); at.Before(t.oldest) {
			t.expired = true
		} else if b, hasFirst, ok := t.format.Producer(m); ok {
			found := foundBatch{batch: b, hasFirst: hasFirst, storedAt: at.UnixMilli(), position: message.PositionOf(m)}
			if n := len(batches); n == 0 || !batches[n-1].extend(&found) {
				batches = append(batches, found)
			}
		}
		return true
	}, func(h bounds.Hole) {
		hole, t.count = h, t.count+int64(min(h.Next, to)-max(h.First, from))
	})
	for i := range batches {
		_, batches[i].stale = s.Hidden.Holes.First(func(h bounds.Hole) bool { return h.First > batches[i].position })
	}
	if err != nil || hole.Next == 0 || t.holeBefore > 0 {
		return batches, err
	}
	t.hole, t.holeBefore = hole, time.Now().Add(t.clock.Skew()).UnixMilli()
	next, err := s.FirstMessage(ctx, hole.Next, s.Stored.Bounds.Stored().End)
	if next != nil {
		t.holeBefore = max(int64(next.Header.Timestamp/1000), 1)
	}
	return batches, err
}
