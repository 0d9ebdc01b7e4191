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
// those below the start are ignored: retention may have overtaken the member.
func (w *Window) Acknowledge(cfg Config, member string, now time.Time, acks []Ack) error {
	return w.acknowledge(cfg, member, now, acks, func(s *span) { w.release(cfg, s) })
}

func (w *Window) acknowledge(cfg Config, member string, now time.Time, acks []Ack, release func(*span)) error {
	for _, a := range acks {
		if err := w.check(cfg, member, a); err != nil {
			return err
		}
	}
	for _, a := range acks {
		w.update(a.Range, func(s *span) {
			switch a.Type {
			case Gap, Accept:
				s.status = status{state: done}
			case Release:
				release(s)
			case Reject:
				s.fail(cfg, rejected)
			case Renew:
				s.until = now.Add(cfg.LockDuration)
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
		if w.spans[i].state != acquired {
			return ErrNotAcquired
		}
		if w.spans[i].member != member {
			return ErrNotOwner
		}
	}
	return nil
}

func (s *status) heldBy(member string) bool { return s.state == acquired && s.member == member }

// release makes a span available again, or fails it if it has reached the delivery limit.
func (w *Window) release(cfg Config, s *span) {
	if s.deliveries < cfg.DeliveryLimit {
		s.status = status{deliveries: s.deliveries}
		return
	}
	s.fail(cfg, exhausted)
	if s.state == done {
		w.dropped = append(w.dropped, s.Range)
	}
}

// TakeDropped returns the ranges that have reached the delivery limit since its last call, and that are done
// without a dead letter.
func (w *Window) TakeDropped() []Range {
	dropped := w.dropped
	w.dropped = nil
	return dropped
}

// fail gives up a span's records. They await the dead-letter topic if the group has one, and are done otherwise.
func (s *span) fail(cfg Config, why state) {
	if cfg.DeadLetter {
		s.status = status{state: why, deliveries: s.deliveries}
		return
	}
	s.status = status{state: done}
}

// Expire releases the locks that have timed out, and reports whether there were any.
func (w *Window) Expire(cfg Config, now time.Time) bool {
	expired := func(s *span) bool { return s.state == acquired && !now.Before(s.until) }
	return w.unlockIf(expired, func(s *span) { w.release(cfg, s) })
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
		w.release(cfg, s)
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

func (s *span) undo() { s.status = status{deliveries: s.deliveries - 1, pause: s.pause} }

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
