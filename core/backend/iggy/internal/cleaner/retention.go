package cleaner

import (
	"context"
	"math"
)

// This file applies retention.ms and retention.bytes to a partition that is rewritten. Other partitions
// leave that to package retention, which relies on Iggy's statistics. Those count hidden records and omit
// the base, whereas the limits must apply to the records that consumers see.

// growthShare limits how often the visible records are measured, because that takes a compaction pass. The next
// measurement waits until the log has grown by retention.bytes/growthShare, or longer if the visible records are far
// below the limit. With a limit of 100 MiB, it waits for 25 MiB if 90 MiB are visible, and for 60 MiB if 40 MiB are.
const growthShare = 4

// retained is what the cleaner remembers of a partition's retention between rounds.
type retained struct {
	// first is when the record at the log start offset was appended. Its key is that offset.
	first cached[int64, int64]
	// These fields keep evict from measuring the visible records in every round:
	//
	//   - limit is the retention.bytes for which the other three hold.
	//   - end is the offset up to which the visible records were last measured.
	//   - room is how many bytes must follow end before they are measured again. It is 0 until evict has run.
	//   - checked is an offset up to which the records after end are known to take less than room.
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
		// Nothing has been measured for this limit, so the first measurement is due once the whole log exceeds it.
		known.limit = limit
		known.end = e.Start
		known.room = min(limit, math.MaxInt64-1) + 1
		known.checked = e.Start
	}
	// There is no limit, or the log has not grown since the last check.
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
	start, err := r.startAfter(ctx, visible-limit)
	if err != nil {
		return err
	}
	if limit == 0 { // nothing is retained, not even the hidden offsets after the last visible record
		start = e.End
	}
	if err := r.trim(ctx, start); err != nil {
		return err
	}
	known.end = e.End
	known.room = max(limit-visible, limit/growthShare, 1)
	known.checked = e.End
	return nil
}

// startAfter returns the log start offset that drops as many of the oldest visible records as fit into excess bytes.
func (r *rewriteRound) startAfter(ctx context.Context, excess int64) (int64, error) {
	start := r.extent.Start
	if excess <= 0 {
		return start, nil
	}
	hidden := r.state.Cursor(start)
	err := scan(ctx, r.p.Log, r.throttle(), r.state.NextVisible(start), r.extent.End, func(m Record) bool {
		if hidden.Hides(m.Offset) {
			return true
		}
		excess -= m.Size
		if excess >= 0 {
			start = m.Offset + 1
		}
		return excess > 0
	})
	return start, err
}

// visibleBytes compacts the log, and returns the size of the records that stay visible. ok is false while
// the passes have not caught up. The size would then include superseded values, and evict would delete
// the only values of other keys to make room for them.
func (r *rewriteRound) visibleBytes(ctx context.Context) (size int64, ok bool, err error) {
	from := r.extent.Start
	if r.p.Settings().Config.Compact {
		// A pass would lengthen a list of hidden offsets that a rewrite has to shorten first.
		if r.crowded() {
			return 0, false, nil
		}
		end, err := cleanable(ctx, r.p, r.extent, r.opts.Now().UnixMilli())
		if err != nil {
			return 0, false, err
		}
		// Force a pass, even if none is due.
		if err := r.pass(ctx, true); err != nil {
			return 0, false, err
		}
		from = r.state.Clean()
		if from < end {
			return 0, false, nil
		}
		size = r.passNotes.keptBytes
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
