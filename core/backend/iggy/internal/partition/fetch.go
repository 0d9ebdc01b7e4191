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

// pollsPerFetch limits how long one fetch searches for unreadable messages. The next fetch
// continues from there.
const pollsPerFetch = 64

// errOmitted is why an offset is skipped that the server omits without an error.
var errOmitted = errors.New("the server omits it from its responses")

// tornTail is the error of offsets that a torn or failed write may have left unreadable for
// good, and that no readable message follows. Consumers wait before them.
type tornTail struct {
	error
	offsets gaps.Range
}

func (t tornTail) Unwrap() error { return t.error }

// fetch returns at most count messages from at up to, but excluding, until. It passes over
// gaps, late writes and unreadable messages. next is the offset after what it has covered, so without
// messages everything before next is a gap. It returns backend.ErrOffsetOutOfRange if the
// log turns out to start after at.
func (p *Partition) fetch(ctx context.Context, at, until int64, count int) (response driver.Polled, next int64, err error) {
	for budget := pollsPerFetch; budget > 0; {
		readable, gap := p.gaps.After(at)
		at = min(readable, until)
		n := min(int64(count), until-at, gap-at)
		if n <= 0 {
			break
		}
		if salvaged, ok := p.gaps.FirstSalvaged(gaps.Range{First: at, Next: at + n}); ok {
			if n = offsetOf(&salvaged) - at; n == 0 {
				return driver.Polled{Messages: p.fenceList().Drop([]message.Message{salvaged})}, at + 1, nil
			}
		}
		budget--
		polled, err := p.pollAt(ctx, at, n)
		switch {
		case errors.Is(err, driver.ErrReplyTooLarge) && n > 1:
			p.sizes.raise(float64(p.env.cfg.MaxReplyBytes) / float64(n))
			count = int(max(1, n/4))
			continue
		case driver.Unreadable(err):
			salvaged, ok, err := p.isolateUnreadable(ctx, gaps.Range{First: at, Next: at + n}, &budget)
			var tail tornTail
			switch {
			case errors.As(err, &tail) && tail.offsets.First > at:
				count = int(tail.offsets.First - at)
			case err != nil:
				return driver.Polled{}, at, err
			case ok && offsetOf(&salvaged) == at:
				return driver.Polled{Messages: p.fenceList().Drop([]message.Message{salvaged})}, at + 1, nil
			case ok:
				count = min(count, int(offsetOf(&salvaged)-at))
			}
			continue
		case err != nil:
			return driver.Polled{}, at, err
		}
		if later := between(polled.Messages, at, pastEnd); len(later) == 0 || offsetOf(&later[0]) > at {
			messages, skipped, err := p.explainOmission(ctx, at, until, later)
			if skipped {
				continue
			}
			if err != nil || len(messages) == 0 {
				return driver.Polled{}, at, err
			}
			polled = driver.Polled{Current: polled.Current, Messages: messages} // of another response
		}
		polled.Messages = between(polled.Messages, at, until)
		if p.env.caps.SparseOffsets {
			// A poll counts messages, so after a gap it can reach discarded offsets.
			polled.Messages = between(polled.Messages, at, gap)
		}
		p.sizes.sample(polled.Messages)
		next = offsetOf(&polled.Messages[len(polled.Messages)-1]) + 1
		polled.Messages = p.fenceList().Drop(polled.Messages)
		return polled, next, nil
	}
	return driver.Polled{}, at, nil
}

// skip makes readers pass over unreadable offsets. It counts and logs them once.
func (p *Partition) skip(r gaps.Range, cause error) {
	if !p.gaps.AddMissing(r) {
		return
	}
	p.env.skipped.Add(r.Next - r.First)
	p.env.Log.Error("consumers skip messages that cannot be read",
		p.fields(zap.Int64("first", r.First), zap.Int64("last", r.Next-1), zap.Error(cause))...)
}

// isolateUnreadable bisects a range that cannot be polled, down to its first unreadable
// offset. It salvages that message, or else skips it if a later one is readable. If neither
// half fails, the error was temporary.
func (p *Partition) isolateUnreadable(ctx context.Context, r gaps.Range, budget *int) (salvaged message.Message, ok bool, err error) {
	// try returns the server's error as unreadable, and any other as err.
	try := func(first, next int64) (unreadable, err error) {
		*budget--
		_, err = p.pollAt(ctx, first, next-first)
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
	if salvaged, ok, err = p.salvage(ctx, r.First); ok {
		p.env.Log.Warn("recovered a message that polls by offset reject", p.fields(zap.Int64("offset", r.First))...)
		p.gaps.KeepSalvaged(salvaged)
	} else if err == nil {
		err = p.skipIfFollowed(ctx, r, unreadable)
	}
	return salvaged, ok, err
}

// skipIfFollowed skips an unreadable offset, or returns a tornTail.
func (p *Partition) skipIfFollowed(ctx context.Context, r gaps.Range, cause error) error {
	if err := p.pollEnd(ctx); err != nil {
		return err
	}
	followed, err := p.readable(ctx, r.Next)
	if err == nil && !followed {
		var later int64
		later, err = p.sampleReadable(ctx, r.Next, p.stored().End-1)
		followed = later >= 0
	}
	switch {
	case err != nil:
		return err
	case !followed:
		return tornTail{p.failedRead(r.First), r}
	}
	p.skip(r, cause)
	return nil
}

// salvage returns the message at an offset that polls reject, if the driver can find it.
// An error says nothing about the message.
func (p *Partition) salvage(ctx context.Context, offset int64) (m message.Message, ok bool, err error) {
	if p.env.caps.TornWrites == nil {
		return m, false, nil
	}
	m, ok, err = p.env.caps.TornWrites.Salvage(ctx, p.at, p.index, uint64(offset), uint64(p.stored().Start))
	return m, ok, p.pollError(err)
}

// explainOmission handles a response that lacks the requested offset, although the log ends
// after it. later are the messages that it has instead. Retention may have moved the start,
// the log may have a gap, or the server may omit the message. An omitted offset is skipped
// only if that lasts, and if a later message is present. Until then there are no messages.
func (p *Partition) explainOmission(ctx context.Context, at, until int64, later []message.Message) (messages []message.Message, skipped bool, err error) {
	bounds, err := p.probe(ctx)
	if err != nil {
		return nil, false, err
	}
	if at < bounds.Start {
		return nil, false, outOfRange(at, bounds)
	}
	if p.env.caps.SparseOffsets {
		skipped, err = p.skipUnassigned(ctx, at, bounds, later)
		return nil, skipped, err
	}
	// One message of a failed write makes the server return nothing for the whole range.
	later = between(later, at, until)
	for count := int64(2); count > 0 && len(later) == 0; count-- {
		polled, err := p.pollAt(ctx, at, count)
		if err != nil && !driver.Unreadable(err) {
			return nil, false, err
		}
		if later = between(polled.Messages, at, until); len(later) > 0 && offsetOf(&later[0]) == at {
			return later, false, nil
		}
	}
	if !p.gaps.Omitted(at, time.Now()) {
		return nil, false, nil
	}
	next := until
	if len(later) > 0 {
		next = offsetOf(&later[0])
	}
	if next, err = p.nextPresent(ctx, at, next); err != nil {
		return nil, false, err
	}
	if next == until && len(later) == 0 {
		present, err := p.nextPresent(ctx, until-1, bounds.End)
		if err != nil {
			return nil, false, err
		}
		if present >= bounds.End {
			return nil, false, tornTail{p.failedRead(at), gaps.Range{First: at, Next: until}}
		}
	}
	p.skip(gaps.Range{First: at, Next: next}, errOmitted)
	return nil, true, nil
}

// nextPresent returns the first offset after a missing one that has a message, or at most next.
func (p *Partition) nextPresent(ctx context.Context, missing, next int64) (int64, error) {
	for missing+1 < next {
		middle := missing + (next-missing)/2
		polled, err := p.pollAt(ctx, middle, 1)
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
func (p *Partition) skipUnassigned(ctx context.Context, at int64, bounds backend.Bounds, later []message.Message) (skipped bool, err error) {
	if len(later) == 0 {
		return false, p.failedRead(at) // only a later message proves a gap
	}
	// Search backwards in steps that double, then by halves.
	low, first := bounds.Start, at
	for step := int64(1); low < first; step = min(2*step, pastEnd/2) {
		try := max(first-step, low+(first-low)/2)
		polled, err := p.pollAt(ctx, try, 1)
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
	p.gaps.AddMissing(gaps.Range{First: first, Next: offsetOf(&later[0])})
	return true, nil
}

// failedRead reports that the server returns nothing from an offset to the end of the log.
func (p *Partition) failedRead(at int64) error {
	p.env.FailedReads.Record(p.at, p.index, iggcon.OffsetPollingStrategy(uint64(at)))
	return driver.FailedRead(p.at, p.index)
}
