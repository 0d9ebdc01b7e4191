package format

import (
	"context"
	"math"
	"slices"
	"sync"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/bounds"
	"github.com/iggykafka/gateway/core/backend/iggy/message"
)

// The record format has no index of timestamps, and Iggy's append times narrow a lookup only to several seconds of
// records, or not at all if the timestamps are old. But timestamps usually ascend, or nearly so. The gateway therefore
// notes how far those of its own writes are out of order. If that "disorder" is 20 ms and a record has the timestamp
// 1,000, no earlier record of those writes is above 1,020. So a lookup can bisect them.

const (
	// minSkipBytes is the size of the messages that are cheaper to scan than to bisect.
	minSkipBytes = 128 << 10
	// A send that would raise the disorder above maxDisorder, in ms, begins a new stretch, so that one late record does not
	// slow all lookups down. A partition remembers its last maxStretches.
	maxDisorder  = 1000
	maxStretches = 32
)

// stretch is consecutive messages that this gateway has written, each with a positive timestamp.
type stretch struct {
	bounds.Extent
	earliest, latest int64 // their smallest and largest timestamp
	disorder         int64 // the most by which a timestamp is below an earlier one
}

// stretchOf describes a send. ok is false if a message lacks an origin time, so that its timestamp is unknown.
func stretchOf(first message.Position, runs []*driver.Run) (s stretch, ok bool) {
	s = stretch{Extent: bounds.Extent{Start: first, End: first}, earliest: math.MaxInt64}
	for _, run := range runs {
		for _, e := range run.Entries {
			ms := int64(e.Origin / 1000) // #nosec G115 -- the quotient has at most 55 bits
			s = s.followedBy(stretch{Extent: bounds.Extent{End: s.End + 1}, earliest: ms, latest: ms})
		}
	}
	return s, s.earliest > 0
}

// followedBy joins s with the stretch that begins at its end.
func (s stretch) followedBy(next stretch) stretch {
	s.End = next.End
	s.disorder = max(s.disorder, next.disorder, s.latest-next.earliest)
	s.earliest = min(s.earliest, next.earliest)
	s.latest = max(s.latest, next.latest)
	return s
}

// timestampAt returns the timestamp of the message at a position, or false if it cannot be read.
type timestampAt func(message.Position) (ms int64, ok bool)

// bisect advances at, which lies in s, past messages whose timestamps are below ms. It may leave up to minStep of them.
func (s stretch) bisect(at message.Position, ms int64, minStep message.Position, probe timestampAt) message.Position {
	// The result is usually near, so the steps grow until one goes too far.
	const growth = 8
	for high, step := s.End, minStep; high-at > minStep; {
		next := at + min(step, (high-at)/2)
		probed, ok := probe(next)
		switch {
		case !ok:
			return at
		case probed+s.disorder < ms:
			at = next + 1
			step = min(growth*step, high-at)
		default:
			high = next
		}
	}
	return at
}

// stretches ascend, and may have gaps between them.
type stretches []stretch

// skipEarlier is Locator.SkipEarlier.
func (all stretches) skipEarlier(at message.Position, ms int64, minStep message.Position, probe timestampAt) (to, again message.Position) {
	for _, s := range all {
		switch {
		case at >= s.End:
		case at < s.Start:
			return at, s.Start
		case s.latest < ms:
			at = s.End
		default:
			return s.bisect(at, ms, minStep, probe), s.End
		}
	}
	return at, bounds.PastEnd
}

// latestWrites holds a partition's stretches. It is safe for concurrent use.
type latestWrites struct {
	mu          sync.Mutex
	truncations int // the log's TruncationCount when they were written
	stretches   stretches
}

// add notes the messages of a send, which are stored from first on.
func (w *latestWrites) add(truncations int, first message.Position, runs []*driver.Run) {
	sent, ok := stretchOf(first, runs)
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.truncations != truncations {
		w.truncations, w.stretches = truncations, nil
	}
	if !ok {
		return
	}
	if last := len(w.stretches) - 1; last >= 0 && w.stretches[last].End == first {
		if joined := w.stretches[last].followedBy(sent); joined.disorder <= maxDisorder {
			w.stretches[last] = joined
			return
		}
	}
	if len(w.stretches) == maxStretches {
		w.stretches = slices.Delete(w.stretches, 0, 1)
	}
	w.stretches = append(w.stretches, sent)
}

// get returns a copy of the stretches, or none if the log has been truncated since.
func (w *latestWrites) get(truncations int) stretches {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.truncations != truncations {
		return nil
	}
	return slices.Clone(w.stretches)
}

func (f *Records) Appended(truncations int, first, _ message.Mark, runs []*driver.Run) {
	f.written.add(truncations, first.Position, runs)
}

// SkipEarlier implements Locator. A failed probe only ends the search, because the scan may not need that message.
func (f *Records) SkipEarlier(ctx context.Context, at message.Position, ms int64) (to, again message.Position) {
	minStep := message.Position(max(1, minSkipBytes/f.Sizes.MeanSize()))
	return f.written.get(f.Bounds.TruncationCount()).skipEarlier(at, ms, minStep, func(at message.Position) (int64, bool) {
		m, err := f.Scanner.FirstMessage(ctx, at, at+1)
		if err != nil || m == nil {
			return 0, false
		}
		probed, err := message.Timestamp(m, false)
		return probed, err == nil
	})
}
