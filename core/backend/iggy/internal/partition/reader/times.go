package reader

import (
	"context"
	"errors"
	"math"

	iggcon "github.com/apache/iggy/foreign/go/contracts"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/cleaner"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/bounds"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/stored"
	"github.com/iggykafka/gateway/core/backend/iggy/message"
)

const (
	// firstLookupCount is the count of a lookup's first poll, which is usually enough.
	firstLookupCount = 64
	// lookupTries limits how often a lookup starts over because retention overtook it.
	lookupTries = 3
)

// NotFound is the result of a lookup that finds no record.
var NotFound = backend.Found{Offset: -1, Timestamp: -1}

// FindTime implements backend.Logs.
func (p *Reader) FindTime(ctx context.Context, ms int64) (backend.Found, error) {
	return p.lookUp(ctx, func(l timeLookup) (backend.Found, error) { return l.atLeast(ctx, ms) })
}

// FindMaxTime implements backend.Logs.
func (p *Reader) FindMaxTime(ctx context.Context) (backend.Found, error) {
	return p.lookUp(ctx, func(l timeLookup) (backend.Found, error) { return l.largest(ctx) })
}

func (p *Reader) lookUp(ctx context.Context, find func(timeLookup) (backend.Found, error)) (found backend.Found, err error) {
	for range lookupTries {
		// The stored skew does not cover native clients and earlier releases.
		skew := max(p.Bounds.Skew.Get(), bounds.AssumedSkew+p.Clock.BehindMs())
		l := timeLookup{p: p, skew: skew, appendTime: p.LogAppendTime(), compacted: p.Hidden.Compacted.Load()}
		if l.Bounds, err = p.CurrentBounds(ctx); err != nil {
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
	p *Reader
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
		high = l.p.Hidden.Gaps.Before(low)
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
		response, next, err := l.p.Scanner.FetchOrFail(ctx, at, end, min(count, max(1, pollCount(bounds.ScanBytes, l.p.Sizes.Mean(), end-at))))
		if err != nil {
			return err
		}
		hidden := l.compacted.Cursor(at)
		for i := range response.Messages {
			m := &response.Messages[i]
			if hidden.Hides(stored.Offset(m)) {
				continue
			}
			if ms, err := message.Timestamp(m, l.appendTime); err == nil && !visit(stored.Offset(m), ms, m.Header.Timestamp) {
				return nil
			}
		}
		at, count = next, maxPollCount
	}
	return nil
}

// AppendedSince returns the first offset within the bounds that the server appended at a
// time, in ms by its own clock, or later. The server's own lookup is only the starting point,
// because its result can lie within a batch of that time, or before it.
func (p *Reader) AppendedSince(ctx context.Context, b backend.Bounds, ms int64) (int64, error) {
	if ms <= 0 || b.Start >= b.End {
		return b.Start, nil
	}
	if ms > math.MaxInt64/1000 {
		return b.End, nil
	}
	micros := uint64(ms) * 1000
	guess := b.End - 1
	polled, err := p.Stored.Poll(ctx, iggcon.TimestampPollingStrategy(micros), 1)
	switch {
	case err != nil && !driver.Unreadable(err):
		return 0, err
	case err == nil && len(polled.Messages) > 0:
		guess = min(max(stored.Offset(&polled.Messages[0]), b.Start), b.End-1)
	}
	// low is before the time, and high is not.
	low, high := b.Start-1, b.End
	for next, step := guess, int64(1); low+1 < high; step = min(2*step, bounds.PastEnd/2) {
		m, err := p.Scanner.FirstMessage(ctx, next, high)
		switch {
		case err != nil:
			return 0, err
		case m == nil || m.Header.Timestamp >= micros:
			high = next
		default:
			low = stored.Offset(m)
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
