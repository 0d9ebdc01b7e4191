package partition

import (
	"context"
	"errors"
	"math"
	"math/bits"
	"sync/atomic"

	iggcon "github.com/apache/iggy/foreign/go/contracts"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/cleaner"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/metastore"
	"github.com/iggykafka/gateway/core/backend/iggy/journal"
	"github.com/iggykafka/gateway/core/backend/iggy/message"
)

// Iggy finds messages by their append time, and Kafka by the timestamp that they carry. A
// partition's skew is how far the timestamps that the gateway wrote may be ahead of their
// append time. A lookup starts that much before the requested time.
//
// A native client whose clock is further ahead than the skew is not covered. A lookup for
// its timestamps can return a later record, or none.

const (
	// assumedSkew, in ms, is allowed without a journal entry. Clocks differ, and native
	// clients do not report theirs.
	assumedSkew = 10_000
	// firstLookupCount is the count of a lookup's first poll, which is usually enough.
	firstLookupCount = 64
	// lookupTries limits how often a lookup starts over because retention overtook it.
	lookupTries = 3
)

// NotFound is the result of a lookup that finds no record.
var NotFound = backend.Found{Offset: -1, Timestamp: -1}

// timestampSkew is a partition's skew. The journal has it before any record needs it.
type timestampSkew struct {
	*identity
	ms atomic.Int64 // 0 until it is read from the journal
}

// get returns the partition's skew in ms, by the server's clock.
func (s *timestampSkew) get() int64 {
	if s.ms.Load() == 0 {
		s.ms.CompareAndSwap(0, max(s.storedNumber(metastore.KeySkew, "timestamp skew"), assumedSkew))
	}
	return s.ms.Load()
}

// raise stores the skew of records before they are sent. It rounds up to a power of
// two, so that this is rare.
func (s *timestampSkew) raise(ctx context.Context, ms int64) error {
	if ms <= s.get() {
		return nil
	}
	if ms < 1<<62 {
		ms = 1 << bits.Len64(uint64(ms-1))
	}
	if err := s.env.Meta.Commit(ctx, []journal.Change{metastore.SetNumber(s.key(metastore.KeySkew), ms)}); err != nil {
		return err
	}
	raise(&s.ms, ms)
	return nil
}

// FindTime implements backend.Logs.
func (p *Partition) FindTime(ctx context.Context, ms int64) (backend.Found, error) {
	return p.lookUp(ctx, func(l timeLookup) (backend.Found, error) { return l.atLeast(ctx, ms) })
}

// FindMaxTime implements backend.Logs.
func (p *Partition) FindMaxTime(ctx context.Context) (backend.Found, error) {
	return p.lookUp(ctx, func(l timeLookup) (backend.Found, error) { return l.largest(ctx) })
}

func (p *Partition) lookUp(ctx context.Context, find func(timeLookup) (backend.Found, error)) (found backend.Found, err error) {
	for range lookupTries {
		l := timeLookup{p: p, skew: p.skew.get(), appendTime: p.logAppendTime(), compacted: p.hidden.compacted.Load()}
		if l.Bounds, err = p.Bounds(ctx); err != nil {
			return NotFound, err
		}
		l.Start = min(l.compacted.NextVisible(l.Start), l.End) // Iggy may not store what is before
		if found, err = find(l); !errors.Is(err, backend.ErrOffsetOutOfRange) {
			return found, err
		}
	}
	return NotFound, err
}

// timeLookup searches for timestamps within the bounds of a log.
type timeLookup struct {
	p *Partition
	backend.Bounds
	skew       int64
	appendTime bool
	compacted  *cleaner.State
}

// atLeast finds the first record whose timestamp is at least ms.
func (l timeLookup) atLeast(ctx context.Context, ms int64) (backend.Found, error) {
	from, err := l.p.AppendedSince(ctx, l.Bounds, max(ms, l.skew)-l.skew)
	if err != nil {
		return NotFound, err
	}
	found := NotFound
	err = l.scan(ctx, from, l.End, firstLookupCount, func(offset, timestamp int64, _ uint64) bool {
		if timestamp < ms {
			return true
		}
		found = backend.Found{Offset: offset, Timestamp: timestamp}
		return false
	})
	return found, err
}

// largest finds the first record with the largest timestamp. It searches backwards, until
// the append times are more than the skew below the largest timestamp so far.
func (l timeLookup) largest(ctx context.Context) (backend.Found, error) {
	found := NotFound
	for high, count := l.End, int64(firstLookupCount); high > l.Start; count = min(4*count, maxPollCount) {
		low := max(l.Start, high-count)
		here, oldest := NotFound, uint64(math.MaxUint64)
		err := l.scan(ctx, low, high, int(count), func(offset, timestamp int64, appended uint64) bool {
			if here.Offset < 0 || timestamp > here.Timestamp {
				here = backend.Found{Offset: offset, Timestamp: timestamp}
			}
			oldest = min(oldest, appended)
			return true
		})
		if err != nil {
			return NotFound, err
		}
		if here.Offset >= 0 && here.Timestamp >= found.Timestamp {
			found = here
		}
		if here.Offset >= 0 && int64(oldest/1000) < found.Timestamp-l.skew {
			break
		}
		high = l.p.hidden.gaps.Before(low)
	}
	return found, nil
}

// scan visits the records from at to end, with their timestamp in ms and their append time
// in µs, until visit returns false. The first poll is for count messages.
func (l timeLookup) scan(ctx context.Context, at, end int64, count int, visit func(offset, ms int64, appended uint64) bool) error {
	for at = l.compacted.NextVisible(at); at < end; at = l.compacted.NextVisible(at) {
		if err := ctx.Err(); err != nil {
			return err
		}
		response, next, err := l.p.scanner.fetchOrFail(ctx, at, end, min(count, max(1, pollCount(scanBytes, l.p.sizes.mean(), end-at))))
		if err != nil {
			return err
		}
		hidden := l.compacted.Cursor(at)
		for i := range response.Messages {
			m := &response.Messages[i]
			if hidden.Hides(offsetOf(m)) {
				continue
			}
			if ms, err := message.Timestamp(m, l.appendTime); err == nil && !visit(offsetOf(m), ms, m.Header.Timestamp) {
				return nil
			}
		}
		at, count = next, maxPollCount
	}
	return nil
}

// AppendedSince returns the first offset within the bounds that the server appended at a
// time, in ms, or later. The server's own lookup is only the starting point, because its
// result can lie within a batch of that time, or before it.
func (p *Partition) AppendedSince(ctx context.Context, b backend.Bounds, ms int64) (int64, error) {
	if ms <= 0 || b.Start >= b.End {
		return b.Start, nil
	}
	if ms > math.MaxInt64/1000 {
		return b.End, nil
	}
	micros := uint64(ms) * 1000
	guess := b.End - 1
	polled, err := p.log.poll(ctx, iggcon.TimestampPollingStrategy(micros), 1)
	switch {
	case err != nil && !driver.Unreadable(err):
		return 0, err
	case err == nil && len(polled.Messages) > 0:
		guess = min(max(offsetOf(&polled.Messages[0]), b.Start), b.End-1)
	}
	// low is before the time, and high is not.
	low, high := b.Start-1, b.End
	for next, step := guess, int64(1); low+1 < high; step = min(2*step, pastEnd/2) {
		m, err := p.scanner.firstMessage(ctx, next, high)
		switch {
		case err != nil:
			return 0, err
		case m == nil || m.Header.Timestamp >= micros:
			high = next
		default:
			low = offsetOf(m)
		}
		// Move away from the guess in steps that double, then bisect.
		switch {
		case low < b.Start && high <= guess:
			next = max(b.Start, high-step)
		case high == b.End && low >= guess:
			next = min(b.End-1, low+step)
		default:
			next = low + (high-low)/2
		}
	}
	return high, nil
}
