package embedded

import (
	"errors"
	"fmt"
	"maps"
	"sync"

	"github.com/google/uuid"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/internal/topicdefaults"
	"github.com/iggykafka/gateway/core/topicconfig"
)

// topicAdmin creates, changes and deletes topics, one at a time. It writes each change to the
// metadata store, a key-value database, before publishing it in the in-memory topic table.
type topicAdmin struct {
	*logStorage
	topics   *topicTable
	configs  Resolver
	identity *identity

	mu         sync.Mutex // held during a change
	partitions int        // total across all topics
}

// loadTopics reads the topics from the metadata store, and removes the remaining files of deleted
// topics.
func (a *topicAdmin) loadTopics() error {
	var deleted []uuid.UUID
	err := a.meta.scan(plainKey(keyDeletedTopic), func(key, _ []byte) error {
		if len(key) != 17 { // the kind byte and a 16-byte topic ID
			return errBadValue
		}
		deleted = append(deleted, uuid.UUID(key[1:]))
		return nil
	})
	if err != nil {
		return err
	}
	for _, id := range deleted {
		if err := a.remover.removeTopic(id); err != nil {
			a.log.Warn("files of a deleted topic cannot be removed", zap.Stringer("id", id), errorField(err))
		}
	}
	return a.meta.scan(plainKey(keyTopic), func(key, value []byte) error {
		v, err := decodeTopic(value)
		if err != nil || len(key) != 17 || v.Partitions < 1 {
			return errors.Join(errBadValue, err)
		}
		a.topics.add(a.topics.newTopic(uuid.UUID(key[1:]), v))
		a.partitions += int(v.Partitions)
		return nil
	})
}

func (a *topicAdmin) create(n backend.NewTopic) (backend.Topic, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.topics.named(n.Name) != nil {
		return backend.Topic{}, backend.ErrTopicExists
	}
	if n.Partitions < 1 {
		return backend.Topic{}, backend.ErrPartitionCount
	}
	if err := a.checkRoomForPartitions(n.Partitions); err != nil {
		return backend.Topic{}, err
	}
	v := topicValue{Name: n.Name, Partitions: n.Partitions, Overrides: maps.Clone(n.Overrides)}
	t := a.topics.newTopic(uuid.New(), v)
	epoch := a.identity.epoch
	// A mirror, a read-only copy of another cluster's topic, needs a leader epoch above any that
	// its source can have used. epochAfter derives an epoch from the clock. Its argument 0 says that
	// there is no earlier epoch to exceed.
	if t.mirrorSource() != "" {
		var err error
		if epoch, err = a.identity.epochAfter(a.meta, 0, a.clock); err != nil {
			return backend.Topic{}, err
		}
	}
	t.epoch.Store(epoch)
	if err := a.storeTopic(t, v); err != nil {
		return backend.Topic{}, err
	}
	a.topics.add(t)
	a.partitions += int(n.Partitions)
	return *t.info.Load(), nil
}

// checkRoomForPartitions returns an error if the partition limit or a full disk forbids more
// partitions. The caller holds a.mu.
func (a *topicAdmin) checkRoomForPartitions(more int32) error {
	if a.partitions+int(more) > partitionsMax {
		return fmt.Errorf("%w: the limit is %d partitions across all topics", backend.ErrTooManyTopics, partitionsMax)
	}
	return a.disk.room() // fails if the disk is full
}

func (a *topicAdmin) storeTopic(t *topic, v topicValue) error {
	encoded, err := v.encode()
	if err != nil {
		return fmt.Errorf("topic %s: %w", v.Name, err)
	}
	return a.meta.set(topicKey(keyTopic, t.id), encoded, durable)
}

// changeTopic calls change on a topic with mu held, which excludes all other
// topic changes.
func (a *topicAdmin) changeTopic(id uuid.UUID, change func(*topic) error) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	t, err := a.topics.get(id)
	if err != nil {
		return err
	}
	return change(t)
}

func (a *topicAdmin) addPartitions(id uuid.UUID, total int32) error {
	return a.changeTopic(id, func(t *topic) error {
		info := t.info.Load()
		if total <= info.Partitions {
			return backend.ErrPartitionCount
		}
		if err := a.checkRoomForPartitions(total - info.Partitions); err != nil {
			return err
		}
		v := topicValue{Name: t.name, Partitions: total, Overrides: info.Overrides}
		if err := a.storeTopic(t, v); err != nil {
			return err
		}
		// Add the partitions before publishing their count, so that clients never
		// see one that does not exist.
		a.topics.grow(t, total)
		a.partitions += int(total - info.Partitions)
		a.topics.republish(t, v)
		return nil
	})
}

func (a *topicAdmin) alter(id uuid.UUID, change func(map[string]string) (map[string]string, error)) error {
	return a.changeTopic(id, func(t *topic) error {
		info := t.info.Load()
		overrides, err := change(info.Overrides)
		if err != nil {
			return err
		}
		if maps.Equal(overrides, info.Overrides) {
			return nil
		}
		if err := topicconfig.CheckMirrorChange(info.Overrides, overrides); err != nil {
			return &backend.ConfigError{Name: topicconfig.MirrorSource, Reason: err.Error()}
		}
		// The change is accepted even on a full disk, because it may lower the retention.
		// wakeIfFull then makes the background goroutine apply retention at once.
		defer a.disk.wakeIfFull()
		v := topicValue{Name: t.name, Partitions: info.Partitions, Overrides: maps.Clone(overrides)}
		// The only change of the source that the check above allows is its removal, which turns a
		// mirror into an ordinary topic.
		if t.mirrorSource() != overrides[topicconfig.MirrorSource] {
			return a.promote(t, v)
		}
		if err := a.storeTopic(t, v); err != nil {
			return err
		}
		a.topics.republish(t, v)
		a.topics.scheduleFlushes(t)
		return nil
	})
}

// loadDefaults must precede loadTopics, which resolves the topics' configs.
func (a *topicAdmin) loadDefaults() error {
	value, err := a.meta.get(entryKey(topicdefaults.Kind, topicdefaults.Name))
	if err == nil {
		_, err = topicdefaults.Load(a.configs, value)
	}
	return err
}

func (a *topicAdmin) alterDefaults(change func(topicconfig.Defaults) (topicconfig.Defaults, error)) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	_, value, err := topicdefaults.Prepare(a.configs, change)
	if err != nil {
		return err
	}
	// The change is accepted even on a full disk, because it may lower the retention.
	defer a.disk.wakeIfFull()
	if err := a.meta.set(entryKey(topicdefaults.Kind, topicdefaults.Name), value, durable); err != nil {
		return err
	}
	if changed, err := topicdefaults.Load(a.configs, value); !changed {
		return err
	}
	for _, t := range a.topics.all() {
		info := t.info.Load()
		a.topics.republish(t, topicValue{Name: t.name, Partitions: info.Partitions, Overrides: info.Overrides})
		a.topics.scheduleFlushes(t)
	}
	return nil
}

func (a *topicAdmin) deleteTopic(t *topic) error {
	if err := a.retireTopic(t); err != nil {
		return err
	}
	if err := a.remover.removeTopic(t.id); err != nil {
		a.log.Warn("cannot delete the files of a deleted topic; will retry at the next start",
			zap.String("topic", t.name), zap.String("dir", t.dir), errorField(err))
	}
	return nil
}

// retireTopic deletes a topic's metadata keys and closes its partitions. It blocks checkpoints
// (saves of partition state) and offset commits meanwhile, because they would write keys again.
func (a *topicAdmin) retireTopic(t *topic) error {
	a.checkpoints.saving.Lock()
	defer a.checkpoints.saving.Unlock()
	a.topics.committing.Lock()
	err := a.deleteTopicKeys(t)
	if err == nil {
		a.topics.remove(t)
	}
	a.topics.committing.Unlock()
	if err != nil {
		return err
	}
	a.partitions -= len(*t.partitions.Load())
	for _, p := range *t.partitions.Load() {
		p.w.Lock() // waits for an in-flight append
		p.mu.Lock()
		p.closed = true
		for _, g := range p.segments {
			a.files.drop(&g.slot)
		}
		p.watchers.Wake()
		p.mu.Unlock()
		p.w.Unlock()
	}
	return nil
}

// deleteTopicKeys atomically deletes all keys of a topic, and marks its files for
// deletion.
func (a *topicAdmin) deleteTopicKeys(t *topic) error {
	groups, err := offsetGroups(a.meta)
	if err != nil {
		return err
	}
	b := a.meta.batch()
	b.set(topicKey(keyDeletedTopic, t.id), nil)
	b.delete(topicKey(keyTopic, t.id))
	for _, kind := range []byte{keyState, keyStart, keySegment, keyCompacted, keyCompactedBelow, keyDropped, keyIndex, keyProducer, keyTransactions, keyAborted} {
		b.clearPrefix(topicKey(kind, t.id))
	}
	for _, group := range groups {
		b.clearPrefix(append(groupOffsetsPrefix(group), t.id[:]...))
	}
	return b.commit(durable)
}
