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

// removeExpired deletes the offsets that a group committed before the given time, but only for the
// topics in the set expiring. It returns how many offsets the group has left. It blocks the group's
// commits while it reads and deletes, so that it never deletes a new commit.
func (o *offsetStore) removeExpired(group string, before time.Time, expiring map[uuid.UUID]bool) (left int, err error) {
	lock := o.groupLocks.of(group)
	lock.Lock()
	defer lock.Unlock()
	present, err := o.fetch(group, nil) // nil: all partitions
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
	// The level acknowledged makes the deletion as durable as a write that is confirmed to a client.
	return left, b.commit(acknowledged)
}

// groupLocks are striped locks, chosen by a hash of the group ID. Offset commits take the read lock
// and removeExpired the write lock, so no commit happens between removeExpired's read and delete.
type groupLocks struct {
	seed  maphash.Seed
	locks [64]sync.RWMutex
}

func newGroupLocks() *groupLocks { return &groupLocks{seed: maphash.MakeSeed()} }

func (l *groupLocks) of(group string) *sync.RWMutex {
	return &l.locks[maphash.String(l.seed, group)%uint64(len(l.locks))]
}
