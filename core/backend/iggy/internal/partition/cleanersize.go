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
	if from = max(from, cut); err != nil || from >= to {
		return size, err
	}
	span, err := format.Span(ctx, p.format, from, to)
	for at := max(span.Start, p.bounds.Positions().Start); err == nil && at < span.End && size < enough; {
		known, gap := p.bounds.Sizes.Profile.Bytes(at, span.End)
		if size += known; gap.Start == gap.End || size >= enough {
			break
		}
		// Read one chunk of the gap at a time, so that the profile shows where the large messages are.
		read := bounds.Span{First: gap.Start, Next: gap.End}
		err = p.scanner.Scan(ctx, gap.Start, gap.End, func(m *message.Message) bool {
			if read.Bytes += message.Size(m); read.Bytes >= bounds.ScanBytes {
				read.Next = message.PositionOf(m) + 1
			}
			return read.Bytes < bounds.ScanBytes
		})
		if err == nil {
			p.bounds.Sizes.Profile.Fill(read)
		}
		size, at, err = size+read.Bytes, read.Next, cmp.Or(err, throttle.Spend(ctx, read.Bytes))
	}
	return size, err
}
