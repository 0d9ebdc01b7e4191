package topics

import (
	"errors"
	"fmt"
	"maps"
	"sync"
	"time"

	"github.com/google/uuid"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/disk"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/kv"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/partition"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/schema"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/state"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/storeerr"
	"github.com/iggykafka/gateway/core/backend/internal/topicdefaults"
	"github.com/iggykafka/gateway/core/topicconfig"
)

// Admin creates, changes and deletes topics, one at a time. It writes each change to the
// metadata store, a key-value database, before publishing it in the in-memory topic table.
type Admin struct {
	Meta        *kv.DB
	Guard       *disk.Guard
	Remover     *disk.Remover
	Checkpoints *partition.Checkpointer
	Log         *zap.Logger
	Now         func() time.Time
	Topics      *Table
	Identity    *Identity
	Offsets     *state.Offsets

	mu         sync.Mutex // held during a change
	partitions int        // total across all topics
}

// Pause holds off all changes of topics, checkpoints and removals of segments, until Resume.
func (a *Admin) Pause() {
	a.mu.Lock()
	a.Checkpoints.Pause()
}

// Resume follows Pause.
func (a *Admin) Resume() {
	a.Checkpoints.Resume()
	a.mu.Unlock()
}

// LoadTopics reads the topics from the metadata store, and removes the remaining files of deleted
// topics.
func (a *Admin) LoadTopics() error {
	var deleted []uuid.UUID
	err := a.Meta.Scan(schema.PlainKey(schema.KeyDeletedTopic), func(key, _ []byte) error {
		if len(key) != schema.TopicKeySize {
			return schema.ErrBadValue
		}
		deleted = append(deleted, uuid.UUID(key[1:]))
		return nil
	})
	if err != nil {
		return err
	}
	for _, id := range deleted {
		if err := a.Remover.RemoveTopic(id); err != nil {
			a.Log.Warn("files of a deleted topic cannot be removed", zap.Stringer("id", id), storeerr.Field(err))
		}
	}
	return a.Meta.Scan(schema.PlainKey(schema.KeyTopic), func(key, value []byte) error {
		v, err := schema.DecodeTopic(value)
		if err != nil || len(key) != schema.TopicKeySize || v.Partitions < 1 {
			return errors.Join(schema.ErrBadValue, err)
		}
		a.Topics.add(a.Topics.newTopic(uuid.UUID(key[1:]), v))
		a.partitions += int(v.Partitions)
		return nil
	})
}

// Create creates a topic.
func (a *Admin) Create(n backend.NewTopic) (backend.Topic, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.Topics.Named(n.Name) != nil {
		return backend.Topic{}, backend.ErrTopicExists
	}
	if n.RefuseCollision && a.Topics.hasKey(n.Name) {
		return backend.Topic{}, backend.ErrTopicCollides
	}
	if n.Partitions < 1 {
		return backend.Topic{}, backend.ErrPartitionCount
	}
	if err := a.checkRoomForPartitions(n.Partitions); err != nil {
		return backend.Topic{}, err
	}
	v := schema.Topic{Name: n.Name, Partitions: n.Partitions, Overrides: maps.Clone(n.Overrides)}
	t := a.Topics.newTopic(uuid.New(), v)
	epoch := a.Identity.Epoch()
	// A mirror, a read-only copy of another cluster's topic, needs a leader epoch above any that
	// its source can have used. epochAfter derives an epoch from the clock. Its argument 0 says that
	// there is no earlier epoch to exceed.
	if t.MirrorSource() != "" {
		var err error
		if epoch, err = a.Identity.epochAfter(a.Meta, 0, a.Now); err != nil {
			return backend.Topic{}, err
		}
	}
	t.SetEpoch(epoch)
	if err := a.storeTopic(t, v); err != nil {
		return backend.Topic{}, err
	}
	a.Topics.add(t)
	a.partitions += int(n.Partitions)
	return *t.Info(), nil
}

// checkRoomForPartitions returns an error if the partition limit or a full disk forbids more
// partitions. The caller holds a.mu.
func (a *Admin) checkRoomForPartitions(more int32) error {
	if a.partitions+int(more) > PartitionsMax {
		return fmt.Errorf("%w: the limit is %d partitions across all topics", backend.ErrTooManyTopics, PartitionsMax)
	}
	return a.Guard.Room() // fails if the disk is full
}

func (a *Admin) storeTopic(t *partition.Topic, v schema.Topic) error {
	v.KeepsKeyless = v.KeepsKeyless || t.PromotedCompacted.Load()
	encoded, err := v.Encode()
	if err != nil {
		return fmt.Errorf("topic %s: %w", v.Name, err)
	}
	return a.Meta.Set(schema.TopicKey(schema.KeyTopic, t.ID), encoded, kv.Durable)
}

// changeTopic calls change on a topic with mu held, which excludes all other
// topic changes.
func (a *Admin) changeTopic(id uuid.UUID, change func(*partition.Topic) error) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	t, err := a.Topics.Get(id)
	if err != nil {
		return err
	}
	return change(t)
}

// AddPartitions grows a topic to total partitions.
func (a *Admin) AddPartitions(id uuid.UUID, total int32) error {
	return a.changeTopic(id, func(t *partition.Topic) error {
		info := t.Info()
		if total <= info.Partitions {
			return backend.ErrPartitionCount
		}
		if err := a.checkRoomForPartitions(total - info.Partitions); err != nil {
			return err
		}
		v := schema.Topic{Name: t.Name, Partitions: total, Overrides: info.Overrides}
		if err := a.storeTopic(t, v); err != nil {
			return err
		}
		a.partitions += int(total - info.Partitions)
		a.Topics.republish(t, v)
		return nil
	})
}

// Alter changes a topic's configs, which may promote a mirror.
func (a *Admin) Alter(id uuid.UUID, change func(map[string]string) (map[string]string, error)) error {
	return a.changeTopic(id, func(t *partition.Topic) error {
		info := t.Info()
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
		// WakeIfFull then makes the background goroutine apply retention at once.
		defer a.Guard.WakeIfFull()
		v := schema.Topic{Name: t.Name, Partitions: info.Partitions, Overrides: maps.Clone(overrides)}
		// The only change of the source that the check above allows is its removal, which turns a
		// mirror into an ordinary topic.
		if t.MirrorSource() != overrides[topicconfig.MirrorSource] {
			return a.promote(t, v)
		}
		if err := a.storeTopic(t, v); err != nil {
			return err
		}
		a.Topics.republish(t, v)
		t.ScheduleFlushes()
		return nil
	})
}

// LoadDefaults must precede LoadTopics, which resolves the topics' configs.
func (a *Admin) LoadDefaults() error {
	value, err := a.Meta.Get(schema.EntryKey(topicdefaults.Kind, topicdefaults.Name))
	if err == nil {
		_, err = topicdefaults.Load(a.Topics.configs, value)
	}
	return err
}

// AlterDefaults changes the configs of all topics that do not override them.
func (a *Admin) AlterDefaults(change func(topicconfig.Defaults) (topicconfig.Defaults, error)) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	_, value, err := topicdefaults.Prepare(a.Topics.configs, change)
	if err != nil {
		return err
	}
	// The change is accepted even on a full disk, because it may lower the retention.
	defer a.Guard.WakeIfFull()
	if err := a.Meta.Set(schema.EntryKey(topicdefaults.Kind, topicdefaults.Name), value, kv.Durable); err != nil {
		return err
	}
	if changed, err := topicdefaults.Load(a.Topics.configs, value); !changed {
		return err
	}
	for _, t := range a.Topics.All() {
		info := t.Info()
		a.Topics.republish(t, schema.Topic{Name: t.Name, Partitions: info.Partitions, Overrides: info.Overrides})
		t.ScheduleFlushes()
	}
	return nil
}

// Delete deletes a topic's metadata, and then its files.
func (a *Admin) Delete(id uuid.UUID) error { return a.changeTopic(id, a.deleteTopic) }

func (a *Admin) deleteTopic(t *partition.Topic) error {
	if err := a.Offsets.IndexTopics(); err != nil { // while commits go on
		return err
	}
	if err := a.retireTopic(t); err != nil {
		return err
	}
	if err := a.Remover.RemoveTopic(t.ID); err != nil {
		a.Log.Warn("cannot delete the files of a deleted topic; will retry at the next start",
			zap.String("topic", t.Name), zap.String("dir", t.Dir), storeerr.Field(err))
	}
	return nil
}

// retireTopic deletes a topic's metadata keys and closes its partitions. It blocks checkpoints
// (saves of partition state) and offset commits meanwhile, because they would write keys again.
func (a *Admin) retireTopic(t *partition.Topic) error {
	a.Checkpoints.Pause()
	defer a.Checkpoints.Resume()
	a.Topics.committing.Lock()
	err := a.deleteTopicKeys(t)
	if err == nil {
		a.Topics.remove(t)
	}
	a.Topics.committing.Unlock()
	if err != nil {
		return err
	}
	a.partitions -= len(t.Logs())
	for _, p := range t.Logs() {
		p.Close()
	}
	return nil
}

// deleteTopicKeys atomically deletes all keys of a topic, and marks its files for
// deletion.
func (a *Admin) deleteTopicKeys(t *partition.Topic) error {
	b := a.Meta.Batch()
	b.Set(schema.TopicKey(schema.KeyDeletedTopic, t.ID), nil)
	b.Delete(schema.TopicKey(schema.KeyTopic, t.ID))
	for _, kind := range []byte{schema.KeyState, schema.KeyStart, schema.KeySegment, schema.KeyCompacted, schema.KeyCompactedBelow, schema.KeyDropped, schema.KeyIndex, schema.KeyProducer, schema.KeyTransactions, schema.KeyFinished, schema.KeyAborted, schema.KeyLostStart} {
		b.ClearPrefix(schema.TopicKey(kind, t.ID))
	}
	if err := a.Offsets.DeleteTopic(b, t.ID); err != nil {
		return err
	}
	return b.Commit(kv.Durable)
}
