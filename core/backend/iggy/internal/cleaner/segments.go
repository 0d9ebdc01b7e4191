package cleaner

import (
	"context"
	"errors"
	"time"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/logstart"
	"github.com/iggykafka/gateway/core/backend/iggy/message"
	"github.com/iggykafka/gateway/core/backend/internal/compaction"
)

// This file deletes the leading segments of a log that is not rewritten, once all their records are hidden.
//
// A request to Iggy names a number of segments, but Iggy does not report where a segment ends. So the cleaner
// reads the log from its first stored offset, and adds up the sizes of the messages. Iggy seals a segment
// after the send that fills it. Once the sum has reached the segment size, the segment therefore ends no later
// than the current send. The scan may notice that end too late, but never too early, so a deletion of as many
// segments as it has counted removes only records that it has read.
//
// Iggy's statistics would be cheaper, but they only count all sealed segments, and not those below an offset.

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

// scanState says why the scan of a log's leading segments has stopped at its current offset.
type scanState uint8

const (
	// insideSegment means that nothing has stopped the scan. It continues when there is more to read.
	insideSegment scanState = iota
	// atVisibleRecord means that the record at this offset was visible. The scan continues once it is hidden.
	atVisibleRecord
	// atSegmentEnd means that a segment ends at or before this offset. The scan continues once that segment
	// has been counted, which requires that enough of the log follows it.
	atSegmentEnd
	// atSegmentEndAndVisibleRecord means both. Counting the segment leads to atVisibleRecord.
	atSegmentEndAndVisibleRecord
)

func (s scanState) isAtSegmentEnd() bool {
	return s == atSegmentEnd || s == atSegmentEndAndVisibleRecord
}

// reclaim is the progress of the scan for leading segments without a visible record. It is kept between
// rounds, so that hidden records are not read again.
type reclaim struct {
	state  *State // the state with which the scan last ran
	stored int64  // the log's first stored offset, at which the scan began

	next    int64 // the offset that the scan has reached; no message before it is visible
	stopped scanState
	// bytes is the size of the messages that the scan has read since it last counted a segment.
	bytes int64
	// appended is the append time of the last of those messages. Another time means that a new send begins.
	appended int64

	// segments is the number of segments that can be deleted. They all end before the offset before.
	segments uint32
	before   int64

	// shortAt is the extent's End at which too few bytes followed next. Until the log grows, asking
	// again would give the same result.
	shortAt int64
	// blockedUntil delays the next request after the server has ignored one.
	blockedUntil time.Time
}

// deleteSegments deletes leading segments that hold no visible record. It leaves a rewritten topic
// alone, because the records that supersede the hidden ones may not be synced.
func (c *Cleaner) deleteSegments(ctx context.Context, p Partition, r *reclaim) error {
	// A scan can overestimate where segments end, so a new scan after a deletion may find more of them.
	for total := uint32(0); total < segmentsPerRound; {
		deleted, err := c.deleteLeading(ctx, p, r)
		total += deleted
		if err != nil || deleted == 0 {
			return err
		}
	}
	return nil
}

// deleteLeading counts up to segmentsPerRound deletable segments, deletes them with one request, and
// returns their number.
func (c *Cleaner) deleteLeading(ctx context.Context, p Partition, r *reclaim) (uint32, error) {
	settings, state := p.Settings(), p.Log.State()
	if settings.SegmentSize == 0 || settings.Config.Rewrite {
		return 0, nil
	}
	extent, err := p.Log.Extent(ctx)
	if err != nil {
		return 0, err
	}
	r.resume(state, extent)
	if c.opts.Now().Before(r.blockedUntil) {
		return 0, nil
	}
	if err := c.countSegments(ctx, p.Log, r, extent, settings.SegmentSize); err != nil {
		return 0, err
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

// resume prepares the scan to continue with the current state. The scan begins again if the log has another
// first segment, or if the state no longer hides all that the scan has passed, as after a truncation.
func (r *reclaim) resume(state *State, extent Extent) {
	firstSegmentChanged := extent.Stored != r.stored
	passedVisibleOffset := state != r.state && state.NextVisible(extent.Start) < r.next
	if firstSegmentChanged || passedVisibleOffset {
		*r = reclaim{stored: extent.Stored, next: extent.Stored}
	}
	r.state = state
}

// countSegments advances the scan segment by segment. It counts a segment only if Options.KeepBytes follow it.
func (c *Cleaner) countSegments(ctx context.Context, log Log, r *reclaim, extent Extent, segmentSize int64) error {
	throttle := compaction.NewThrottle(c.opts.Rate)
	for r.segments < segmentsPerRound {
		if err := r.scan(ctx, log, throttle, extent, segmentSize, c.opts.KeepBytes); err != nil {
			return err
		}
		if !r.stopped.isAtSegmentEnd() {
			return nil
		}
		enoughFollows, err := r.followedBy(ctx, log, throttle, extent, c.opts.KeepBytes)
		if err != nil || !enoughFollows {
			return err
		}
		r.countSegment()
	}
	return nil
}

// countSegment adds the segment at whose end the scan has stopped to those that can be deleted.
func (r *reclaim) countSegment() {
	r.segments++
	r.before = r.next
	r.bytes = 0
	if r.stopped == atSegmentEndAndVisibleRecord {
		r.stopped = atVisibleRecord
	} else {
		r.stopped = insideSegment
	}
}

// scan reads on until it has passed the end of a segment or meets a visible record.
func (r *reclaim) scan(ctx context.Context, log Log, throttle *compaction.Throttle, extent Extent, segmentSize, keepBytes int64) error {
	hidden := r.state.Cursor(r.next)
	isVisible := func(offset int64) bool { return offset >= extent.Start && !hidden.Hides(offset) }

	stillStopped := r.stopped.isAtSegmentEnd() || (r.stopped == atVisibleRecord && isVisible(r.next))
	allStoredAreVisible := max(extent.Start, r.state.End()) <= r.stored
	if stillStopped || allStoredAreVisible || r.next >= extent.End {
		return nil
	}
	// If the log is too short to lose a segment, reading it would be wasted.
	restOfSegment := max(0, segmentSize-r.bytes)
	enoughFollows, err := r.followedBy(ctx, log, throttle, extent, keepBytes+restOfSegment)
	if !enoughFollows {
		return err
	}
	return scan(ctx, log, throttle, r.next, extent.End, func(m Record) bool {
		r.visit(m, isVisible(m.Offset), segmentSize)
		return r.stopped == insideSegment
	})
}

// visit moves the scan past a message, or stops it there.
func (r *reclaim) visit(m Record, visible bool, segmentSize int64) {
	beginsSend := m.Appended != r.appended
	segmentHasEnded := r.bytes >= segmentSize && beginsSend
	r.next = m.Offset
	switch {
	case segmentHasEnded && visible:
		r.stopped = atSegmentEndAndVisibleRecord
	case segmentHasEnded:
		r.stopped = atSegmentEnd
	case visible:
		r.stopped = atVisibleRecord
	default:
		r.stopped = insideSegment
		r.next++
		r.bytes += m.Size
		r.appended = m.Appended
	}
}

// followedBy reports whether the log has at least that many bytes from next on.
func (r *reclaim) followedBy(ctx context.Context, log Log, throttle *compaction.Throttle, extent Extent, bytes int64) (bool, error) {
	if r.shortAt == extent.End {
		return false, nil
	}
	size, err := log.Size(ctx, r.next, extent.End, bytes, throttle)
	if err != nil {
		return false, err
	}
	if size < bytes {
		r.shortAt = extent.End
		return false, nil
	}
	return true, nil
}

// hideGaps hides the offsets in the counted segments that have no message. No pass has read or hidden those,
// so State.LogStart would take them for deleted records, and move the log start offset.
func (r *reclaim) hideGaps(ctx context.Context, log Log, start int64) error {
	if r.state.NextVisible(start) >= r.before {
		return nil
	}
	hidden := newBuilder(r.state, start)
	hidden.hide(start, r.next)
	next, err := hidden.finish(r.state.progress())
	if err != nil {
		return err
	}
	if err := log.SaveState(ctx, r.state, next); err != nil {
		return err
	}
	r.state = next
	return nil
}
