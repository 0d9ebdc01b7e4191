package commits

import (
	"maps"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/iggykafka/gateway/internal/replication/engine/observe"
)

// unreachedCommits makes sure that a mirror never gets a commit beyond its own log end offset.
//
// Normally the gate (gate.go) sees to that: it releases a commit only once the mirrors have all that the source had when
// the commit was read. But it does not wait for a partition in which an application such as Kafka Connect stores its
// progress, because those records wait at the gate themselves, and are copied only after the commits are released. If a
// group reads such a partition, its commit is therefore released before the mirror has the records:
//
//	sync 1  the mirror ends at 4; commit 5 is released, and record 4 is copied afterwards
//	sync 2  the mirror ends at 5; commit 6 is released, and record 5 is copied afterwards
//
// In a busy partition the latest commit is always ahead of the mirror. So sync 1 remembers the 5, and sync 2 copies it.
type unreachedCommits struct {
	// waiting has, for each group and partition, the oldest commit that its mirror has not reached.
	waiting map[observe.GroupPartition]datedCommit
}

// newestReached returns the commit to copy for one group and partition, if there is one. The first choice is the latest
// commit that the gate has released, and the second is the one that waits. It also decides which commit waits next.
func (u *unreachedCommits) newestReached(
	key observe.GroupPartition, mirror *observe.Partition, latest datedCommit,
) (commit datedCommit, found bool) {
	mirrorEnd, healthy := endOfHealthyMirror(mirror)
	earlier, isWaiting := u.waiting[key]
	switch {
	case !healthy: // the mirror may be replaced, and the waiting commit would not fit the new one
		delete(u.waiting, key)
	case latest.source.At <= mirrorEnd:
		delete(u.waiting, key)
		return latest, true
	case !isWaiting, earlier.source.At > latest.source.At: // in the second case, the group has moved back
		u.remember(key, latest)
	case earlier.source.At <= mirrorEnd:
		u.remember(key, latest)
		return earlier, true
	}
	return datedCommit{}, false
}

// endOfHealthyMirror returns a mirror's log end offset. healthy is false if the mirror is missing or may be failing.
func endOfHealthyMirror(mirror *observe.Partition) (end int64, healthy bool) {
	stored := mirror.Stored() // nil if the copying has not begun
	if stored == nil || !mirror.TargetBounds.Present() {
		return 0, false
	}
	return stored.TargetEnd, mirror.StopCause.Absent()
}

func (u *unreachedCommits) remember(key observe.GroupPartition, commit datedCommit) {
	if u.waiting == nil {
		u.waiting = map[observe.GroupPartition]datedCommit{}
	}
	u.waiting[key] = commit
}

// keepOnly forgets each waiting commit whose group no longer has a commit in that partition on the source.
func (u *unreachedCommits) keepOnly(onSource map[observe.GroupPartition]kadm.Offset) {
	maps.DeleteFunc(u.waiting, func(key observe.GroupPartition, _ datedCommit) bool {
		_, exists := onSource[key]
		return !exists
	})
}
