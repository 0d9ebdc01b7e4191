package loss

import (
	"github.com/iggykafka/gateway/core/backend/iggy/internal/logend"
	"github.com/iggykafka/gateway/core/backend/iggy/message"
)

// This file tells a crash of a single server 0.10 from a restored snapshot. Say that a log had reached position 5, the
// snapshot ends at 2, and a native client writes two messages before the gateway polls. The log then ends at 4, as if a
// crash had lost one message. Only the append times show that the messages at 2 and 3 are not the former ones.

// Survivors is the messages before a new loss, which may have been written in place of other lost ones.
type Survivors struct {
	Shortfall Shortfall
	// Last is the latest message that was known before the loss, if any.
	Last logend.Landmark
	// CompleteBy is a time of the server, in µs, by which the log had all its former messages, or 0 if that is unknown.
	CompleteBy uint64
}

// diagnose extends the loss to the messages that are too recent to be the former ones.
func (v Survivors) diagnose(q *inquiry) Verdict {
	s := v.Shortfall
	if first := v.firstReplaced(q); first < s.FirstLost {
		s.FirstLost = first
		s.NoticedAt = 0 // the new messages are older than that, and would pass for restored ones
	}
	return s.report()
}

// firstReplaced returns the position at which the former messages end. It prefers Last, which needs no estimate of the
// server's clock, but says nothing about later positions.
func (v Survivors) firstReplaced(q *inquiry) message.Position {
	end := v.Shortfall.FirstLost
	if v.Last.Appended > 0 {
		covered := min(end, v.Last.Position+1)
		first := q.endAtTime(v.Last.Appended, covered)
		if first < covered || covered == end {
			return first
		}
	}
	if v.CompleteBy == 0 {
		return end
	}
	return q.endAtTime(v.CompleteBy, end)
}

// endAtTime returns limit, unless the message just before it was appended after a time. It then bisects for the
// position after the last message that was appended by that time.
func (q *inquiry) endAtTime(appended uint64, limit message.Position) message.Position {
	if limit == 0 {
		return 0
	}
	if last := q.messageFrom(limit - 1); last.Position >= limit || last.Appended <= appended {
		return limit
	}
	low, high := message.Position(0), limit-1
	for low < high {
		middle := low + (high-low)/2
		if m := q.messageFrom(middle); m.Known() && m.Appended <= appended {
			low = min(m.Position+1, high)
		} else {
			high = middle
		}
	}
	return low
}
