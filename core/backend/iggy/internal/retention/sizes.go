package retention

import (
	"context"
	"slices"

	"github.com/iggykafka/gateway/core/backend"
)

// This file finds the offset from which a log holds retention.bytes.
//
// Iggy reports the size of a partition, but not the size from an offset on. But if one report shows an end of
// 100 and 5 MB, and the next an end of 130 and 7 MB, then the offsets 100 to 129 take 2 MB. Such a range is
// called a span. If the limit falls into a span that is too large, its messages are read to split it. Sizes are
// never estimated from a mean, because that could hide records that the limit retains.

const (
	// A log may exceed its limit by the limit divided by precision. A larger span is called coarse.
	precision = 16
	// maxSpans bounds the memory of one partition.
	maxSpans = 16 * precision
	// A scan reads about windowBytes at a time, beginning with firstWindow messages.
	windowBytes = 1 << 20
	firstWindow = 16
)

// span is a range of offsets with its size in bytes.
type span struct {
	first, next, bytes int64
	// unknown is set if the size could not be computed, because the server deleted segments between the two reports.
	unknown bool
}

// sizes are consecutive spans up to the last reported log end.
type sizes struct {
	spans []span
	// boundary is the end of the span into which the limit fell in the previous round.
	boundary int64
}

// grow adds what was appended between two reports.
func (s *sizes) grow(before, after Usage, limit int64) {
	if after.End <= before.End {
		return
	}
	added := span{first: before.End, next: after.End, bytes: after.Bytes - before.Bytes}
	hasLostMessages := after.Messages-before.Messages != after.End-before.End || added.bytes <= 0
	// The first report, for which before is zero, gives the size of all that is stored, whatever was deleted
	// earlier. Between later reports, a deletion makes the difference of the sizes useless.
	if before.End > 0 && hasLostMessages {
		added.bytes, added.unknown = 0, true
	}
	s.spans = push(s.spans, added, limit)
	if len(s.spans) > maxSpans {
		s.spans = slices.Replace(s.spans, 0, 2, join(s.spans[0], s.spans[1]))
	}
}

// push appends a span, or joins it to the last one if no precision is lost.
func push(spans []span, next span, limit int64) []span {
	if n := len(spans); n > 0 && spans[n-1].unknown == next.unknown && spans[n-1].bytes+next.bytes <= limit/precision {
		spans[n-1] = join(spans[n-1], next)
		return spans
	}
	return append(spans, next)
}

func join(a, b span) span {
	if a.unknown || b.unknown {
		return span{first: a.first, next: b.next, unknown: true}
	}
	return span{first: a.first, next: b.next, bytes: a.bytes + b.bytes}
}

// start returns the highest offset from which the log is known to hold at least limit
// bytes, as Kafka retains at least retention.bytes. settled is false if a later call
// can find a higher one.
func (s *sizes) start(ctx context.Context, log Log, bounds backend.Bounds, limit int64, budget *scanBudget) (start int64, settled bool, err error) {
	if limit == 0 {
		return bounds.End, true, nil
	}
	s.spans = slices.DeleteFunc(s.spans, func(p span) bool { return p.next <= bounds.Start })
	// Either no span is left above the start, or the spans reach beyond the log's known end. In the second case, a
	// later round tries again.
	if len(s.spans) == 0 || s.spans[len(s.spans)-1].next > bounds.End {
		return bounds.Start, len(s.spans) == 0, nil
	}
	s.spans[0].first = max(s.spans[0].first, bounds.Start)
	m := measurer{log: log, limit: limit, window: firstWindow}
	// Walk back from the end until the spans add up to the limit. In a busy log, the limit soon moves past a
	// coarse span, so such a span is read only if the limit falls into it for a second round.
	stuck, needed := s.boundary, limit
	settled = true
	for i := len(s.spans) - 1; i >= 0; i-- {
		p := s.spans[i]
		coarse := p.bytes >= needed && p.bytes > limit/precision && p.next-p.first > 1
		mustSplit := p.unknown || (coarse && p.next <= stuck)
		if mustSplit && budget.allows(m.read) {
			pieces, err := m.split(ctx, p, budget)
			if err != nil {
				return bounds.Start, false, err
			}
			s.spans = slices.Replace(s.spans, i, i+1, pieces...)
			i += len(pieces) // continue with the last piece
			continue
		}
		settled = settled && !p.unknown && !coarse
		needed -= p.bytes
		if needed <= 0 {
			s.spans = s.compacted(i, limit)
			s.boundary = p.next
			return p.first, settled, nil
		}
	}
	s.spans = s.compacted(0, limit)
	return bounds.Start, settled, nil
}

// compacted returns the spans from an index on, with small neighbors joined.
func (s *sizes) compacted(from int, limit int64) (spans []span) {
	for _, p := range s.spans[from:] {
		spans = push(spans, p, limit)
	}
	return spans
}

// measurer reads a log backwards to find the sizes of its messages.
type measurer struct {
	log    Log
	limit  int64
	window int64 // offsets per scan
	read   int64 // bytes
}

// split reads the end of a span. It returns the unread rest, if any, followed by spans
// that are precise enough.
func (m *measurer) split(ctx context.Context, p span, budget *scanBudget) ([]span, error) {
	from := max(p.first, p.next-m.window)
	var (
		pieces []span
		bytes  int64
	)
	at := from
	err := m.log.Scan(ctx, from, p.next, func(message Message) bool {
		if at < message.Offset { // a gap, which must not make a large message look divisible
			pieces = push(pieces, span{first: at, next: message.Offset}, m.limit)
		}
		pieces = push(pieces, span{first: message.Offset, next: message.Offset + 1, bytes: message.Size}, m.limit)
		at, bytes = message.Offset+1, bytes+message.Size
		return true
	})
	if err != nil {
		return nil, err
	}
	if at < p.next {
		pieces = push(pieces, span{first: at, next: p.next}, m.limit)
	}
	m.read += bytes
	budget.spent.Add(bytes)
	if bytes < windowBytes {
		m.window = min(2*m.window, 1<<40)
	} else if bytes > 2*windowBytes {
		m.window = max(m.window/2, 1)
	}
	if from == p.first {
		return pieces, nil
	}
	rest := span{first: p.first, next: from, bytes: max(p.bytes-bytes, 0), unknown: p.unknown}
	return slices.Insert(pieces, 0, rest), nil
}
