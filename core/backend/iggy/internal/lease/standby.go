package lease

import "time"

const (
	// PollInterval is the time between two polls of a standby.
	PollInterval = 100 * time.Millisecond
	// A slow poll adds at most this fraction of the lease's duration to the owner's silence, because
	// the owner has probably waited for the server too.
	maxPollShare = 20
	// It may add this fraction of the grace, because an owner with a long one expects slow responses.
	maxPollGraceShare = 4
)

// Owner is what a standby has read of the journal's owner.
type Owner struct {
	// Last is the offset of the last valid record.
	Last uint64
	// Stopped is true if there is no owner, or it is known to have stopped for good.
	Stopped bool
	// Grace is 0 if the owner has stored none, and so acts for the whole Duration.
	Duration, Grace time.Duration
	// Yield is true if another gateway would be a better successor. This one then claims a grace later.
	Yield bool
}

// PollResult is how a poll of the journal has ended.
type PollResult int

const (
	// Complete means that the standby has read the journal to its end.
	Complete PollResult = iota
	// Failed means that it has not, so the owner may be unable to write.
	Failed
	// Truncated means that the server has lost the end of the journal. The rest may look vacant,
	// while the owner still counts on its lease and is about to repair the journal.
	Truncated
)

// Finding is the result of checking on another gateway.
type Finding int

const (
	// Alive means that it has responded.
	Alive Finding = iota
	// Silent means that it has not, and that nothing suggests a crash.
	Silent
	// Refused means that a connection to it has failed, and that Iggy cannot tell more.
	Refused
	// Disconnected means that Iggy lists none of its connections.
	Disconnected
	// Dead means that a call has failed and nothing else shows life, or that a later process has responded.
	Dead
)

// StandbyAction is what the host of a Standby does next.
type StandbyAction int

const (
	// Follow is to poll again after PollInterval.
	Follow StandbyAction = iota
	// Check is Follow, and to check on the owner meanwhile. Pass the result to Standby.Checked.
	Check
	// Claim is to write a claim that names Owner.Last.
	Claim
)

// Standby decides when to claim the journal. The zero value is ready for Replayed.
type Standby struct {
	owner Owner
	// polled is the time of the last complete poll. No claim is based on one before leasedUntil.
	polled, leasedUntil time.Time
	silence
}

// silence is what a standby has learned since it read the owner's last record.
type silence struct {
	// length counts only while the standby can poll, because the owner cannot write otherwise.
	length time.Duration
	// outage is true after a failed poll. The owner may be reconnecting then.
	outage         bool
	checking, gone bool
	// claimable is the time of the first poll that has allowed a claim, or zero.
	claimable time.Time
}

// Silence returns how long the owner has certainly been silent.
func (s *Standby) Silence() time.Duration { return s.length }

// Replayed is the event that the host has read the journal from its start.
func (s *Standby) Replayed(now time.Time, owner Owner) StandbyAction {
	s.owner, s.polled, s.silence = owner, now, silence{}
	return s.decide()
}

// Polled is the event that a poll has ended. since is no earlier than the previous event of the journal.
func (s *Standby) Polled(now, since time.Time, owner Owner, result PollResult) StandbyAction {
	switch {
	case owner.Last != s.owner.Last:
		s.silence, s.leasedUntil = silence{}, time.Time{}
	case result == Complete:
		s.length += min(now.Sub(since), max(owner.Duration/maxPollShare, owner.Grace/maxPollGraceShare)+PollInterval)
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

// Checked is the event that a Check has ended, which began at an Owner.Last. It reports whether the
// host should poll at once, because a claim is likely.
func (s *Standby) Checked(last uint64, found Finding) (hurry bool) {
	if s.checking && last == s.owner.Last {
		s.checking, s.gone = false, found == Dead || found == Disconnected && !s.outage
	}
	return s.gone
}

// decide rests the safety of a claim on the length of the silence alone. Whether the owner seems dead
// only decides whether a takeover is worth its cost.
func (s *Standby) decide() StandbyAction {
	o := s.owner
	vacant, graceOver := o.Stopped, o.Grace > 0 && s.length >= o.Grace
	switch {
	case graceOver:
		vacant = vacant || s.gone || s.length >= Usable(o.Duration)
	case o.Grace <= 0:
		vacant = vacant || s.length >= o.Duration
	}
	switch {
	case vacant && !s.polled.Before(s.leasedUntil):
		return s.claimOrYield()
	case graceOver && !s.checking && !s.gone:
		s.checking = true
		return Check
	}
	return Follow
}

// claimOrYield decides once a claim is allowed. Waiting longer is always safe. A standby that yields
// still claims in the end, because the better successors may have stopped too.
func (s *Standby) claimOrYield() StandbyAction {
	if s.claimable.IsZero() {
		s.claimable = s.polled
	}
	headStart := max(Grace(s.owner.Duration), s.owner.Grace) // the owner's is longer if writes are slow
	if s.owner.Yield && s.polled.Sub(s.claimable) < headStart {
		return Follow
	}
	return Claim
}
