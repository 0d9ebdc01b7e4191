package window

import (
	"errors"
	"math"
	"time"
)

const maxDeliveries = math.MaxInt16

// AckType is what a member has done with a record. The values are the protocol's.
type AckType int8

// The acknowledgement types.
const (
	Gap AckType = iota // the offset has no record
	Accept
	Release
	Reject
	Renew
)

// Ack acknowledges a range.
type Ack struct {
	Range
	Type AckType
}

// The errors of Acknowledge.
var (
	ErrNothingInFlight = errors.New("no record of the partition is in flight")
	ErrNotDelivered    = errors.New("the offset is beyond the records that have been delivered")
	ErrNotAcquired     = errors.New("the record is not acquired: its lock has expired, or it has been acknowledged")
	ErrNotOwner        = errors.New("another member has acquired the record")
	ErrRenewDisabled   = errors.New("share.renew.acknowledge.enable is false for the group")
)

// Acknowledge applies all acknowledgements or none. They are ascending and disjoint. As in Kafka,
// those below the start are ignored. So are those of any other record that is done, because a member
// whose lock had expired may have finished it; see silence.go.
func (w *Window) Acknowledge(cfg Config, member string, now time.Time, acks []Ack) error {
	return w.acknowledge(cfg, member, now, acks, func(s *span) { w.release(cfg, now, s) })
}

func (w *Window) acknowledge(cfg Config, member string, now time.Time, acks []Ack, release func(*span)) error {
	for _, a := range acks {
		if err := w.check(cfg, member, a); err != nil {
			return err
		}
	}
	for _, a := range acks {
		w.update(a.Range, func(s *span) {
			switch {
			case s.state == done:
			case a.Type == Gap:
				s.status = status{state: done}
			case a.Type == Accept:
				s.status = status{state: done}
				w.successes = min(w.successes+s.Len(), maxSuccesses)
			case a.Type == Reject:
				s.reject(cfg)
			case a.Type == Renew:
				s.until = now.Add(cfg.LockDuration)
			case s.heldBy(member):
				release(s)
			default: // a late release: the expiry has released the record already
				s.silence.deliveries = 0
			}
		})
	}
	w.normalize()
	return nil
}

func (w *Window) check(cfg Config, member string, a Ack) error {
	switch {
	case a.Last < w.start:
		return nil
	case len(w.spans) == 0:
		return ErrNothingInFlight
	case a.Last >= w.end():
		return ErrNotDelivered
	case a.Type == Renew && !cfg.Renew:
		return ErrRenewDisabled
	}
	for i := w.find(a.First); i < len(w.spans) && w.spans[i].First <= a.Last; i++ {
		switch s := &w.spans[i]; {
		case s.state == done, a.Type != Renew && s.silence.awaits(member):
		case s.state != acquired:
			return ErrNotAcquired
		case s.member != member:
			return ErrNotOwner
		}
	}
	return nil
}

func (s *status) heldBy(member string) bool { return s.state == acquired && s.member == member }

// release ends a delivery that its member has reported as failed.
func (w *Window) release(cfg Config, now time.Time, s *span) {
	s.silence.deliveries = 0
	w.unlock(cfg, now, s)
}

// abandon ends a delivery that its member has not acknowledged.
func (w *Window) abandon(cfg Config, now time.Time, s *span) {
	s.silence.deliveries = min(s.silence.deliveries+1, cfg.DeliveryLimit)
	w.unlock(cfg, now, s)
}

// unlock makes a span available again, unless it has reached the delivery limit.
func (w *Window) unlock(cfg Config, now time.Time, s *span) {
	switch {
	case s.deliveries < cfg.DeliveryLimit:
		s.status = status{deliveries: s.deliveries, silence: s.silence}
	case cfg.DeadLetter:
		s.rest(cfg, now, exhausted)
	case s.deservesRetry(cfg):
		w.keep(cfg, now, s)
	default:
		w.drop(s, Exhausted)
	}
}

// Fate is what has become of records at the delivery limit that get no dead letter.
type Fate uint8

// The fates.
const (
	Kept       Fate = iota // they will be delivered again
	Exhausted              // they are dropped
	CrowdedOut             // they are dropped, because too many are kept
)

// Failure is a range that has reached the delivery limit, and gets no dead letter.
type Failure struct {
	Range
	Fate Fate
}

// TakeFailures returns the failures since its last call.
func (w *Window) TakeFailures() []Failure {
	failures := w.failures
	w.failures = nil
	return failures
}

func (w *Window) drop(s *span, why Fate) {
	s.status = status{state: done}
	w.failures = append(w.failures, Failure{s.Range, why})
}

// reject gives up a span's records. They await the dead-letter topic if the group has one, and are done otherwise.
func (s *span) reject(cfg Config) {
	if cfg.DeadLetter {
		s.status = status{state: rejected, deliveries: s.deliveries}
		return
	}
	s.status = status{state: done}
}

// Expire releases the locks that have timed out, and reports whether there were any.
func (w *Window) Expire(cfg Config, now time.Time) bool {
	expired := func(s *span) bool { return s.state == acquired && !now.Before(s.until) }
	return w.unlockIf(expired, func(s *span) {
		s.silence.await(s.member)
		w.abandon(cfg, now, s)
	})
}

func (w *Window) unlockIf(matches func(*span) bool, unlock func(*span)) (released bool) {
	for i := range w.spans {
		if s := &w.spans[i]; matches(s) {
			unlock(s)
			released = true
		}
	}
	if released {
		w.normalize()
	}
	return released
}

// Withhold releases records that a member has acquired but may not see. The delivery counts.
func (w *Window) Withhold(cfg Config, member string, now time.Time, ranges []Delivered) {
	w.takeBack(member, ranges, func(s *span) {
		earlier := s.pause.withheld
		w.abandon(cfg, now, s)
		if s.state == available {
			s.pause.withheld = earlier.with(member, now)
		}
	})
}

// Undo releases records that a member has acquired but was not sent. The delivery does not count.
func (w *Window) Undo(member string, ranges []Delivered) {
	w.takeBack(member, ranges, (*span).undo)
}

// UndoAll is Undo for all locks of a member. It reports whether there were any.
func (w *Window) UndoAll(member string) bool {
	return w.unlockIf(func(s *span) bool { return s.heldBy(member) }, (*span).undo)
}

func (s *span) undo() {
	s.status = status{deliveries: s.deliveries - 1, pause: s.pause, silence: s.silence}
}

// takeBack calls change for the parts of ranges that the member still holds from that same delivery.
func (w *Window) takeBack(member string, ranges []Delivered, change func(*span)) {
	for _, d := range ranges {
		w.update(d.Range, func(s *span) {
			if s.heldBy(member) && s.deliveries == d.Count {
				change(s)
			}
		})
	}
	w.normalize()
}

// DeadLetter is a range that awaits the dead-letter topic.
type DeadLetter struct {
	Delivered
	// Rejected is false if the records have reached the delivery limit.
	Rejected bool
}

// DeadLetters returns the ranges that await the dead-letter topic, in ascending order.
func (w *Window) DeadLetters() (letters []DeadLetter) {
	for _, s := range w.spans {
		if s.state == rejected || s.state == exhausted {
			letters = append(letters, DeadLetter{Delivered{s.Range, s.deliveries}, s.state == rejected})
		}
	}
	return letters
}

// DeadLettered finishes the offsets in r that await the dead-letter topic.
func (w *Window) DeadLettered(r Range) {
	w.update(r, func(s *span) {
		if s.state == rejected || s.state == exhausted {
			s.status = status{state: done}
		}
	})
	w.normalize()
}
