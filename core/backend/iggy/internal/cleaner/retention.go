package cleaner

import (
	"context"
	"math"
)

// This file applies retention.ms and retention.bytes to a partition that is rewritten. Other partitions
// leave that to package retention, which relies on Iggy's statistics. Those count hidden records and omit
// the base, whereas the limits must apply to the records that consumers see.

// growthShare limits how often the visible records are measured, which takes a pass. Between two
// measurements, a log may grow by at least retention.bytes divided by growthShare.
const growthShare = 4

// retained is what the cleaner remembers of a partition's retention between rounds.
type retained struct {
	// first is when the record at the log start offset was appended. Its key is that offset.
	first cached[int64, int64]
	// limit is the retention.bytes for which the other three hold. The visible records were last measured
	// up to the offset end, and are measured again once room more bytes follow it. The records from end
	// up to the offset checked are known to take less than room.
	limit, end, room, checked int64
}

// expire applies retention.ms.
func (r *rewriteRound) expire(ctx context.Context) error {
	limit, e := r.p.Settings().RetentionMs, r.extent
	if limit < 0 || e.Start >= e.End {
		return nil
	}
	first, err := r.retention.first.get(e.Start, func() (int64, error) {
		ms, _, err := r.p.Log.FirstAppended(ctx, e.Start, e.End)
		return ms, err
	})
	since := r.opts.Now().UnixMilli() - limit
	if err != nil || first >= since {
		return err
	}
	start, err := r.p.Log.AppendedSince(ctx, since)
	if err != nil {
		return err
	}
	return r.trim(ctx, min(start, e.End))
}

// trim moves the log start offset up to before.
func (r *rewriteRound) trim(ctx context.Context, before int64) error {
	if before <= r.extent.Start {
		return nil
	}
	err := r.p.Rewriter.Trim(ctx, r.state, before)
	if err == nil {
		r.extent.Start = before
	}
	return err
}

// evict applies retention.bytes. Like Kafka, it retains at least that many bytes.
func (r *rewriteRound) evict(ctx context.Context) error {
	limit, e, known := r.p.Settings().RetentionBytes, r.extent, &r.retention
	if known.limit != limit || known.room == 0 {
		known.limit, known.end, known.room, known.checked = limit, e.Start, min(limit, math.MaxInt64-1)+1, e.Start
	}
	if limit < 0 || known.checked == e.End {
		return nil
	}
	grown, err := r.p.Log.Size(ctx, max(known.end, e.Start), e.End, known.room, r.throttle())
	if err != nil {
		return err
	}
	if grown < known.room {
		known.checked = e.End
		return nil
	}
	visible, ok, err := r.visibleBytes(ctx)
	if !ok {
		return err
	}
	excess, start, hidden := visible-limit, e.Start, r.state.Cursor(e.Start)
	if excess > 0 {
		err = scan(ctx, r.p.Log, r.throttle(), r.state.NextVisible(e.Start), e.End, func(m Record) bool {
			if hidden.Hides(m.Offset) {
				return true
			}
			if excess -= m.Size; excess >= 0 {
				start = m.Offset + 1
			}
			return excess > 0
		})
	}
	if limit == 0 {
		start = e.End
	}
	if err == nil {
		err = r.trim(ctx, start)
	}
	if err == nil {
		known.end, known.room, known.checked = e.End, max(limit-visible, limit/growthShare, 1), e.End
	}
	return err
}

// visibleBytes compacts the log, and returns the size of the records that stay visible. ok is false while
// the passes have not caught up. The size would then include superseded values, and evict would delete
// the only values of other keys to make room for them.
func (r *rewriteRound) visibleBytes(ctx context.Context) (size int64, ok bool, err error) {
	from := r.extent.Start
	if r.p.Settings().Config.Compact {
		if r.crowded() {
			return 0, false, nil
		}
		end, err := cleanable(ctx, r.p, r.extent, r.opts.Now().UnixMilli())
		if err == nil {
			err = r.pass(ctx, true)
		}
		if from, size = r.state.Clean(), r.n.keptBytes; err != nil || from < end {
			return 0, false, err
		}
	}
	rest, err := r.recordBytes(ctx, from)
	return size + rest, err == nil, err
}

// recordBytes returns the size of the visible records from an offset on. It reads them, so that the
// result has the same unit as a pass's count of kept bytes.
func (r *rewriteRound) recordBytes(ctx context.Context, from int64) (size int64, _ error) {
	hidden := r.state.Cursor(from)
	err := scan(ctx, r.p.Log, r.throttle(), r.state.NextVisible(from), r.extent.End, func(m Record) bool {
		if !hidden.Hides(m.Offset) {
			size += m.Size
		}
		return true
	})
	return size, err
}
