package machine

import "time"

// Progress says how far a member is from its target.
type Progress uint8

// The steps of reconciliation.
const (
	Settled    Progress = iota // it holds its whole target as of its epoch
	Revoking                   // it has to confirm that it revoked a part of its assignment
	Unreleased                 // it waits for other members to revoke a part of its target
)

// Member is the part of a member that is the same in all protocols. Change its epoch
// and progress with [Core.Move], and move it to the leave epoch when it is removed.
type Member struct {
	Epoch    int32
	Previous int32 // the epoch that the member last sent, which it may send again
	Progress Progress

	sessionEnd   time.Time
	rebalanceEnd time.Time // zero unless the group waits for the member
	revision     uint64    // of the member's last change
}

// Holdings is what one member holds: its partitions or tasks. A value describes one
// heartbeat, in which the member may have reported what it owns.
type Holdings interface {
	// Confirm frees what the member was told to revoke. It does nothing and returns false
	// if the member may still own any of that.
	Confirm() bool
	// Revoke takes away what is not in the member's target, and reports whether there
	// is any. If the member may still own it, it stays held until Confirm, and pending is true.
	Revoke() (changed, pending bool)
	// Acquire gives the member, at an epoch, all of its target that is free. It reports
	// whether there is any, and whether others still hold a part of the target.
	Acquire(epoch int32) (changed, waits bool)
}

// Reconcile moves a member one step towards its target, and reports whether its
// assignment has changed:
//
//  1. The member is told to revoke what is not in its target. It keeps its epoch, and
//     must confirm within the rebalance timeout.
//  2. The member confirms. What it revoked becomes free, and it gets the assignment epoch.
//  3. The member gets each part of its target as soon as that is free.
func (c *Core) Reconcile(m *Member, h Holdings, rebalanceTimeout time.Duration, now time.Time) bool {
	if m.Progress == Revoking {
		if !h.Confirm() {
			return false
		}
		m.Responded()
		c.Changed(m)
	}
	revoked, pending := h.Revoke()
	if revoked {
		c.Changed(m)
	}
	if pending {
		c.Move(m, m.Epoch, Revoking)
		c.Await(m, now.Add(rebalanceTimeout))
		return true
	}
	acquired, waits := h.Acquire(c.AssignmentEpoch)
	if acquired {
		c.Changed(m)
	}
	next := Settled
	if waits {
		next = Unreleased
	}
	c.Move(m, c.AssignmentEpoch, next)
	return revoked || acquired
}

// IsReconciled reports whether a member has reached the target assignment.
func (c *Core) IsReconciled(m *Member) bool {
	return m.Epoch == c.AssignmentEpoch && m.Progress == Settled
}

// Move sets a member's epoch and progress.
func (c *Core) Move(m *Member, epoch int32, p Progress) {
	if m.Epoch == epoch && m.Progress == p {
		return
	}
	if c.IsReconciled(m) {
		c.reconciled--
	}
	m.Epoch, m.Progress = epoch, p
	if c.IsReconciled(m) {
		c.reconciled++
	}
	c.Changed(m)
}

// Refresh sets the time at which a member's session expires.
func (c *Core) Refresh(m *Member, end time.Time) {
	m.sessionEnd = end
	c.watch(end)
}

// Await starts a member's rebalance timeout, unless it is running.
func (c *Core) Await(m *Member, end time.Time) {
	if m.rebalanceEnd.IsZero() {
		m.rebalanceEnd = end
		c.watch(end)
	}
}

// Responded stops the member's rebalance timeout.
func (m *Member) Responded() { m.rebalanceEnd = time.Time{} }

// watch makes sure that [Roster.Expire] looks at the members at a deadline. Zero is no deadline.
func (c *Core) watch(deadline time.Time) {
	if !deadline.IsZero() && (c.due.IsZero() || deadline.Before(c.due)) {
		c.due = deadline
	}
}

// expired returns why a member must be removed, or "" if it stays.
func (m *Member) expired(now time.Time) (reason string) {
	switch {
	case Passed(m.sessionEnd, now):
		return "a member's session ended"
	case Passed(m.rebalanceEnd, now):
		return "a member exceeded its rebalance timeout"
	}
	return ""
}

// Passed reports whether a deadline has come. Zero is no deadline.
func Passed(deadline, now time.Time) bool { return !deadline.IsZero() && !now.Before(deadline) }
