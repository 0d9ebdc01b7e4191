package stored

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/gaps"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/bounds"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/part"
	"github.com/iggykafka/gateway/core/backend/iggy/message"
)

// errOmitted is why an offset is skipped that the server omits without an error.
var errOmitted = errors.New("the server omits it from its responses")

// Salvager is the part of driver.TornWrites that readers use.
type Salvager interface {
	Salvage(ctx context.Context, t driver.Topic, partition uint32, offset, logStart uint64) (m message.Message, found bool, err error)
}

// Damage deals with offsets that the server cannot read, or omits from its responses.
//
// Invariant: it declares an offset missing only if a later message is readable. Anything else
// may still appear, so readers wait before it: that is a TornTail.
type Damage struct {
	Partition     *part.Identity
	Hidden        *bounds.Hidden
	IggyLog       *Log
	Salvager      Salvager
	SparseOffsets bool // the server's capability
	// FailedReads gets the failed reads that the server does not report as such.
	FailedReads *FailedReads
	Skipped     *atomic.Int64 // counts messages
}

// Skip makes readers pass over unreadable offsets. It counts and logs them once.
func (d *Damage) Skip(r gaps.Range, cause error) {
	if !d.Hidden.Gaps.AddMissing(r) {
		return
	}
	d.Skipped.Add(r.Len())
	d.Partition.Log.Error("consumers skip messages that cannot be read",
		zap.Int64("first", int64(r.First)), zap.Int64("last", int64(r.Next-1)), zap.Error(cause))
}

// isolateUnreadable bisects a range that cannot be polled, down to its first unreadable
// offset. It salvages that message, or else skips it if a later one is readable. If neither
// half fails, the error was temporary.
func (d *Damage) isolateUnreadable(ctx context.Context, r gaps.Range, budget *int) (salvaged message.Message, ok bool, err error) {
	// try returns the server's error as unreadable, and any other as err.
	try := func(first, next message.Position) (unreadable, err error) {
		*budget--
		_, err = d.IggyLog.PollAt(ctx, first, int64(next-first))
		switch {
		case driver.Unreadable(err):
			return err, nil
		case errors.Is(err, driver.ErrReplyTooLarge):
			return nil, nil // so the server could read it
		}
		return nil, err
	}
	for r.Next-r.First > 1 {
		middle := r.First + (r.Next-r.First)/2
		unreadable, err := try(r.First, middle)
		if err != nil {
			return salvaged, false, err
		}
		if unreadable != nil {
			r.Next = middle
			continue
		}
		if unreadable, err = try(middle, r.Next); err != nil || unreadable == nil {
			return salvaged, false, err
		}
		r.First = middle
	}
	// Every consumer will lose this offset, so check it again.
	unreadable, err := try(r.First, r.Next)
	if err != nil || unreadable == nil {
		return salvaged, false, err
	}
	*budget -= 2
	if salvaged, ok, err = d.Salvage(ctx, r.First); ok {
		d.Partition.Log.Warn("recovered a message that polls by offset reject", zap.Int64("offset", int64(r.First)))
		d.Hidden.Gaps.KeepSalvaged(salvaged)
	} else if err == nil {
		err = d.skipIfFollowed(ctx, r, unreadable)
	}
	return salvaged, ok, err
}

// skipIfFollowed skips an unreadable offset, or returns a TornTail.
func (d *Damage) skipIfFollowed(ctx context.Context, r gaps.Range, cause error) error {
	if err := d.IggyLog.PollEnd(ctx); err != nil {
		return err
	}
	followed, err := d.IggyLog.Readable(ctx, r.Next)
	if err == nil && !followed {
		var later message.Position
		later, err = d.IggyLog.SampleReadable(ctx, r.Next, d.IggyLog.Bounds.Positions().End-1)
		followed = later >= 0
	}
	switch {
	case err != nil:
		return err
	case !followed:
		return TornTail{Err: d.failedRead(), Range: r}
	}
	d.Skip(r, cause)
	return nil
}

// explainOmission handles a response that lacks the requested offset, although the log ends
// after it. later are the messages that it has instead. Retention may have moved the start,
// the log may have a gap, or the server may omit the message. An omitted offset is skipped
// only if that lasts, and if a later message is present. Until then there are no messages.
func (d *Damage) explainOmission(ctx context.Context, at, until message.Position, later []message.Message) (messages []message.Message, skipped bool, err error) {
	b, err := d.IggyLog.PollStartAndEnd(ctx)
	if err != nil {
		return nil, false, err
	}
	if at < b.Start {
		return nil, false, fmt.Errorf("%w: Iggy has deleted the records", backend.ErrOffsetOutOfRange)
	}
	if d.SparseOffsets {
		skipped, err = d.skipUnassigned(ctx, at, b, later)
		return nil, skipped, err
	}
	// One message of a failed write makes the server return nothing for the whole range.
	later = Between(later, at, until)
	for count := int64(2); count > 0 && len(later) == 0; count-- {
		polled, err := d.IggyLog.PollAt(ctx, at, count)
		if err != nil && !driver.Unreadable(err) {
			return nil, false, err
		}
		if later = Between(polled.Messages, at, until); len(later) > 0 && message.PositionOf(&later[0]) == at {
			return later, false, nil
		}
	}
	if !d.Hidden.Gaps.Omitted(at, time.Now()) {
		return nil, false, nil
	}
	next := until
	if len(later) > 0 {
		next = message.PositionOf(&later[0])
	}
	if next, err = d.nextPresent(ctx, at, next); err != nil {
		return nil, false, err
	}
	if next == until && len(later) == 0 {
		present, err := d.nextPresent(ctx, until-1, b.End)
		if err != nil {
			return nil, false, err
		}
		if present >= b.End {
			return nil, false, TornTail{Err: d.failedRead(), Range: gaps.Range{First: at, Next: until}}
		}
	}
	d.Skip(gaps.Range{First: at, Next: next}, errOmitted)
	return nil, true, nil
}

// nextPresent returns the first offset after a missing one that has a message, or at most next.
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

// skipUnassigned records the whole gap around an offset that a server with
// driver.Capabilities.SparseOffsets never assigned. Scans in both directions then cross the
// gap in one step, however wide it is. Nothing was lost, so nothing is logged or counted.
func (d *Damage) skipUnassigned(ctx context.Context, at message.Position, b bounds.Extent, later []message.Message) (skipped bool, err error) {
	if len(later) == 0 {
		return false, d.failedRead() // only a later message proves a gap
	}
	// Search backwards in steps that double, then by halves.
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

// failedRead reports that the server returns nothing from an offset to the end of the log.
func (d *Damage) failedRead() error {
	d.FailedReads.Record(d.Partition.IggyTopic, d.Partition.Index)
	return driver.FailedRead(d.Partition.IggyTopic, d.Partition.Index)
}

// Salvage returns the message at an offset that polls reject, if the driver can find it.
// An error says nothing about the message.
func (d *Damage) Salvage(ctx context.Context, offset message.Position) (m message.Message, ok bool, err error) {
	m, ok, err = d.Salvager.Salvage(ctx, d.Partition.IggyTopic, d.Partition.Index, uint64(offset), uint64(d.IggyLog.Bounds.Positions().Start))
	return m, ok, d.IggyLog.PollError(err)
}
