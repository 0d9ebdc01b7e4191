package bounds

import (
	"time"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/clock"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/logend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/logstart"
	"github.com/iggykafka/gateway/core/backend/iggy/message"
	"github.com/iggykafka/gateway/core/backend/watch"
)

// Most of these methods only pass an event to the logend.Machine, whose method has the details.

// change runs an event that has no actions.
func (t *Tracker) change(event func()) {
	t.mu.Lock()
	defer t.mu.Unlock()
	event()
}

// step runs an event, and carries out its actions. A new epoch begins under the lock, so that no reader sees an
// offset before its epoch. Consumers are woken without it.
func (t *Tracker) step(event func() logend.Actions) (todo logend.Actions) {
	t.change(func() {
		if todo = event(); todo.EnterEpoch {
			t.History.enter(todo.Offset)
		}
	})
	if todo.Wake {
		t.Watchers.Wake()
	}
	return todo
}

// BeginPoll is called before a poll or a send, whose response may contradict what is known.
func (t *Tracker) BeginPoll() logend.PollStart {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.polled {
		t.polled = true
		t.end.LoadFloor(t.proof())
	}
	return t.end.BeginPoll(time.Now())
}

// ObserveEnd records the end that a poll has shown. It returns false instead if a loss was found or accepted since
// the poll began.
func (t *Tracker) ObserveEnd(poll logend.PollStart, end message.Position, certain bool) (counts bool) {
	t.step(func() (todo logend.Actions) {
		todo, counts = t.end.Observe(poll, end, certain)
		return todo
	})
	return counts
}

// ObserveStart records the start that a poll has shown. It is limited to the end, in case the log was truncated meanwhile.
func (t *Tracker) ObserveStart(start message.Position, first logstart.FirstMessage, began time.Time) (stored Extent) {
	t.step(func() logend.Actions {
		stored = Extent{Start: min(start, t.end.End), End: t.end.End}
		return logend.Actions{Wake: t.start.Observe(stored.Start, first, began)}
	})
	return stored
}

// ObserveMessages notes the first and the last message of a response or a send. fromStart is true if a poll has asked
// for the first message of the log.
func (t *Tracker) ObserveMessages(truncations int, first, last logend.Landmark, fromStart bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	atStart := !t.start.StartAt.IsZero() && first.Position == t.start.Start
	t.end.ObserveMessages(truncations, first, last, fromStart || atStart && !t.end.Lineage.First.Known())
}

// NoteCompared records that a poll from the start has found the known log.
func (t *Tracker) NoteCompared(poll logend.PollStart) {
	t.change(func() { t.start.Compare(poll.Began) })
}

// CheckContinuity takes the end and the first message, if any, of a response that does not begin at the log's start.
//
// A reader has reached position 50 of 100. A native client purges the topic and writes 100 other messages, all
// between two checks of the statistics. The reader's next poll then looks normal, but continues in another log. Only
// the log's first message shows that, so the start is doubted, and the reader polls for it before it goes on.
//
// That would double every reader's polls, so it takes one of two signs. Either the log is longer than the gateway's own
// writes explain. Or the response begins at a known position, but its append time does not prove that the message was
// there when the start was last compared. A wrong clock thus costs at most one more poll for each. Consumers at the end
// leave all this to the poller, because they must not wait for another poll.
func (t *Tracker) CheckContinuity(end message.Position, first logend.Landmark, c *clock.Clock) {
	t.mu.Lock()
	defer t.mu.Unlock()
	now := time.Now()
	if t.Watchers.Len() > 0 || now.Sub(t.watchedAt) < logstart.MinTTL {
		return
	}
	// Each node of a cluster has its own clock.
	unproven := first.Known() && first.Position < t.end.End && (t.stats.StaleReads || !c.Precedes(first.Appended, t.start.ComparedAt()))
	if t.end.Foreign(end) || unproven {
		t.start.Doubt(now)
	}
}

// ForgetStart makes the next reader poll the first message, and so compare it.
func (t *Tracker) ForgetStart() { t.change(t.start.Forget) }

// Unwatch removes a watcher, whose consumer is about to read what has woken it.
func (t *Tracker) Unwatch(w watch.Watcher) {
	t.change(func() { t.watchedAt = time.Now() })
	t.Watchers.Remove(w)
}

// ObserveHead records the mark at the start of the log, as read after a number of truncations.
func (t *Tracker) ObserveHead(truncations int, head message.Mark) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.end.TruncationCount == truncations {
		t.start.Number(head)
	}
}

// ObserveTail records a mark at or before the end of the log, and the number of native messages since the last one.
// It returns false instead if the log has had a higher offset.
func (t *Tracker) ObserveTail(truncations int, tail message.Mark, native int64) (plausible bool) {
	t.step(func() (todo logend.Actions) {
		todo, plausible = t.end.ObserveTail(truncations, logend.Tail{Mark: tail, Native: native}, t.Hidden.reachedOffset())
		return todo
	})
	return plausible
}

// ObserveReadable records the last mark before a hole that hides the end of the log.
func (t *Tracker) ObserveReadable(truncations int, last message.Mark) {
	t.change(func() { t.end.ObserveReadable(truncations, last) })
}

// ObserveNative records that there is a native message before the tail.
func (t *Tracker) ObserveNative() { t.change(t.end.ObserveNative) }

// BeginSend tells readers that the offsets from base on are about to be in the cache.
func (t *Tracker) BeginSend(base int64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.sent = make(chan struct{})
	t.end.BeginSend(base)
}

// EndSend ends BeginSend. It returns false if no send was in flight.
func (t *Tracker) EndSend() (wasSending bool) {
	t.step(func() logend.Actions {
		if wasSending = t.end.Sending; wasSending {
			close(t.sent)
		}
		return t.end.EndSend()
	})
	return wasSending
}

// ConfirmEnd records an end that is certain at this moment, and that readers may see.
func (t *Tracker) ConfirmEnd(end message.Position) {
	t.change(func() { t.end.Confirm(end, time.Now()) })
}

// ObserveDurable records that Iggy has saved the log up to a position, so that a shorter one is a loss.
func (t *Tracker) ObserveDurable(end message.Position) {
	t.change(func() { t.end.ObserveDurable(end) })
}

// FreezeEnd stops the end while the server may show unsaved messages, or lets it move again.
func (t *Tracker) FreezeEnd(frozen bool) { t.change(func() { t.end.Freeze(frozen) }) }

// FreezeEndAt advances the end to a position, and freezes it there.
func (t *Tracker) FreezeEndAt(end message.Position) { t.change(func() { t.end.FreezeAt(end) }) }

// SetFencing stops the end for a new fence, or lets it move again. It returns the stored bounds.
func (t *Tracker) SetFencing(fencing bool) Extent {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.end.Fence(fencing)
	return Extent{Start: t.start.Start, End: t.end.End}
}

// HideNewMessages hides from readers what is appended from now on.
func (t *Tracker) HideNewMessages() { t.change(t.end.Hold) }

// ShowNewMessages ends HideNewMessages.
func (t *Tracker) ShowNewMessages() { t.step(t.end.Unhold) }

// NextInterval ends an interval between checkpoints.
func (t *Tracker) NextInterval() { t.change(t.end.NextInterval) }

// KeepLatest adds the latest message to the lineage.
func (t *Tracker) KeepLatest() { t.change(t.end.KeepLatest) }

// RequireOffset records that the log has had an end offset. The next poll compares it.
func (t *Tracker) RequireOffset(end int64) { t.change(func() { t.end.Require(end) }) }

// RecordLoss adds a loss to the lineage, and returns where all that is lost so far begins.
func (t *Tracker) RecordLoss(from message.Position, noticed uint64) message.Position {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.end.RecordLoss(from, noticed)
}

// Refuse records the error of a log that has lost records, and reports whether that is news.
func (t *Tracker) Refuse(refusal error) (news bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.end.Refuse(refusal, time.Now())
}

// RestoreUpTo limits a loss to the positions from end on, unless the lineage has changed since before.
func (t *Tracker) RestoreUpTo(before logend.Lineage, end message.Position) {
	t.change(func() { t.end.RestoreUpTo(before, end) })
}

// Restore ends a loss whose records are back.
func (t *Tracker) Restore() { t.change(t.end.Restore) }

// Rewind precedes the commit of a truncation. It also begins the audit again.
func (t *Tracker) Rewind(end message.Position) {
	t.Audits.Change((*logstart.Audit).Restart)
	t.change(func() { t.end.Rewind(end) })
}

// Truncate records that a loss is accepted, and that the log continues at a mark.
func (t *Tracker) Truncate(at message.Mark) {
	t.step(func() logend.Actions {
		t.start.Truncate()
		return t.end.Truncate(at)
	})
}

// The remaining events come from Stats.

// doubtIfOld makes the next reader poll a bound that has not been polled for long.
func (t *Tracker) doubtIfOld(now time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	switch {
	case startIsOld(&t.start, now):
		t.start.Doubt(now)
	case now.Sub(t.end.EndAt) >= sweepAge:
		t.end.Doubt(now)
	}
}

// announce doubts the end if an announced one is news, and reports that.
func (t *Tracker) announce(end message.Position) (native bool) {
	return t.step(func() logend.Actions { return t.end.Announce(end, time.Now()) }).Wake
}

// noteChange doubts the bounds if messages were removed or replaced between two reports. It reports whether
// a native client has written for a watcher.
func (t *Tracker) noteChange(previous, r report) (native bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	replaced := r.End == previous.End && r.removed == previous.removed && r.bytes != previous.bytes
	if replaced || r.removed != previous.removed && r.removed != t.start.Start {
		now := time.Now()
		t.start.Doubt(now)
		t.end.Doubt(now)
	}
	return r.End > previous.End && t.end.Foreign(r.End) && t.Watchers.Len() > 0
}

// reconcile doubts the bounds that a report contradicts, and wakes the watchers while a poll is due. It returns true
// if nothing is left to do.
func (t *Tracker) reconcile(r logend.Report, now time.Time) (settled bool) {
	t.step(func() logend.Actions {
		todo, endDue := t.end.Reconcile(r, now)
		// Only the first message tells whether native messages continue the log, or have refilled it.
		mayBeRefilled := t.end.Foreign(r.End) && t.start.Expired(now)
		if (r.Unexplained || mayBeRefilled) && (r.News() || !t.start.StartDoubted()) {
			t.start.Doubt(now)
		}
		startDue := !t.start.StartAt.IsZero() && t.start.StartDoubted()
		todo.Wake = todo.Wake || startDue && t.start.Expired(now)
		settled = !endDue && !startDue || t.end.EndAt.IsZero() && t.Watchers.Len() == 0
		return todo
	})
	return settled
}
