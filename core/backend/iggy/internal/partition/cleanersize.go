package partition

import (
	"cmp"
	"context"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/bounds"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/format"
	"github.com/iggykafka/gateway/core/backend/iggy/message"
	"github.com/iggykafka/gateway/core/backend/internal/compaction"
)

// Size implements cleaner.Log. It returns the bytes between two offsets, and may stop counting at enough. Most sizes
// come from the partition's bounds.Profile. Size reads only the messages that the profile lacks, and adds them to it:
// those of native clients, and the last ones of an earlier gateway.
func (l cleanerLog) Size(ctx context.Context, from, to, enough int64, throttle *compaction.Throttle) (size int64, _ error) {
	p := l.p
	view, cut, err := l.baseFrom(ctx, from)
	if view != nil {
		size, err = view.Size(ctx, from, to)
	}
	from = max(from, cut)
	if err != nil || from >= to {
		return size, err
	}
	span, err := format.Span(ctx, p.format, from, to)
	at := max(span.Start, p.bounds.Positions().Start)
	for err == nil && at < span.End && size < enough {
		known, gap := p.bounds.Sizes.Profile.Bytes(at, span.End)
		size += known
		if gap.Start == gap.End || size >= enough {
			break
		}
		chunk, readErr := p.profileChunk(ctx, gap)
		size += chunk.Bytes
		at = chunk.Next
		err = cmp.Or(readErr, throttle.Spend(ctx, chunk.Bytes))
	}
	return size, err
}

// profileChunk reads the first messages of a range that the profile lacks, adds them to the profile, and returns their
// span. It reads only about bounds.ScanBytes, so that the profile shows where in the range the large messages are.
func (p *Partition) profileChunk(ctx context.Context, gap bounds.Extent) (bounds.Span, error) {
	chunk := bounds.Span{First: gap.Start, Next: gap.End}
	err := p.scanner.Scan(ctx, gap.Start, gap.End, func(m *message.Message) (more bool) {
		chunk.Bytes += message.Size(m)
		if chunk.Bytes < bounds.ScanBytes {
			return true
		}
		chunk.Next = message.PositionOf(m) + 1
		return false
	})
	if err == nil {
		p.bounds.Sizes.Profile.Fill(chunk)
	}
	return chunk, err
}
