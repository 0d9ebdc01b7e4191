package cleaner

import (
	"context"
	"errors"
	"time"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/logstart"
	"github.com/iggykafka/gateway/core/backend/iggy/message"
	"github.com/iggykafka/gateway/core/backend/internal/compaction"
)

// Iggy deletes segments by count, and does not tell where they end. It seals a segment with the send
// that fills it, so reading from the first stored offset gives an upper bound on the end of each.
// That frees any part of a log, whereas Iggy's statistics can only count all sealed segments.

// Sample says that the first Count segments of a log that begins at First all end before End.
type Sample struct {
	First message.Position `json:"first"`
	End   message.Position `json:"end"`
	Count uint32           `json:"count"`
}

// ErrBlocked means that the server has accepted a deletion, and not executed it.
var ErrBlocked = logstart.ErrBlocked

// segmentsPerRound keeps one partition from delaying the others for long.
const segmentsPerRound = 16

// reclaim is how far the leading segments of a log are known to hold nothing visible.
type reclaim struct {
	state    *State // that the last scan used
	stored   int64  // first offset of the first segment
	next     int64  // every message before it is hidden
	visible  bool   // the message at next was
	sealed   bool   // one more segment than those below ends at or before next
	segments uint32 // that can be deleted
	before   int64  // they end before this offset
	bytes    int64  // read since the last segment
	appended int64  // time of the last message read
	shortAt  int64  // the end of the log when too little of it followed next
	// blockedUntil delays the next request while the first segment is the same.
	blockedUntil time.Time
}

// deleteSegments deletes leading segments that hold no visible record. It leaves a rewritten topic
// alone, because the records that supersede the hidden ones may not be synced.
func (c *Cleaner) deleteSegments(ctx context.Context, p Partition, r *reclaim) error {
	for total := uint32(0); total < segmentsPerRound; { // the bounds are generous, so more may follow
		deleted, err := c.deleteLeading(ctx, p, r)
		total += deleted
		if err != nil || deleted == 0 {
			return err
		}
	}
	return nil
}

// deleteLeading deletes as many as one scan finds, and returns their number.
func (c *Cleaner) deleteLeading(ctx context.Context, p Partition, r *reclaim) (uint32, error) {
	settings, state := p.Settings(), p.Log.State()
	if settings.SegmentSize == 0 || settings.Config.Rewrite {
		return 0, nil
	}
	extent, err := p.Log.Extent(ctx)
	if err != nil {
		return 0, err
	}
	// After a truncation the state is new, and the scan no longer proves anything.
	if extent.Stored != r.stored || state != r.state && state.NextVisible(extent.Start) < r.next {
		*r = reclaim{stored: extent.Stored, next: extent.Stored}
	}
	r.state = state
	if c.opts.Now().Before(r.blockedUntil) {
		return 0, nil
	}
	throttle := compaction.NewThrottle(c.opts.Rate)
	for r.segments < segmentsPerRound {
		if err := r.scan(ctx, p.Log, throttle, extent, settings.SegmentSize, c.opts.KeepBytes); err != nil {
			return 0, err
		}
		if !r.sealed {
			break
		}
		if long, err := r.followedBy(ctx, p.Log, throttle, extent, c.opts.KeepBytes); err != nil {
			return 0, err
		} else if !long {
			break
		}
		r.segments, r.before, r.sealed, r.bytes = r.segments+1, r.next, false, 0
	}
	if r.segments == 0 {
		return 0, nil
	}
	if err := r.hideGaps(ctx, p.Log, extent.Start); err != nil {
		return 0, err
	}
	err = p.Log.DeleteSegments(ctx, r.state, r.stored, r.before, r.segments)
	if errors.Is(err, ErrBlocked) {
		r.blockedUntil = c.opts.Now().Add(longBackoff)
	}
	return r.segments, err
}

// scan reads on until it has passed the end of a segment or meets a visible record.
func (r *reclaim) scan(ctx context.Context, log Log, throttle *compaction.Throttle, extent Extent, segmentSize, keepBytes int64) error {
	hidden := r.state.Cursor(r.next)
	visible := func(offset int64) bool { return offset >= extent.Start && !hidden.Hides(offset) }
	if r.sealed || r.visible && visible(r.next) || r.next >= extent.End || max(extent.Start, r.state.End()) <= r.stored {
		return nil
	}
	// Nothing is read of a log that is too short to lose a segment.
	if long, err := r.followedBy(ctx, log, throttle, extent, keepBytes+max(0, segmentSize-r.bytes)); !long {
		return err
	}
	return scan(ctx, log, throttle, r.next, extent.End, func(m Record) bool {
		r.next, r.visible, r.sealed = m.Offset, visible(m.Offset), r.bytes >= segmentSize && m.Appended != r.appended
		if r.visible || r.sealed {
			return false
		}
		r.next, r.bytes, r.appended = m.Offset+1, r.bytes+m.Size, m.Appended
		return true
	})
}

// followedBy reports whether the log has that many bytes from next on.
func (r *reclaim) followedBy(ctx context.Context, log Log, throttle *compaction.Throttle, extent Extent, bytes int64) (bool, error) {
	if r.shortAt == extent.End {
		return false, nil
	}
	size, err := log.Size(ctx, r.next, extent.End, bytes, throttle)
	if err == nil && size < bytes {
		r.shortAt = extent.End
	}
	return err == nil && size >= bytes, err
}

// hideGaps hides the offsets without a message in the segments, or their deletion would move the log start.
func (r *reclaim) hideGaps(ctx context.Context, log Log, start int64) error {
	if r.state.NextVisible(start) >= r.before {
		return nil
	}
	hidden := newBuilder(r.state, start)
	hidden.hide(start, r.next)
	next, err := hidden.finish(r.state.progress())
	if err == nil {
		err = log.SaveState(ctx, r.state, next)
	}
	if err == nil {
		r.state = next
	}
	return err
}
