package commits

import (
	"maps"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/iggykafka/gateway/internal/replication/engine/observe"
)

// datedOffset is a commit that the source had at a time.
type datedOffset struct {
	kadm.Offset
	asOf time.Time
}

// unreachedCommits remembers commits that have passed the gate before their own mirror had the records.
//
// That is the rule in a partition with positions, whose records pass the gate together with the commits. Say that
// a group reads such a partition, and offset 5 passes. By the next review the mirror has reached 5, but then 6 passes.
// The latest commit of a busy partition is always ahead of the mirror, so an earlier one has to be copied.
type unreachedCommits struct {
	oldest map[observe.GroupPartition]datedOffset
}

// reached returns the latest commit if the mirror has reached it, or else an earlier one that it has reached.
func (u *unreachedCommits) reached(key observe.GroupPartition, mirror *observe.Partition, latest datedOffset) (datedOffset, bool) {
	earlier, waits := u.oldest[key]
	switch {
	case hasReached(mirror, latest.At):
		delete(u.oldest, key)
		return latest, true
	case !hasReached(mirror, 0): // the mirror may be replaced
		delete(u.oldest, key)
	case !waits || earlier.At > latest.At:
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

// keepOnly forgets the commits of other groups and partitions.
func (u *unreachedCommits) keepOnly(offsets map[observe.GroupPartition]kadm.Offset) {
	maps.DeleteFunc(u.oldest, func(key observe.GroupPartition, _ datedOffset) bool {
		_, exists := offsets[key]
		return !exists
	})
}

// hasReached reports whether a mirror is known to be intact up to an offset.
func hasReached(p *observe.Partition, offset int64) bool {
	if p.Copy() == nil || !p.Target.Present() {
		return false
	}
	return offset <= p.Copy().End && p.Fault.Presence == observe.Absent
}
