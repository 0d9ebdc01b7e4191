package embedded

import (
	"fmt"
	"hash/maphash"
	"sync"
	"time"

	"github.com/google/uuid"

	"github.com/iggykafka/gateway/core/backend"
)

// expired reports whether an offset was committed before a time. It compares
// milliseconds, the precision of stored times.
func expired(c backend.CommittedOffset, before time.Time) bool {
	return c.CommitTime.UnixMilli() < before.UnixMilli()
}

// removeExpired deletes a group's expired offsets in the topics that are true
// in expiring, and returns how many offsets remain. It rereads them with the
// group's commits blocked, so that it never deletes a new commit.
func (o *offsetStore) removeExpired(group string, before time.Time, expiring map[uuid.UUID]bool) (left int, err error) {
	lock := o.groupLocks.of(group)
	lock.Lock()
	defer lock.Unlock()
	present, err := o.fetch(group, nil)
	if err != nil {
		return 0, fmt.Errorf("offsets of group %q: %w", group, err)
	}
	b := o.meta.batch()
	for p, c := range present {
		if expiring[p.Topic] && expired(c, before) {
			b.delete(offsetKey(group, p))
		} else {
			left++
		}
	}
	return left, b.commit(acknowledged)
}

// groupLocks are striped locks that keep a group's commits out of the
// read-then-delete of offset expiry. Commits take the read lock.
type groupLocks struct {
	seed  maphash.Seed
	locks [64]sync.RWMutex
}

func newGroupLocks() *groupLocks { return &groupLocks{seed: maphash.MakeSeed()} }

func (l *groupLocks) of(group string) *sync.RWMutex {
	return &l.locks[maphash.String(l.seed, group)%uint64(len(l.locks))]
}
