package format

import (
	"context"
	"sync"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/bounds"
	"github.com/iggykafka/gateway/core/backend/iggy/message"
)

// The record format has no index of timestamps, and Iggy's append times narrow a lookup only to several seconds of
// records, or not at all if the timestamps are old. But timestamps usually ascend, or nearly so. The gateway therefore
// notes how far those of its own latest writes are out of order. If that "disorder" is 20 ms and a record has the
// timestamp 1,000, no earlier record of those writes is above 1,020. So a lookup can bisect them.

// minSkipBytes is the size of the messages that are cheaper to scan than to bisect.
const minSkipBytes = 128 << 10

// stretch is consecutive messages that this gateway has written, each with a positive timestamp.
type stretch struct {
	bounds.Extent
	truncations int   // the log's TruncationCount when they were written
	latest      int64 // their largest timestamp
	disorder    int64 // the most by which a timestamp is below an earlier one
}

// add extends the stretch by a message. A message without an origin time begins a new stretch after it.
func (s *stretch) add(originMicros uint64) {
	s.End++
	if originMicros == 0 {
		*s = emptyStretch(s.truncations, s.End)
		return
	}
	ms := int64(originMicros / 1000) // #nosec G115 -- the quotient has at most 55 bits
	s.latest = max(s.latest, ms)
	s.disorder = max(s.disorder, s.latest-ms)
}

func emptyStretch(truncations int, at message.Position) stretch {
	return stretch{Extent: bounds.Extent{Start: at, End: at}, truncations: truncations}
}

// timestampAt returns the timestamp of the message at a position, or false if it cannot be read.
type timestampAt func(message.Position) (ms int64, ok bool)

// skipEarlier advances at past messages whose timestamps are below ms. It may leave up to minStep of them.
func (s stretch) skipEarlier(at message.Position, ms int64, minStep message.Position, probe timestampAt) message.Position {
	switch {
	case at < s.Start || at >= s.End:
		return at
	case s.latest < ms:
		return s.End
	}
	// The result is usually near, so the steps grow until one goes too far, and then bisect.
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

// latestWrites holds a partition's latest stretch. It is safe for concurrent use.
type latestWrites struct {
	mu      sync.Mutex
	stretch stretch
}

// add notes the messages of a send, which are stored from first on.
func (w *latestWrites) add(truncations int, first message.Position, runs []*driver.Run) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.stretch.End != first || w.stretch.truncations != truncations {
		w.stretch = emptyStretch(truncations, first)
	}
	for _, run := range runs {
		for _, e := range run.Entries {
			w.stretch.add(e.Origin)
		}
	}
}

// get returns the stretch, which is empty if the log has been truncated since.
func (w *latestWrites) get(truncations int) stretch {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.stretch.truncations != truncations {
		return stretch{}
	}
	return w.stretch
}

func (f *Records) Appended(truncations int, first, _ message.Mark, runs []*driver.Run) {
	f.written.add(truncations, first.Position, runs)
}

// SkipEarlier implements Locator. A failed probe only ends the search, because the scan may not need that message.
func (f *Records) SkipEarlier(ctx context.Context, at message.Position, ms int64) message.Position {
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
