package lease

import "time"

// A standby polls the journal, and may claim it once the owner has certainly stopped acting. The proof is the owner's
// "silence": the time in which the standby could poll and found no new record. After a silence of one grace, a claim is
// safe. But a takeover has a cost, so the standby claims that early only if the owner seems to have crashed. Otherwise
// it waits until the owner's lease has nearly run out.

const (
	// PollInterval is the time between two polls of a standby.
	PollInterval = 100 * time.Millisecond
	// If a poll is slow, the owner has probably had to wait for the server too. So one poll adds to the owner's silence
	// at most the lease's duration divided by maxPollShare, plus PollInterval.
	maxPollShare = 20
	// An owner with a long grace expects slow responses. So the limit is the grace divided by maxPollGraceShare if that
	// is more.
	maxPollGraceShare = 4
)

// Owner is what a standby has read of the journal's owner.
type Owner struct {
	// Last is the offset of the last valid record.
	Last uint64
	// Stopped is true if there is no owner, or it is known to have stopped for good.
	Stopped bool
	// Duration and Grace are those of the owner's lease. Grace is 0 if the owner has stored none, and so acts for the
	// whole Duration.
	Duration, Grace time.Duration
	// Yield is true if another gateway would be a better successor. This standby then waits one more grace before it
	// claims.
	Yield bool
}

// PollResult is how a poll of the journal has ended.
type PollResult int

const (
	// Complete means that the standby has read the journal to its end.
	Complete PollResult = iota
	// Failed means that the poll has failed. The owner may be unable to reach Iggy too, so its silence proves nothing.
	Failed
	// Truncated means that the server has lost the end of the journal. The remaining records may show no live owner,
	// although the owner still counts on its lease and is about to repair the journal.
	Truncated
)

// Finding is the result of checking whether another gateway still runs.
type Finding int

const (
	// Alive means that the gateway has responded.
	Alive Finding = iota
	// Silent means that the gateway has not responded, but that nothing suggests a crash.
	Silent
	// Refused means that a connection to the gateway has failed, and that Iggy cannot tell whether the gateway runs.
	Refused
	// Disconnected means that Iggy lists none of the gateway's connections.
	Disconnected
	// Dead means that a call has failed and there is no other sign of life, or that a later process has responded at
	// the gateway's address.
	Dead
)

// StandbyAction is what the host of a Standby does next.
type StandbyAction int

const (
	// Follow means to poll again after PollInterval.
	Follow StandbyAction = iota
	// Check means the same, and also to check meanwhile whether the owner still runs. Pass the result to
	// Standby.Checked.
	Check
	// Claim means to write a claim that names Owner.Last.
	Claim
)

// Standby decides when to claim the journal. The zero value is ready to use, and its first event must be Replayed.
type Standby struct {
	owner Owner
	// polled is the time of the last complete poll. leasedUntil is set after a Truncated poll, to the time at which the
	// owner's lease has certainly run out. A claim needs a complete poll at or after that time.
	polled, leasedUntil time.Time
	silence
}

// silence is what a standby has learned since it read the owner's last record.
type silence struct {
	// length is the owner's silence. It grows only with complete polls: during an outage of Iggy, the owner cannot
	// write.
	length time.Duration
	// outage is true after a failed poll. If Iggy then lists no connection of the owner, the owner may just be
	// reconnecting.
	outage bool
	// checking is true while a Check is in flight, and gone after one has found that the owner seems to have crashed.
	checking, gone bool
	// claimable is the time of the first poll that has allowed a claim, or zero.
	claimable time.Time
}

// Silence returns how long the owner has certainly been silent.
func (s *Standby) Silence() time.Duration { return s.length }

// Replayed records that the host has read the journal from its start. The owner's silence begins at zero.
func (s *Standby) Replayed(now time.Time, owner Owner) StandbyAction {
	s.owner, s.polled, s.silence = owner, now, silence{}
	return s.decide()
}

// Polled records that a poll has ended. The time from since to now is what the poll can add to the owner's silence, so
// since must be no earlier than the previous call of Polled or Replayed.
func (s *Standby) Polled(now, since time.Time, owner Owner, result PollResult) StandbyAction {
	switch {
	case owner.Last != s.owner.Last: // the owner has written a record
		s.silence, s.leasedUntil = silence{}, time.Time{}
	case result == Complete:
		longestPoll := max(owner.Duration/maxPollShare, owner.Grace/maxPollGraceShare) + PollInterval
		s.length += min(now.Sub(since), longestPoll)
	default:
		s.outage = true
	}
	s.owner = owner
	if result == Complete {
		s.polled = now
	} else if result == Truncated && !owner.Stopped {
		s.leasedUntil = now.Add(owner.Duration)
	}
	return s.decide()
}

// Checked records the result of a Check. last is what Owner.Last was when the check began; the result is ignored if the
// owner has written since. Checked reports whether the host should poll at once, because a claim is likely.
func (s *Standby) Checked(last uint64, found Finding) (hurry bool) {
	if s.checking && last == s.owner.Last {
		s.checking = false
		s.gone = found == Dead || (found == Disconnected && !s.outage)
	}
	return s.gone
}

// decide returns the next action. Whether a claim is safe depends on the length of the silence, and never on a Check. A
// Check only tells whether an early takeover is worth its cost.
func (s *Standby) decide() StandbyAction {
	o := s.owner
	hasGrace := o.Grace > 0
	graceOver := hasGrace && s.length >= o.Grace
	crashed := graceOver && s.gone
	leaseNearlyOver := graceOver && s.length >= Usable(o.Duration)
	leaseOver := !hasGrace && s.length >= o.Duration // such an owner acts for the whole duration
	vacant := o.Stopped || crashed || leaseNearlyOver || leaseOver
	switch {
	case vacant && !s.polled.Before(s.leasedUntil): // leasedUntil is zero unless a poll was Truncated
		return s.claimOrYield()
	case graceOver && !s.checking && !s.gone:
		s.checking = true
		return Check
	}
	return Follow
}

// claimOrYield returns the action once a claim is allowed. If other gateways would be better successors, it gives them
// a head start, which is safe because waiting longer always is. After that it claims anyway, because they may have
// stopped too.
func (s *Standby) claimOrYield() StandbyAction {
	if s.claimable.IsZero() {
		s.claimable = s.polled
	}
	headStart := max(Grace(s.owner.Duration), s.owner.Grace) // the owner's grace is longer if writes are slow
	if s.owner.Yield && s.polled.Sub(s.claimable) < headStart {
		return Follow
	}
	return Claim
}
