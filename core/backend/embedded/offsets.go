package embedded

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/cockroachdb/pebble/v2"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/offsetvalue"
)

// offsetStore keeps the committed offsets in the metadata.
type offsetStore struct {
	meta   *meta
	topics *topicTable
	disk   *diskGuard
	tasks  *tasks
	log    *zap.Logger

	// groupLocks keep offsets of a group from expiring while they are committed.
	// Who also takes topicTable.committing takes that first.
	groupLocks *groupLocks
	room       *offsetRoom
	// counter counts the committed offsets, until quit is closed.
	counter func(quit <-chan struct{}) (int64, error)
}

func (o *offsetStore) commit(ctx context.Context, group string, commits []backend.Commit) error {
	o.topics.committing.RLock()
	defer o.topics.committing.RUnlock()
	lock := o.groupLocks.of(group)
	lock.RLock()
	defer lock.RUnlock()
	changes := o.offsetChanges(group, commits)
	if err := o.admit(ctx, changes); err != nil {
		return err
	}
	b := o.meta.db.NewBatch()
	for _, c := range changes {
		var err error
		if c.value == nil {
			err = b.Delete(c.key, nil)
		} else {
			err = b.Set(c.key, c.value, nil)
		}
		if err != nil {
			return fmt.Errorf("%w: %w", backend.ErrStorage, err)
		}
	}
	return o.meta.commit(b, acknowledged)
}

// offsetChanges encodes the commits whose partitions exist.
func (o *offsetStore) offsetChanges(group string, commits []backend.Commit) []offsetChange {
	changes := make([]offsetChange, 0, len(commits))
	for _, c := range commits {
		if _, err := o.topics.partition(c.Partition); err != nil {
			continue
		}
		change := offsetChange{key: offsetKey(group, c.Partition)}
		if c.Offset >= 0 {
			change.value = offsetvalue.Encode(c.CommittedOffset)
		}
		changes = append(changes, change)
	}
	return changes
}

// fetch returns a group's offsets of some partitions, or of all if ps is nil.
func (o *offsetStore) fetch(group string, ps []backend.Partition) (map[backend.Partition]backend.CommittedOffset, error) {
	found := map[backend.Partition]backend.CommittedOffset{}
	if ps == nil {
		return found, o.meta.scan(groupKey(group), func(key, value []byte) error {
			_, p, ok := splitOffset(key)
			if !ok {
				return errValue
			}
			c, err := offsetvalue.Decode(value)
			found[p] = c
			return err
		})
	}
	for _, p := range ps {
		v, err := o.meta.get(offsetKey(group, p))
		if err != nil {
			return nil, err
		}
		if v == nil {
			continue
		}
		c, err := offsetvalue.Decode(v)
		if err != nil {
			return nil, fmt.Errorf("%w: committed offset of group %q: %w", backend.ErrStorage, group, err)
		}
		found[p] = c
	}
	return found, nil
}

// groups returns the sorted names of the groups with offsets.
func (o *offsetStore) groups() ([]string, error) {
	var groups []string
	err := eachOffsetGroup(o.meta, func(group string) error {
		groups = append(groups, group)
		return nil
	})
	slices.Sort(groups)
	return groups, err
}

func (o *offsetStore) delete(group string) error {
	prefix := groupKey(group)
	b := o.meta.db.NewBatch()
	// Single deletes: groups have few offsets, and a range tombstone costs
	// every later read.
	if err := o.meta.scan(prefix, func(key, _ []byte) error { return b.Delete(key, nil) }); err != nil {
		return err
	}
	return o.meta.commit(b, acknowledged)
}

// eachOffsetGroup calls fn for every group with offsets, in no useful order. It looks
// at one key of each.
func eachOffsetGroup(m *meta, fn func(group string) error) error {
	it, err := m.db.NewIter(&pebble.IterOptions{
		LowerBound: plainKey(keyOffset), UpperBound: plainKey(keyOffset + 1),
	})
	if err != nil {
		return fmt.Errorf("%w: %w", backend.ErrStorage, err)
	}
	for ok := it.First(); ok; {
		group, _, good := splitOffset(it.Key())
		if !good {
			it.Close()
			return fmt.Errorf("%w: key %x: %w", backend.ErrStorage, it.Key(), errValue)
		}
		if err := fn(group); err != nil {
			it.Close()
			return err
		}
		ok = it.SeekGE(prefixEnd(groupKey(group)))
	}
	if err := errors.Join(it.Error(), it.Close()); err != nil {
		return fmt.Errorf("%w: %w", backend.ErrStorage, err)
	}
	return nil
}
