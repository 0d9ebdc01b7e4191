package machine

import (
	"time"

	"github.com/iggykafka/gateway/coordinator"
)

// Progress is a member's stage in reconciliation: the process of moving from the partitions or
// tasks that it holds to its target, which is the set that the assignor has chosen for it.
type Progress uint8

// The stages of reconciliation.
const (
	Settled         Progress = iota // the member holds its whole target as of its epoch
	Revoking                        // the member must confirm that it revoked a part of its assignment
	AwaitingRelease                 // the member waits for others to revoke a part of its target
)

// Member holds the epoch, progress and deadlines that a member has in every protocol. Change its
// epoch and progress only with [Core.SetProgress], which keeps the count of reconciled members correct.
// When the member is removed, set its epoch to coordinator.LeaveEpoch, which takes it out of that count.
type Member struct {
	Epoch         int32
	PreviousEpoch int32 // the epoch that the member last sent, which it may send again
	Progress      Progress

	sessionEnd   time.Time // when the session expires
	rebalanceEnd time.Time // when the rebalance timeout expires; zero if it is not running
	revision     uint64    // the number of the member's last change; see Core.RecordChange
}

// Holdings gives [Core.Reconcile] access to one member's partitions or tasks, which each protocol
// stores in its own way. A Holdings value is valid for one heartbeat. If that heartbeat lists the
// partitions or tasks that the member owns, the value includes that list.
type Holdings interface {
	// Confirm frees the partitions or tasks that the member was told to revoke, and returns true.
	// If the member may still be using any of them, it does nothing and returns false.
	Confirm() bool
	// Revoke removes from the member's assignment everything that is not in its target. changed
	// reports whether anything was removed. If the member may still be using any of it, pending is
	// true, and no other member can get it until Confirm succeeds.
	Revoke() (changed, pending bool)
	// Acquire assigns to the member, as of the given epoch, every part of its target that no other
	// member holds. changed reports whether anything was assigned. waits reports whether other
	// members still hold a part of the target.
	Acquire(epoch int32) (changed, waits bool)
}

// Reconcile moves a member one step towards its target, and reports whether its
// assignment has changed:
//
//  1. The member is told to revoke what is not in its target. It keeps its epoch, and
//     must confirm within the rebalance timeout.
//  2. The member confirms. The revoked part becomes free, and the member moves to the assignment
//     epoch, which is the group epoch for which the target was computed.
//  3. The member gets each part of its target as soon as that is free.
func (c *Core) Reconcile(m *Member, h Holdings, rebalanceTimeout time.Duration, now time.Time) bool {
	if m.Progress == Revoking {
		if !h.Confirm() {
			return false
		}
		m.StopRebalanceTimeout()
		c.RecordChange(m) // in a persistent group, the member's response waits for the save
	}
	revoked, pending := h.Revoke()
	if revoked {
		c.RecordChange(m)
	}
	if pending {
		c.SetProgress(m, m.Epoch, Revoking)
		c.StartRebalanceTimeout(m, now.Add(rebalanceTimeout))
		return true
	}
	acquired, waits := h.Acquire(c.AssignmentEpoch)
	if acquired {
		c.RecordChange(m)
	}
	next := Settled
	if waits {
		next = AwaitingRelease
	}
	c.SetProgress(m, c.AssignmentEpoch, next)
	return revoked || acquired
}

// IsReconciled reports whether a member has reached the target assignment.
func (c *Core) IsReconciled(m *Member) bool {
	return m.Epoch == c.AssignmentEpoch && m.Progress == Settled
}

// awaitedUntil returns the time until which a rebalance waits for a member, or zero if no rebalance waits for it. If
// the member has been told to revoke or to rejoin, that is the end of its rebalance timeout. If it has not sent a
// heartbeat since the new assignment, and so has been told nothing yet, it is the end of its session.
func (c *Core) awaitedUntil(m *Member) time.Time {
	switch {
	case c.Type == coordinator.TypeShare, c.State() == coordinator.Stable: // a share group revokes nothing
		return time.Time{}
	case m.rebalanceEnd.IsZero() && m.Epoch != c.AssignmentEpoch:
		return m.sessionEnd
	}
	return m.rebalanceEnd
}

// SetProgress sets a member's epoch and progress.
func (c *Core) SetProgress(m *Member, epoch int32, p Progress) {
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
	c.RecordChange(m)
}

// RenewSession sets the time at which a member's session expires.
func (c *Core) RenewSession(m *Member, end time.Time) {
	m.sessionEnd = end
	c.scheduleExpiry(end)
}

// StartRebalanceTimeout starts a member's rebalance timeout, unless it is running.
func (c *Core) StartRebalanceTimeout(m *Member, end time.Time) {
	if m.rebalanceEnd.IsZero() {
		m.rebalanceEnd = end
		c.scheduleExpiry(end)
	}
}

// StopRebalanceTimeout stops the member's rebalance timeout.
func (m *Member) StopRebalanceTimeout() { m.rebalanceEnd = time.Time{} }

// scheduleExpiry ensures that [Roster.ExpireMembers] checks the members no later than deadline. A
// zero deadline is ignored.
func (c *Core) scheduleExpiry(deadline time.Time) {
	if !deadline.IsZero() && (c.nextExpiry.IsZero() || deadline.Before(c.nextExpiry)) {
		c.nextExpiry = deadline
	}
}

// expiryReason returns why a member must be removed, or "" if it stays.
func (m *Member) expiryReason(now time.Time) (reason string) {
	switch {
	case DeadlinePassed(m.sessionEnd, now):
		return "a member's session ended"
	case DeadlinePassed(m.rebalanceEnd, now):
		return "a member exceeded its rebalance timeout"
	}
	return ""
}

// DeadlinePassed reports whether a deadline has been reached. A zero deadline never passes.
func DeadlinePassed(deadline, now time.Time) bool { return !deadline.IsZero() && !now.Before(deadline) }
