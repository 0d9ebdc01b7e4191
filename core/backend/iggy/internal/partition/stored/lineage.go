package stored

import (
	"cmp"
	"context"
	"errors"
	"time"

	iggcon "github.com/apache/iggy/foreign/go/contracts"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/bounds"
	"github.com/iggykafka/gateway/core/backend/iggy/message"
)

// Shortfall is what a poll has found out about a log that has lost records.
type Shortfall struct {
	// From is the first lost offset. End is where the log ends now, which new messages may have
	// moved beyond From.
	From, End message.Position
	// Noticed is for bounds.Lineage.Noticed.
	Noticed uint64
	// PartlyRestored is true if the records before From were missing too, and are back.
	PartlyRestored bool
}

// ObserveReuse handles a send that has got the offsets from base to end, although the log had
// reached base before. It returns nil if that loss is accepted.
func (l *Log) ObserveReuse(ctx context.Context, before bounds.PollStart, base, end message.Position) error {
	s, err := l.assess(ctx, before.Lineage, end)
	if s.From = min(s.From, base); err == nil {
		err = l.Loss.HandleTruncation(ctx, before, s)
	}
	if errors.Is(err, ErrTruncatedMeanwhile) {
		return nil
	}
	return err
}

// observeShort is observe for a log that ends below an offset that it has reached.
func (l *Log) observeShort(ctx context.Context, before bounds.PollStart, end message.Position) error {
	known := before.Lineage
	s, err := l.assess(ctx, known, end)
	switch {
	case err != nil || s.From < end:
	case !known.Lost:
		s.Noticed = l.Clock.Before(ctx, before.Began)
	case known.From < end:
		s.PartlyRestored, err = l.restored(ctx, known, end)
	}
	if err != nil {
		return err
	}
	return l.Loss.HandleTruncation(ctx, before, s)
}

// expiryMargin allows for an error in the estimate of the server's time.
const expiryMargin = time.Minute

// keepsFirst reports whether retention cannot have deleted the message at position 0. Nothing else tells
// a log that has lost its only message from one whose only message has expired: both look like a new log.
func (l *Log) keepsFirst(ctx context.Context, first bounds.Landmark) bool {
	t := l.Partition.Topic()
	switch {
	case t == nil, t.Retention.MaxSize != driver.Unlimited:
		return false
	case l.Hidden.Trimmed.Load() > 0, l.Bounds.Stored().Start > 0: // the limits may have been lower
		return false
	case t.Retention == driver.KeepAll:
		return true
	}
	now := l.Clock.Before(ctx, time.Now().Add(expiryMargin))
	return now > 0 && now-min(now, cmp.Or(first.Appended, t.CreatedAt())) < uint64(t.Retention.Expiry)
}

// assess finds out where the loss of a log begins that now ends at an offset.
func (l *Log) assess(ctx context.Context, known bounds.Lineage, end message.Position) (Shortfall, error) {
	d := Shortfall{From: end, End: end}
	if end == 0 || !known.First.Known() || known.Lost && known.From == 0 {
		return d, nil
	}
	first, err := l.peekOne(ctx, iggcon.FirstPollingStrategy())
	if err != nil {
		return d, err
	}
	replaced, err := l.replaced(ctx, known.First, first, end)
	if replaced {
		d.From = 0
	}
	return d, err
}

// replaced reports whether a log that began with one message is another log, now that it begins
// with first. Retention explains a later message. A replica that has deleted less explains an earlier
// one, if the known message still follows.
func (l *Log) replaced(ctx context.Context, known, first bounds.Landmark, end message.Position) (bool, error) {
	if !known.Known() || !first.Known() || first.Position > known.Position {
		return false, nil
	}
	if first.Position == known.Position || end <= known.Position {
		return !known.Is(first), nil
	}
	present, err := l.peekOne(ctx, iggcon.OffsetPollingStrategy(uint64(known.Position))) // #nosec G115 -- above first.Position
	return present.Position == known.Position && !known.Is(present), err
}

// restored reports whether a log that has reached an offset again has its former records up to there.
// A server can show a log as empty while it loads it, and an operator can put files back.
func (l *Log) restored(ctx context.Context, known bounds.Lineage, end message.Position) (bool, error) {
	if witness := known.Witness(); witness.Known() && witness.Position < end {
		present, err := l.peekOne(ctx, iggcon.OffsetPollingStrategy(uint64(witness.Position))) // #nosec G115 -- a wrong offset only finds nothing
		if err != nil || present.Position == witness.Position && present.Known() {
			return witness.Is(present), err
		}
	}
	// Release 0.4.0 stores no witness, and retention may have deleted it.
	if known.Noticed == 0 {
		return false, nil
	}
	last, err := l.peekOne(ctx, iggcon.OffsetPollingStrategy(uint64(end-1))) // #nosec G115 -- above known.From
	return last.Known() && last.Appended < known.Noticed, err
}

// Peek is Poll for the handling of a loss. The response does not affect the bounds.
func (l *Log) Peek(ctx context.Context, from iggcon.PollingStrategy, count uint32) (driver.Polled, error) {
	polled, err := l.send(ctx, from, count)
	return polled, l.PollError(err)
}

// peekOne returns the first message of a Peek, or none if it is missing or unreadable.
func (l *Log) peekOne(ctx context.Context, from iggcon.PollingStrategy) (bounds.Landmark, error) {
	polled, err := l.Peek(ctx, from, 1)
	defer polled.Release()
	if err != nil && !driver.Unreadable(err) {
		return bounds.Landmark{}, err
	}
	first, _ := landmarks(polled)
	return first, nil
}

// landmarks returns the first and the last message of a response, if it has any.
func landmarks(polled driver.Polled) (first, last bounds.Landmark) {
	if n := len(polled.Messages); n > 0 {
		return bounds.LandmarkOf(&polled.Messages[0]), bounds.LandmarkOf(&polled.Messages[n-1])
	}
	return first, last
}
