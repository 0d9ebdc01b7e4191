package embedded

import (
	"fmt"
	"hash/maphash"
	"sync"
	"time"

	"github.com/google/uuid"

	"github.com/iggykafka/gateway/core/backend"
)

// expired compares as exactly as times are stored.
func expired(c backend.CommittedOffset, before time.Time) bool {
	return c.CommitTime.UnixMilli() < before.UnixMilli()
}

// removeExpired looks again at the offsets, while no commit of the group is under
// way, and removes those that are still old and whose topics are among those that
// go.
func (o *offsetStore) removeExpired(group string, before time.Time, goes map[uuid.UUID]bool) (left int, err error) {
	lock := o.groupLocks.of(group)
	lock.Lock()
	defer lock.Unlock()
	present, err := o.fetch(group, nil)
	if err != nil {
		return 0, fmt.Errorf("offsets of group %q: %w", group, err)
	}
	b := o.meta.batch()
	for p, c := range present {
		if goes[p.Topic] && expired(c, before) {
			b.delete(offsetKey(group, p))
		} else {
			left++
		}
	}
	return left, b.commit(acknowledged)
}

// groupLocks keep what looks at a group's offsets and then removes some apart
// from commits. Commits hold theirs shared. Groups share locks.
type groupLocks struct {
	seed  maphash.Seed
	locks [64]sync.RWMutex
}

func newGroupLocks() *groupLocks { return &groupLocks{seed: maphash.MakeSeed()} }

func (l *groupLocks) of(group string) *sync.RWMutex {
	return &l.locks[maphash.String(l.seed, group)%uint64(len(l.locks))]
}
