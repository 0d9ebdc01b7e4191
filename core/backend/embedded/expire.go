package embedded

import (
	"fmt"
	"hash/maphash"
	"sync"
	"time"

	"github.com/google/uuid"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/offsetvalue"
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
	b := o.meta.db.NewBatch()
	err = o.meta.scan(groupKey(group), func(key, value []byte) error {
		_, p, ok := splitOffset(key)
		if !ok {
			return errValue
		}
		c, err := offsetvalue.Decode(value)
		if err != nil {
			return err
		}
		if goes[p.Topic] && expired(c, before) {
			return b.Delete(key, nil)
		}
		left++
		return nil
	})
	if err != nil {
		return 0, fmt.Errorf("offsets of group %q: %w", group, err)
	}
	return left, o.meta.commit(b, acknowledged)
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
