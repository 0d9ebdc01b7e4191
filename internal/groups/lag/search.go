package lag

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/record"
)

// This file finds the first record that waits for a group.

const (
	// A search reads singleReads batches one by one, and then bulkRead bytes at a time, to pass a large aborted transaction.
	singleReads = 4
	bulkRead    = 256 << 10
	// maxDecoderMemory limits the decompression of a compacted batch.
	maxDecoderMemory = 16 << 20
)

// errBudgetSpent ends a search that may start no further read.
var errBudgetSpent = errors.New("the budget for reads is spent")

// budget is what the searches of one measurement may still read.
type budget struct {
	until time.Time
	bytes int
}

func (b *budget) spent() bool { return b.bytes <= 0 || !time.Now().Before(b.until) }

// search says that no record waits at the offsets from its start up to, but not including, next.
type search struct {
	start, next int64
	// found is set if a record waits at next. timestamp is then the largest of its batch, or -1.
	found     bool
	timestamp int64
}

// covers reports whether the search still holds for a group at an offset, in a log that ends at end.
func (s search) covers(offset, end int64) bool {
	truncated := s.next > end || s.found && s.next == end
	return s.start <= offset && offset <= s.next && !truncated
}

// run continues the search until it has found a record, or has reached end or the last stable offset. After an error, a
// later call continues where this one has stopped.
func (s *search) run(ctx context.Context, log Log, p backend.Partition, end int64, left *budget) error {
	stable, err := log.Stable(ctx, p)
	if err != nil {
		return err
	}
	s.next = min(max(s.next, stable.Start), end)
	end = min(end, stable.LastStable)
	aborted := stable.AbortFinder()
	for reads := 0; s.next < end && !s.found; reads++ {
		if reads > 0 && left.spent() {
			return errBudgetSpent
		}
		read := backend.Read{Partition: p, Offset: s.next, MaxBytes: 1, AtLeastOne: true}
		if reads >= singleReads {
			read.MaxBytes = bulkRead
		}
		batches, _, err := log.Read(ctx, read)
		left.bytes -= len(batches)
		if err != nil {
			return err
		}
		if err := s.pass(ctx, batches, end, aborted); err != nil {
			return err
		}
		if s.found && reads >= singleReads {
			// A backend may merge the records of a large read into one batch, whose timestamp is that of the newest.
			s.found, reads = false, 0
		}
	}
	return nil
}

// pass moves the search over the batches of one read.
func (s *search) pass(ctx context.Context, batches []byte, end int64, aborted func(producerID, offset int64) (backend.AbortedTransaction, bool)) error {
	from := s.next
	for len(batches) > 0 && s.next < end {
		b, rest, err := record.Parse(batches)
		if err != nil {
			return err
		}
		batches = rest
		s.next = min(max(s.next, b.BaseOffset), end)
		if s.next == end {
			break
		}
		delivered := b.Count > 0 && !b.Control()
		if delivered && b.Transactional() {
			_, isAborted := aborted(b.ProducerID, b.BaseOffset)
			delivered = !isAborted
		}
		if delivered && hasRecordFrom(ctx, b, s.next) {
			s.found, s.timestamp = true, b.MaxTimestamp
			return nil
		}
		s.next = min(max(s.next, b.LastOffset()+1), end)
	}
	if s.next == from {
		return fmt.Errorf("%w: no batch at offset %d", backend.ErrUnreadable, from)
	}
	return nil
}

// hasRecordFrom reports whether a batch has a record at or after an offset. Compaction may have left only earlier ones.
// A batch that cannot be decoded counts as having one.
func hasRecordFrom(ctx context.Context, b record.Batch, offset int64) bool {
	if offset > b.LastOffset() {
		return false
	}
	if int64(b.Count) > offset-b.BaseOffset || b.DecoderMemory() > maxDecoderMemory {
		return true
	}
	last := b.BaseOffset
	err := b.Read(ctx, maxDecoderMemory, func(r *record.Record) error {
		last = b.BaseOffset + int64(r.OffsetDelta)
		return nil
	})
	return err != nil || last >= offset
}
