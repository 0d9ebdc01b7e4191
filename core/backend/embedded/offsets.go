package embedded

import (
	"bytes"
	"context"
	"fmt"

	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/offsetvalue"
)

// offsetStore keeps the committed offsets in the metadata store, a Pebble database.
type offsetStore struct {
	meta   *meta
	topics *topicTable
	disk   *diskGuard
	tasks  *tasks
	log    *zap.Logger

	// groupLocks keep a group's offsets from expiring during a commit. A commit first takes the lock
	// topics.committing, which keeps its topics from being deleted, and then its group's lock.
	groupLocks *groupLocks
	// budget limits the total size of the committed offsets.
	budget *offsetBudget
	// counter returns the total size of the committed offsets in bytes, and gives up when quit is
	// closed.
	counter func(quit <-chan struct{}) (int64, error)
}

// commit stores a group's offsets atomically. A negative offset deletes the stored one. A commit
// with a MirrorSource was copied from another cluster, and is rejected unless its topic is still a
// mirror, that is, a read-only copy, of the topic in that cluster. Commits for topics that no
// longer exist are skipped.
func (o *offsetStore) commit(ctx context.Context, group string, commits []backend.Commit) error {
	o.topics.committing.RLock()
	defer o.topics.committing.RUnlock()
	lock := o.groupLocks.of(group)
	lock.RLock()
	defer lock.RUnlock()
	for _, c := range commits {
		if c.MirrorSource == "" {
			continue
		}
		if t, err := o.topics.get(c.Partition.Topic); err == nil && t.checkSource(c.MirrorSource) != nil {
			return backend.ErrNotMirror
		}
	}
	changes := o.offsetChanges(group, commits)
	// Reject the commit if the disk is full, or if the offsets would exceed their size limit.
	if err := o.admit(ctx, changes); err != nil {
		return err
	}
	b := o.meta.batch()
	for _, c := range changes {
		b.change(c.key, c.value)
	}
	return b.commit(acknowledged) // survives kill -9, and with storage.sync a power failure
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

// fetch returns a group's offsets for the partitions in ps, or all of its offsets if ps is nil.
func (o *offsetStore) fetch(group string, ps []backend.Partition) (map[backend.Partition]backend.CommittedOffset, error) {
	found := map[backend.Partition]backend.CommittedOffset{}
	if ps == nil {
		return found, o.meta.scanSynced(groupOffsetsPrefix(group), func(key, value []byte) error {
			_, p, ok := splitOffset(key)
			if !ok {
				return errBadValue
			}
			c, err := offsetvalue.Decode(value)
			found[p] = c
			return err
		})
	}
	it, err := o.meta.syncedIter(groupOffsetsPrefix(group))
	if err != nil {
		return nil, err
	}
	defer it.Close()
	for _, p := range ps {
		if key := offsetKey(group, p); !it.SeekGE(key) || !bytes.Equal(it.Key(), key) {
			if err := it.Error(); err != nil { // the next seek would clear it
				return nil, storageError(err)
			}
			continue
		}
		c, err := offsetvalue.Decode(it.Value())
		if err != nil {
			return nil, fmt.Errorf("%w: committed offset of group %q: %w", backend.ErrStorage, group, err)
		}
		found[p] = c
	}
	return found, nil
}

func (o *offsetStore) delete(group string) error {
	b := o.meta.batch()
	b.clearPrefix(groupOffsetsPrefix(group))
	return b.commit(acknowledged)
}

// offsetGroups returns the sorted names of the groups with offsets. It reads
// one key per group.
func offsetGroups(m *meta) (groups []string, _ error) {
	it, err := m.syncedIter(plainKey(keyOffset))
	if err != nil {
		return nil, err
	}
	defer it.Close()
	names := newOffsetNames(it, "")
	for name, ok := names.current(); ok; name, ok = names.current() {
		groups = append(groups, name)
		names.advance()
	}
	return groups, storageError(names.err())
}
