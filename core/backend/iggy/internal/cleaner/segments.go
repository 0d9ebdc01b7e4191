package cleaner

import (
	"context"
	"errors"
	"time"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/internal/compaction"
	"github.com/iggykafka/gateway/internal/util/backoff"
)

// Iggy deletes segments by count, does so asynchronously, and does not tell where they
// end. It seals a segment with the send that fills it, so reading from the first stored
// offset gives an upper bound on the end of each segment.
//
// The cleaner deletes one segment at a time, and only if the first two hold nothing
// visible. An earlier deletion, even one by a previous gateway process, can still be
// pending. If it completes just before the new request arrives, that request deletes
// the second segment.
const (
	emptySegmentsNeeded = 2
	// segmentsPerRound keeps one partition from delaying the others for long.
	segmentsPerRound = 16
	// The cleaner checks so often, and so far apart, whether a deletion has completed.
	deletionChecks   = 30
	deletionInterval = 100 * time.Millisecond
)

// reclaim is how far the leading segments of a log are known to hold nothing visible.
type reclaim struct {
	state    *State // that the last scan used
	stored   int64  // first offset of the first segment
	next     int64  // every message before it is hidden
	blocked  bool   // the message at next was visible
	segments int    // that end at or before next
	bytes    int64  // read since the last of them
	appended int64  // time of the last message read
	shortAt  int64  // the end of the log when too little of it followed next
	// retryAt delays the next request while the first segment is the same.
	retryAt time.Time
}

// deleteSegments deletes leading segments that hold no visible record.
func (c *Cleaner) deleteSegments(ctx context.Context, p Partition, r *reclaim) error {
	throttle := compaction.NewThrottle(c.opts.Rate)
	for range segmentsPerRound {
		segmentSize, state := p.Settings().SegmentSize, p.Log.State()
		if segmentSize == 0 {
			return nil
		}
		extent, err := p.Log.Extent(ctx)
		if err != nil {
			return err
		}
		// After a truncation the state is new, and the scan no longer proves anything.
		if extent.Stored != r.stored || state != r.state && state.NextVisible(extent.Start) < r.next {
			*r = reclaim{stored: extent.Stored, next: extent.Stored}
		}
		r.state = state
		if c.opts.Now().Before(r.retryAt) {
			return nil
		}
		if err := r.scan(ctx, p.Log, throttle, extent, segmentSize, c.opts.KeepBytes); err != nil || r.segments < emptySegmentsNeeded {
			return err
		}
		if long, err := r.followedBy(ctx, p.Log, throttle, extent, c.opts.KeepBytes); !long {
			return err
		}
		if deleted, err := c.deleteFirst(ctx, p, r, extent.Start); err != nil || !deleted {
			return err
		}
	}
	return nil
}

// scan reads on until it has passed enough segments or meets a visible record.
func (r *reclaim) scan(ctx context.Context, log Log, throttle *compaction.Throttle, extent Extent, segmentSize, keepBytes int64) error {
	hidden := r.state.Cursor(r.next)
	visible := func(offset int64) bool { return offset >= extent.Start && !hidden.Hides(offset) }
	if r.segments >= emptySegmentsNeeded || r.blocked && visible(r.next) || r.next >= extent.End || max(extent.Start, r.state.End()) <= r.stored {
		return nil
	}
	// Nothing is read of a log that is too short to lose a segment.
	if long, err := r.followedBy(ctx, log, throttle, extent, keepBytes+max(0, segmentSize-r.bytes)); !long {
		return err
	}
	return scan(ctx, log, throttle, r.next, extent.End, func(m Record) bool {
		if r.bytes >= segmentSize && m.Appended != r.appended {
			r.segments, r.bytes = r.segments+1, 0
		}
		r.next, r.blocked = m.Offset, visible(m.Offset)
		if r.blocked || r.segments >= emptySegmentsNeeded {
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

// deleteFirst deletes the first segment and reports whether it is gone.
func (c *Cleaner) deleteFirst(ctx context.Context, p Partition, r *reclaim, start int64) (bool, error) {
	// Offset gaps must be hidden too, or the deletion would move the log start.
	if r.state.NextVisible(start) < r.next {
		hidden := newBuilder(r.state, start)
		hidden.hide(start, r.next)
		next, err := hidden.finish(r.state.progress())
		if err != nil {
			return false, err
		}
		if err := p.Log.SaveState(ctx, r.state, next); err != nil {
			return false, err
		}
		r.state = next
	}
	if stored, err := p.Log.StoredStart(ctx); err != nil || stored != r.stored || p.Log.State() != r.state || p.Settings().SegmentSize == 0 {
		return false, err
	}
	err := p.Log.DeleteSegment(ctx)
	if !errors.Is(err, backend.ErrUnavailable) {
		// A native consumer's offset can block the deletion, and an unanswered request can still arrive.
		r.retryAt = c.opts.Now().Add(longBackoff)
	}
	if err != nil {
		return false, err
	}
	for range deletionChecks {
		if stored, err := p.Log.StoredStart(ctx); err != nil || stored != r.stored {
			return err == nil, err
		}
		if err := backoff.Sleep(ctx, deletionInterval); err != nil {
			return false, err
		}
	}
	return false, nil
}
