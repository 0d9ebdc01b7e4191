// Package observe reads both sides of a migration, and says how certain each reading is. It changes
// neither side, and leaves judgments to package assess.
//
// # Terms
//
//	side       the source cluster, or the target cluster
//	run        a process that copies from the source to the target; a command such as status only observes
//	setting    what is copied beside the records: a topic, a config, a commit, an ACL, a quota or a user
//	replica    a run inside the target's gateway, which also repeats the source's changes and removals of settings
//	bounds     a partition's log start offset, last stable offset, log end offset and leader epoch
//	state      what the runs have stored in the state topic on the target; see package state
//	note       a named value in the state
//	scope      the topics and groups that are selected for copying
//	copy       a target topic or partition that the state lists as copied from the source
//	position   of a copy: the next source offset to copy
//	announce   to store a batch or a commit in the state, before a run sends it to the target
//	mirror     a copy that keeps the source's offsets; in any other copy they are translated
//	finished   said of a copy that is open to producers
//	promoted   said of a mirror that is finished
//	commit     a group's committed offset
//	lost tail  copied records that the source no longer has, after an unclean leader election or a restore
//	stop cause why nothing more can be copied to a partition; it has the type error, but is a check's result
//	fatal      said of an error that ends the whole operation, not just one reading; see cluster.IsFatal
//
// [Observer.Snapshot] in observer.go is the place to start.
//
// # Common names
//
//	o.source   the source's client, limited to a short time of retries; o.target is the same for the target
//	Stored     what the state has about the copy of a topic or partition, or nil if there is no copy
//	Ref, Read  a partition with its topic's ID, and such a Ref with the offset to read from
//	Scan       calls a function for each record up to an offset, until the function returns false
//
// # Invariants
//
//  1. Every [Fact] is present, absent or unknown. A refusal, a timeout and an omission from a list
//     are unknown, with the reason and the time since when.
//  2. Absence needs proof. A topic or group that the migration knows, and that a list omits, is
//     asked for by name.
//  3. A failure that concerns one topic, partition, group or broker makes only the facts unknown that
//     depend on it. An error is returned only if a whole side or the state is unavailable.
//  4. A snapshot reads the target's bounds first, then the state, and then the source's bounds. So if a
//     run has written a record within the target's bounds, the state has its announcement. And if a
//     copy's position is beyond the source's log end offset, the source has lost records.
package observe

import "time"

// This file defines Fact, in which the package returns every reading, so that no caller can mistake a failed request
// for something that does not exist.

// Presence says whether something exists.
type Presence int8

// The zero Presence is Unknown.
const (
	Unknown Presence = iota
	Present
	Absent
)

// Certainty says whether an object, such as a topic, is known to exist, and since when.
type Certainty struct {
	Presence Presence
	// Since is when it was read, or when it became unknown.
	Since time.Time
	// Err says why it is unknown. It is nil if nobody has asked yet.
	Err error
}

// Known reports whether it is present or absent.
func (c Certainty) Known() bool { return c.Presence != Unknown }

// Present reports whether it is known to exist.
func (c Certainty) Present() bool { return c.Presence == Present }

// Absent reports whether it is known not to exist.
func (c Certainty) Absent() bool { return c.Presence == Absent }

// Fact is a value with its certainty. Unless it is present, the value is zero or partial.
type Fact[T any] struct {
	Certainty
	Value T
}

// PresentFact returns a fact that is present.
func PresentFact[T any](value T, at time.Time) Fact[T] {
	return Fact[T]{Certainty{Presence: Present, Since: at}, value}
}

func absent(at time.Time) Certainty { return Certainty{Presence: Absent, Since: at} }

// StopCauseFact turns the result of a successful check into a fact. The cause is present, or absent if it is nil.
func StopCauseFact(stopCause error, at time.Time) Fact[error] {
	if stopCause == nil {
		return Fact[error]{Certainty: absent(at)}
	}
	return PresentFact(stopCause, at)
}

// unknownTimes remembers since when each fact has been unknown. A round is one snapshot, or one reading of the groups.
// A fact that fails in consecutive rounds keeps the time of its first failure, and any other is forgotten.
type unknownTimes struct {
	now               time.Time
	previous, current map[string]time.Time
}

func (a *unknownTimes) beginRound(now time.Time) {
	a.now = now
	a.previous = a.current
	a.current = map[string]time.Time{}
}

// unknown returns the certainty of a fact that this round has failed to read. key identifies the fact across rounds.
func (a *unknownTimes) unknown(key string, reason error) Certainty {
	since, continues := a.previous[key]
	if !continues {
		since = a.now
	}
	a.current[key] = since
	return Certainty{Since: since, Err: reason}
}
