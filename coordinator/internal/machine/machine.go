// Package machine defines what package host requires of a group's state machine, and
// holds what the protocols with server-side assignment have in common: epochs,
// reconciliation, timeouts, capacity and the encoding of snapshots.
//
// A machine has no clock, lock or goroutine. The host makes one call at a time, with
// times that never go back.
//
// To add a type of group, embed a [Roster] in its state, and an [Identity] and a [Member] in
// each member, and register the type in package host.
package machine

import (
	"time"

	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/coordinator/group"
)

// Machine is the state machine of one group of any type. Each type has further methods for the
// requests of its own protocol.
type Machine interface {
	// Step applies a request of the classic protocol, or the check of an offset commit. It returns
	// the responses ("effects") that are ready.
	Step(now time.Time, e group.Event) []group.Effect
	// CheckFetch reports whether a member may fetch committed offsets.
	CheckFetch(memberID string, epoch int32) coordinator.Code
	// Tick applies the timeouts that have passed by now.
	Tick(now time.Time) []group.Effect
	// Postpone moves every session and rebalance timeout later by d.
	Postpone(d time.Duration)
	// Next returns a time before which no timeout passes, or zero if there is none.
	Next() time.Time
	// AllExpired reports whether Tick would leave no member. It changes nothing.
	AllExpired(now time.Time) bool
	// Parked returns the number of calls that wait for a response.
	Parked() int

	// Mark returns the group's size, state and rebalance count, for the coordinator's totals.
	Mark() group.Mark
	// Reserved returns the capacity that the group has reserved since the last call.
	Reserved() group.Usage
	// List returns the group as ListGroups shows it.
	List() coordinator.Listing
	// History returns the last rebalances, oldest first.
	History() []coordinator.Rebalance
	// Generation returns the generation or the group epoch.
	Generation() int32

	// Idle reports whether the group has no members.
	Idle() bool
	// Empty reports whether the group holds nothing and may be discarded.
	Empty() bool
	// Forget discards the persistent state of a group without members, so that Empty becomes true.
	Forget()
	// EmptySince returns when the last member left, or zero.
	EmptySince() time.Time
	// LastCommit returns when a client outside the group last committed, or zero.
	LastCommit() time.Time
	// SubscribedTopics returns the sorted names of the topics whose offsets must not expire.
	SubscribedTopics() []string

	// Snapshot returns the state to save, and Revision identifies it.
	Snapshot() []byte
	Revision() uint64
	// MarkSaved records that the snapshot of a revision is stored.
	MarkSaved(revision uint64)
	// Unsaved reports what kind of change, if any, has occurred since the last call and must be saved.
	Unsaved() group.Unsaved
	// Spoiled reports whether there is such a change. Unlike Unsaved, it does not clear it.
	Spoiled() bool
}

// Env is what all groups of a coordinator share.
type Env struct {
	// Config must be valid and have its defaults filled in.
	Config *coordinator.Config
	// Persistent means that groups outlive their members and track unsaved changes.
	Persistent bool
	// FirstEpoch returns the epoch at which a new group starts. If it is nil, that is 1.
	FirstEpoch func() int32
	// Reserve sets aside capacity for a group that grows, or reports that there is none.
	Reserve func(group.Usage) bool
}
