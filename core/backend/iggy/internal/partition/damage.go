package partition

import (
	"context"
	"errors"
	"time"

	iggcon "github.com/apache/iggy/foreign/go/contracts"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/gaps"
	"github.com/iggykafka/gateway/core/backend/iggy/message"
)

// errOmitted is why an offset is skipped that the server omits without an error.
var errOmitted = errors.New("the server omits it from its responses")

// tornTail is the error of offsets that a torn or failed write may have left unreadable for
// good, and that no readable message follows. Consumers wait before them.
type tornTail struct {
	error
	offsets gaps.Range
}

func (t tornTail) Unwrap() error { return t.error }

// readRecovery deals with offsets that the server cannot read, or omits from its responses.
//
// Invariant: it declares an offset missing only if a later message is readable. Anything else
// may still appear, so readers wait before it: that is a tornTail.
type readRecovery struct {
	*identity
	bounds *logBounds
	hidden *hiddenOffsets
	log    *storedLog
}

// skip makes readers pass over unreadable offsets. It counts and logs them once.
func (d *readRecovery) skip(r gaps.Range, cause error) {
	if !d.hidden.gaps.AddMissing(r) {
		return
	}
	d.env.skipped.Add(r.Next - r.First)
	d.env.Log.Error("consumers skip messages that cannot be read",
		d.fields(zap.Int64("first", r.First), zap.Int64("last", r.Next-1), zap.Error(cause))...)
}

// isolateUnreadable bisects a range that cannot be polled, down to its first unreadable
// offset. It salvages that message, or else skips it if a later one is readable. If neither
// half fails, the error was temporary.
func (d *readRecovery) isolateUnreadable(ctx context.Context, r gaps.Range, budget *int) (salvaged message.Message, ok bool, err error) {
	// try returns the server's error as unreadable, and any other as err.
	try := func(first, next int64) (unreadable, err error) {
		*budget--
		_, err = d.log.pollAt(ctx, first, next-first)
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
	if salvaged, ok, err = d.log.salvage(ctx, r.First); ok {
		d.env.Log.Warn("recovered a message that polls by offset reject", d.fields(zap.Int64("offset", r.First))...)
		d.hidden.gaps.KeepSalvaged(salvaged)
	} else if err == nil {
		err = d.skipIfFollowed(ctx, r, unreadable)
	}
	return salvaged, ok, err
}

// skipIfFollowed skips an unreadable offset, or returns a tornTail.
func (d *readRecovery) skipIfFollowed(ctx context.Context, r gaps.Range, cause error) error {
	if err := d.log.pollEnd(ctx); err != nil {
		return err
	}
	followed, err := d.log.readable(ctx, r.Next)
	if err == nil && !followed {
		var later int64
		later, err = d.log.sampleReadable(ctx, r.Next, d.bounds.stored().End-1)
		followed = later >= 0
	}
	switch {
	case err != nil:
		return err
	case !followed:
		return tornTail{d.failedRead(r.First), r}
	}
	d.skip(r, cause)
	return nil
}

// explainOmission handles a response that lacks the requested offset, although the log ends
// after it. later are the messages that it has instead. Retention may have moved the start,
// the log may have a gap, or the server may omit the message. An omitted offset is skipped
// only if that lasts, and if a later message is present. Until then there are no messages.
func (d *readRecovery) explainOmission(ctx context.Context, at, until int64, later []message.Message) (messages []message.Message, skipped bool, err error) {
	bounds, err := d.log.probe(ctx)
	if err != nil {
		return nil, false, err
	}
	if at < bounds.Start {
		return nil, false, outOfRange(at, bounds)
	}
	if d.env.caps.SparseOffsets {
		skipped, err = d.skipUnassigned(ctx, at, bounds, later)
		return nil, skipped, err
	}
	// One message of a failed write makes the server return nothing for the whole range.
	later = between(later, at, until)
	for count := int64(2); count > 0 && len(later) == 0; count-- {
		polled, err := d.log.pollAt(ctx, at, count)
		if err != nil && !driver.Unreadable(err) {
			return nil, false, err
		}
		if later = between(polled.Messages, at, until); len(later) > 0 && offsetOf(&later[0]) == at {
			return later, false, nil
		}
	}
	if !d.hidden.gaps.Omitted(at, time.Now()) {
		return nil, false, nil
	}
	next := until
	if len(later) > 0 {
		next = offsetOf(&later[0])
	}
	if next, err = d.nextPresent(ctx, at, next); err != nil {
		return nil, false, err
	}
	if next == until && len(later) == 0 {
		present, err := d.nextPresent(ctx, until-1, bounds.End)
		if err != nil {
			return nil, false, err
		}
		if present >= bounds.End {
			return nil, false, tornTail{d.failedRead(at), gaps.Range{First: at, Next: until}}
		}
	}
	d.skip(gaps.Range{First: at, Next: next}, errOmitted)
	return nil, true, nil
}

// nextPresent returns the first offset after a missing one that has a message, or at most next.
func (d *readRecovery) nextPresent(ctx context.Context, missing, next int64) (int64, error) {
	for missing+1 < next {
		middle := missing + (next-missing)/2
		polled, err := d.log.pollAt(ctx, middle, 1)
		if err != nil && !driver.Unreadable(err) {
			return 0, err
		}
		switch {
		case err != nil: // it is present, but unreadable
			next = middle
		case len(polled.Messages) == 0:
			missing = middle
		case offsetOf(&polled.Messages[0]) > middle:
			missing, next = middle, min(next, offsetOf(&polled.Messages[0]))
		default:
			next = middle
		}
	}
	return next, nil
}

// skipUnassigned records the whole gap around an offset that a server with
// driver.Capabilities.SparseOffsets never assigned. Scans in both directions then cross the
// gap in one step, however wide it is. Nothing was lost, so nothing is logged or counted.
func (d *readRecovery) skipUnassigned(ctx context.Context, at int64, bounds backend.Bounds, later []message.Message) (skipped bool, err error) {
	if len(later) == 0 {
		return false, d.failedRead(at) // only a later message proves a gap
	}
	// Search backwards in steps that double, then by halves.
	low, first := bounds.Start, at
	for step := int64(1); low < first; step = min(2*step, pastEnd/2) {
		try := max(first-step, low+(first-low)/2)
		polled, err := d.log.pollAt(ctx, try, 1)
		if err != nil && !errors.Is(err, driver.ErrFailedRead) {
			return false, err
		}
		switch {
		case len(polled.Messages) == 0: // a failed read, so try may be before the gap
			low = try + 1
		case offsetOf(&polled.Messages[0]) < at:
			low = max(try, offsetOf(&polled.Messages[0])) + 1
		default:
			first = try
		}
	}
	d.hidden.gaps.AddMissing(gaps.Range{First: first, Next: offsetOf(&later[0])})
	return true, nil
}

// failedRead reports that the server returns nothing from an offset to the end of the log.
func (d *readRecovery) failedRead(at int64) error {
	d.env.FailedReads.Record(d.at, d.index, iggcon.OffsetPollingStrategy(uint64(at)))
	return driver.FailedRead(d.at, d.index)
}
