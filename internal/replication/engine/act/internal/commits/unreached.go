package commits

import (
	"maps"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/iggykafka/gateway/internal/replication/engine/observe"
)

// This file makes sure that a mirror never gets a commit beyond its own log end offset. gate.due asks it about each
// commit that has passed the gate, which means that the mirrors of ordinary topics have caught up with it (gate.go).

// datedOffset is a commit, together with a time at which the source had it.
type datedOffset struct {
	kadm.Offset
	asOf time.Time
}

// unreachedCommits remembers commits that have passed the gate before their own mirror had the records.
//
// That is normal in a partition with positions, because its records wait at the gate together with the commits. Say
// that a group reads such a partition, and its commit 5 passes. Only then may the records below 5 be copied. By the
// next sync the mirror has them, but now the commit 6 passes. In a busy partition the latest commit is always ahead of
// the mirror, so the second sync must copy the remembered commit 5.
type unreachedCommits struct {
	// oldest has, for each group and partition, the oldest commit that is waiting for its mirror.
	oldest map[observe.GroupPartition]datedOffset
}

// reached returns the commit to copy: latest if the mirror has reached it, or else the remembered one if the mirror has
// reached that. It returns false if there is none.
func (u *unreachedCommits) reached(key observe.GroupPartition, mirror *observe.Partition, latest datedOffset) (datedOffset, bool) {
	earlier, waits := u.oldest[key]
	switch {
	case hasReached(mirror, latest.At):
		delete(u.oldest, key)
		return latest, true
	case !hasReached(mirror, 0):
		// Every healthy mirror has reached offset 0, so this one is missing or failing. It may be replaced, and the
		// remembered commit would not fit the new one.
		delete(u.oldest, key)
	case !waits || earlier.At > latest.At: // nothing is remembered, or the group has moved back
		u.remember(key, latest)
	case hasReached(mirror, earlier.At):
		u.remember(key, latest)
		return earlier, true
	}
	return datedOffset{}, false
}

func (u *unreachedCommits) remember(key observe.GroupPartition, commit datedOffset) {
	if u.oldest == nil {
		u.oldest = map[observe.GroupPartition]datedOffset{}
	}
	u.oldest[key] = commit
}

// keepOnly forgets each remembered commit whose group and partition are not among offsets, because the source no longer
// has it.
func (u *unreachedCommits) keepOnly(offsets map[observe.GroupPartition]kadm.Offset) {
	maps.DeleteFunc(u.oldest, func(key observe.GroupPartition, _ datedOffset) bool {
		_, exists := offsets[key]
		return !exists
	})
}

// hasReached reports whether a mirror has all records below an offset, and is known to be healthy.
func hasReached(p *observe.Partition, offset int64) bool {
	progress := p.Copy() // nil if the partition's copy has not begun
	if progress == nil || !p.Target.Present() {
		return false
	}
	healthy := p.Fault.Presence == observe.Absent // a fault can also be present, or unknown
	return offset <= progress.End && healthy
}
