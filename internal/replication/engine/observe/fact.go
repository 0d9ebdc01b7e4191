// Package observe reads both sides of a migration, and says how certain each reading is. It changes
// neither side, and leaves judgments to package assess.
//
// # Terms
//
//	side       the source cluster, or the target cluster
//	run        a process that copies; a command, such as status, only observes
//	state      what the runs have stored in the state topic on the target; see package state
//	note       a named value in the state
//	scope      the topics and groups that are selected for copying
//	copy       a target topic or partition that the state lists as copied from the source
//	mirror     a copy that keeps the source's offsets; in any other copy they are translated
//	finished   a copy that is open to producers; it is applied once it also has the source's configs
//	promoted   a mirror that is finished
//	commit     a group's committed offset
//	lost tail  copied records that the source no longer has, after an unclean leader election or a restore
//	fault      the reason why nothing more can be copied to a partition; unlike an error, it is a result
//
// # Invariants
//
//  1. Every [Fact] is present, absent or unknown. A refusal, a timeout and an omission from a list
//     are unknown, with the reason and the time since when.
//  2. Absence needs proof. A topic or group that the migration knows, and that a list omits, is
//     asked for by name.
//  3. A failure that concerns one topic, partition, group or broker makes only the facts unknown that
//     depend on it. An error is returned only if a whole side or the state is unavailable.
//  4. The target's bounds are older than the state, so the state announces every record of a run
//     that is within them. The source's bounds are newer than the state, so a copy that is beyond
//     them proves that the source has lost records.
package observe

import "time"

// Presence says whether something exists.
type Presence int8

// The zero Presence is Unknown.
const (
	Unknown Presence = iota
	Present
	Absent
)

// Certainty says what is known of something, and since when.
type Certainty struct {
	Presence Presence
	// Since is when it was read, or when it became unknown.
	Since time.Time
	// Reason says why it is unknown. It is nil if nobody has asked yet.
	Reason error
}

// Known reports whether it is present or absent.
func (c Certainty) Known() bool { return c.Presence != Unknown }

// Present reports whether it is known to exist.
func (c Certainty) Present() bool { return c.Presence == Present }

// Fact is a value with its certainty. Unless it is present, the value is zero or partial.
type Fact[T any] struct {
	Certainty
	Value T
}

// Found returns a fact that is present.
func Found[T any](value T, at time.Time) Fact[T] {
	return Fact[T]{Certainty{Presence: Present, Since: at}, value}
}

func absent(at time.Time) Certainty { return Certainty{Presence: Absent, Since: at} }

// FaultOf returns the fact of a fault, which is absent for nil.
func FaultOf(fault error, at time.Time) Fact[error] {
	if fault == nil {
		return Fact[error]{Certainty: absent(at)}
	}
	return Found(fault, at)
}

// ages remembers from one round of readings to the next since when facts have been unknown.
type ages struct {
	now               time.Time
	previous, current map[string]time.Time
}

func (a *ages) beginRound(now time.Time) {
	a.now = now
	a.previous = a.current
	a.current = map[string]time.Time{}
}

// unknown returns the certainty of a fact, which the key identifies, that this round cannot read.
func (a *ages) unknown(key string, reason error) Certainty {
	since, continues := a.previous[key]
	if !continues {
		since = a.now
	}
	a.current[key] = since
	return Certainty{Since: since, Reason: reason}
}
