package group

import (
	"time"

	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/coordinator/internal/codec"
)

// This file has the rules for persistent ("kept") groups, whose state the coordinator saves. A
// "pending ID" is a member ID that was returned with MEMBER_ID_REQUIRED, and with which its client
// has not joined yet. A "non-member" is a client that commits offsets without joining the group.

// NewPersistent returns an empty persistent group, which follows the rules of a Kafka broker:
//
//   - The group outlives its members. When the last one leaves, it becomes
//     [coordinator.Empty], keeps its protocol type and increments its generation. It exists
//     until [Group.Forget]. A group that never completed a join has no state to keep, and is
//     discarded.
//   - A commit by a non-member creates the group if it does not exist.
//   - DescribeGroups reports the selected protocol and the metadata only while Stable.
//   - Pending IDs are not members: a group that has only those is in the state Empty.
//   - [Group.TakeUnsaved] reports what must be saved.
//
// As with [New], the configuration is shared, and must be valid.
func NewPersistent(id string, cfg *coordinator.Config) *Group {
	g := &Group{id: id, cfg: cfg, persistent: true}
	g.reset()
	return g
}

// Unsaved is the kind of change that a step (one call of Step or Tick) has made to the persistent
// state. The state must be saved before any response that reveals the change is sent.
type Unsaved uint8

// The kinds of unsaved change. A larger value includes the smaller ones.
const (
	Saved      Unsaved = iota // nothing has changed
	Changed                   // for example, a member was replaced or the last member left
	Generation                // a generation began, or received its assignments
)

// TakeUnsaved returns what has changed since the last call, and resets it to Saved.
func (g *Group) TakeUnsaved() Unsaved {
	u := g.unsaved
	g.unsaved = Saved
	return u
}

// Dirty reports whether the saved state is out of date, that is, whether the group has an unsaved
// change. Unlike [Group.TakeUnsaved], it resets nothing.
func (g *Group) Dirty() bool { return g.unsaved != Saved }

// markUnsaved marks the saved state as outdated. It does nothing unless the group is persistent.
func (g *Group) markUnsaved(u Unsaved) {
	if g.persistent {
		g.unsaved = max(g.unsaved, u)
	}
}

// SaveFailed is the event that a generation's state could not be saved. The caller fails the
// responses that waited for the save. As in Kafka, the group abandons the generation and
// starts a rebalance. The event itself gets no response.
type SaveFailed struct {
	Generation int32
}

func (e SaveFailed) apply(g *Group, now time.Time) {
	g.tick(now) // applies the timeouts that have passed
	if len(g.members) == 0 || g.phase == preparing || g.generation != e.Generation {
		return // the generation is over already
	}
	for _, m := range g.members {
		g.setAssignment(m, nil)
	}
	g.startRebalance(now, nil, notSaved) // nil: no JoinGroup caused it; notSaved is the reason
}

// Forget is the last step in deleting a group. From then on, the group exists only while it has
// members or pending IDs. Without them, [Group.Empty] returns true, which means that the group may
// be discarded. That method is not a test for Kafka's state Empty.
func (g *Group) Forget() {
	g.existsWhenEmpty = false
	if g.Empty() {
		g.reset()
	}
}

// Generation returns the current generation, 0 until the first join completes.
func (g *Group) Generation() int32 { return g.generation }

// Idle reports whether the group has no members and no pending IDs.
func (g *Group) Idle() bool { return len(g.members) == 0 && len(g.pendingIDs) == 0 }

// EmptySince returns when the group lost its last member; zero if it has members
// or never had any.
func (g *Group) EmptySince() time.Time { return g.emptySince.time() }

// LastCommit returns when a commit by a non-member was last accepted, or zero.
func (g *Group) LastCommit() time.Time { return g.lastCommit.time() }

// commitByNonMember accepts a commit by a non-member. That may create the group, which is how
// consumers that assign partitions themselves get their "simple" groups.
func (g *Group) commitByNonMember(now time.Time) coordinator.Code {
	if !g.persistent {
		return coordinator.None
	}
	if len(g.id) > codec.MaxString {
		return coordinator.InvalidGroupID
	}
	g.existsWhenEmpty, g.lastCommit = true, instantOf(now)
	return coordinator.None
}

// recordIfEmptied runs at the end of a step, and records the time if the step removed the last member.
func (g *Group) recordIfEmptied(now time.Time) {
	if !g.justEmptied {
		return
	}
	g.justEmptied = false
	if len(g.members) == 0 && g.existsWhenEmpty {
		g.emptySince = instantOf(now)
		g.markUnsaved(Changed)
	}
}

// maxSavedMemberBytes limits the total estimated memory of a persistent group's members. That
// estimate exceeds their saved size. The rest of MaxSavedState is left for their assignments.
const maxSavedMemberBytes = coordinator.MaxSavedState / 4 * 3

// canSave reports whether the group can still be saved if its members take growth more bytes.
func (g *Group) canSave(growth int64) bool {
	if !g.persistent || g.bytes+growth <= maxSavedMemberBytes {
		return true
	}
	bytes := g.bytes + growth
	for _, m := range g.members { // assignments do not count: the next generation clears them
		bytes -= int64(len(m.assignment))
	}
	return bytes <= maxSavedMemberBytes
}

// canSaveAssignments reports whether the group can be saved with new assignments of the given
// total size.
func (g *Group) canSaveAssignments(bytes int64) bool {
	names := int64(len(g.protocolType) + len(g.protocol) + len(g.leader.id))
	return !g.persistent || stateBytes+names+g.bytes+bytes <= coordinator.MaxSavedState
}

// stateBytes is the allowance for the numbers in the header of a saved state. The field Group.bytes
// counts only members and pending IDs.
const stateBytes = 64
