package commits

import (
	"maps"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/iggykafka/gateway/internal/replication/engine/observe"
)

// This file makes sure that a mirror never gets a commit beyond its own log end offset. The gate (gate.go) lets a
// commit pass once the mirrors of ordinary topics have reached its mark. That does not cover the mirrors with
// checkpoints, so the gate then asks this file about each commit that has passed.

// datedOffset is a commit, together with a time at which the source had it.
type datedOffset struct {
	kadm.Offset
	asOf time.Time
}

// unreachedCommits remembers commits that have passed the gate before their own mirror had the records.
//
// That is normal in a partition with checkpoints, because its records wait at the gate together with the commits. Say
// that a group reads such a partition, and commits offset 5. The records below 5 may be copied only once that commit
// has passed. By the next sync the mirror has them, but the latest commit to have passed is now 6. In a busy partition
// the latest commit is thus always ahead of the mirror, so the second sync must copy the remembered commit 5.
type unreachedCommits struct {
	// oldest has, for each group and partition, the oldest commit that is waiting for its mirror.
	oldest map[observe.GroupPartition]datedOffset
}

// reached returns the commit to copy for one group and partition. latest is the newest commit that has passed the gate.
// reached returns that if the mirror has reached it, or else the remembered commit if the mirror has reached that one.
// Otherwise it returns false. It also decides which commit to remember for the next sync.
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
	progress := p.Stored() // nil if the copy has not begun
	if progress == nil || !p.TargetBounds.Present() {
		return false
	}
	healthy := p.StopCause.Absent()
	return offset <= progress.TargetEnd && healthy
}
