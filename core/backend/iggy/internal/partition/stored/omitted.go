package stored

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/gaps"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/bounds"
	"github.com/iggykafka/gateway/core/backend/iggy/message"
)

// This file handles a response that lacks the requested position, without an error. A server with
// driver.Capabilities.SparseOffsets has never assigned that position, and skipUnassigned searches backwards for the
// beginning of the gap. Any other server omits a damaged message, and endOfOmission searches forwards for the end of the
// damage. A log that cannot have gaps is the exception (v010_index.go). damage.go has the overview.

// errOmitted is the cause that is logged when an omitted position is skipped.
var errOmitted = errors.New("the server omits it from its responses")

// explainOmission handles a response that lacks the requested position at, although the log ends after that position.
// later holds the messages that came instead. There are three explanations:
//
//   - Retention has deleted the position. The error is then backend.ErrOffsetOutOfRange.
//   - The server never assigned the position. The gap is recorded, and skipped is true.
//   - The server omits a damaged message. The position is skipped only once the omission has lasted for a while, and
//     only if a later message is present. Until then, the result is empty.
//
// If a smaller poll does return the position, the result is the messages of that poll.
func (d *Damage) explainOmission(ctx context.Context, at, until message.Position, later []message.Message) (messages []message.Message, skipped bool, err error) {
	b, err := d.IggyLog.PollStartAndEnd(ctx)
	if err != nil {
		return nil, false, err
	}
	if at < b.Start {
		return nil, false, fmt.Errorf("%w: Iggy has deleted the records", backend.ErrOffsetOutOfRange)
	}
	if d.IggyLog.dense() {
		return nil, false, d.failedRead()
	}
	if d.IggyLog.SparseOffsets {
		skipped, err = d.skipUnassigned(ctx, at, b, later)
		return nil, skipped, err
	}
	later = Between(later, at, until)
	if len(later) == 0 {
		if later, err = d.pollFewer(ctx, at, until); err != nil {
			return nil, false, err
		}
		if len(later) > 0 && message.PositionOf(&later[0]) == at {
			return later, false, nil
		}
	}
	if !d.Hidden.Gaps.Omitted(at, time.Now()) {
		return nil, false, nil
	}
	next, err := d.endOfOmission(ctx, at, until, b.End, later)
	if err != nil {
		return nil, false, err
	}
	d.Skip(gaps.Range{First: at, Next: next}, errOmitted)
	return nil, true, nil
}

// pollFewer polls for two messages, and then for one, and returns the first that it gets from at up to until. One message
// of a failed write makes the server return nothing for a whole range, although the message at the position may be intact.
func (d *Damage) pollFewer(ctx context.Context, at, until message.Position) ([]message.Message, error) {
	for _, count := range []int64{2, 1} {
		polled, err := d.IggyLog.PollAt(ctx, at, count)
		if err != nil && !driver.Unreadable(err) {
			return nil, err
		}
		if found := Between(polled.Messages, at, until); len(found) > 0 {
			return found, nil
		}
	}
	return nil, nil
}

// endOfOmission returns the first position after at that has a message, but no more than until. later has the messages
// that are known to lie between the two. If no message follows before logEnd, the error is a TornTail.
func (d *Damage) endOfOmission(ctx context.Context, at, until, logEnd message.Position, later []message.Message) (message.Position, error) {
	if len(later) > 0 {
		return d.nextPresent(ctx, at, message.PositionOf(&later[0]))
	}
	next, err := d.nextPresent(ctx, at, until)
	if err != nil || next != until {
		return next, err
	}
	// The whole range is omitted. It may be skipped only if a message lies beyond it.
	beyond, err := d.nextPresent(ctx, until-1, logEnd)
	if err != nil {
		return 0, err
	}
	if beyond >= logEnd {
		return 0, TornTail{Err: d.failedRead(), Range: gaps.Range{First: at, Next: until}}
	}
	return until, nil
}

// nextPresent bisects for the first position after missing that has a message. It returns next if there is none before.
func (d *Damage) nextPresent(ctx context.Context, missing, next message.Position) (message.Position, error) {
	for missing+1 < next {
		middle := missing + (next-missing)/2
		polled, err := d.IggyLog.PollAt(ctx, middle, 1)
		if err != nil && !driver.Unreadable(err) {
			return 0, err
		}
		switch {
		case err != nil: // it is present, but unreadable
			next = middle
		case len(polled.Messages) == 0:
			missing = middle
		case message.PositionOf(&polled.Messages[0]) > middle:
			missing, next = middle, min(next, message.PositionOf(&polled.Messages[0]))
		default:
			next = middle
		}
	}
	return next, nil
}

// skipUnassigned records the whole gap around a position that a server with
// driver.Capabilities.SparseOffsets never assigned. Scans in both directions then cross the
// gap in one step, however wide it is. Nothing was lost, so nothing is logged or counted.
func (d *Damage) skipUnassigned(ctx context.Context, at message.Position, b bounds.Extent, later []message.Message) (skipped bool, err error) {
	if len(later) == 0 { // only a later message proves a gap, unless a crash is known to have left it
		s := d.IggyLog.Bounds.Snapshot()
		next, vacant := s.Vacant(at)
		if !vacant {
			return false, d.failedRead()
		}
		d.Hidden.Gaps.AddMissing(gaps.Range{First: at, Next: next})
		return true, nil
	}
	// The gap ends at later[0], but may begin before at. Search backwards for its beginning, in steps that double, and
	// then by bisection. The positions from first on are known to be in the gap, and the search does not go below low.
	// A poll returns the first message from its position on. So if a poll of try returns one from at on, try is in the gap.
	low, first := b.Start, at
	for step := message.Position(1); low < first; step = min(2*step, bounds.PastEnd/2) {
		try := max(first-step, low+(first-low)/2)
		polled, err := d.IggyLog.PollAt(ctx, try, 1)
		if err != nil && !errors.Is(err, driver.ErrFailedRead) {
			return false, err
		}
		switch {
		case len(polled.Messages) == 0: // a failed read, so try may be before the gap
			low = try + 1
		case message.PositionOf(&polled.Messages[0]) < at:
			low = max(try, message.PositionOf(&polled.Messages[0])) + 1
		default:
			first = try
		}
	}
	d.Hidden.Gaps.AddMissing(gaps.Range{First: first, Next: message.PositionOf(&later[0])})
	return true, nil
}
