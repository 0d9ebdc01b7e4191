package catalog

import (
	"bytes"
	"context"
	"maps"
	"sync"

	"github.com/google/uuid"
	"golang.org/x/sync/semaphore"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/diskguard"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/metastore"
	"github.com/iggykafka/gateway/core/backend/iggy/journal"
	"github.com/iggykafka/gateway/internal/scaleout"
)

// Leaders are the gateways that serve the partitions of a Publisher's topics.
type Leaders interface {
	// SetTopics takes the number of partitions of each topic, and gives every partition a leader.
	SetTopics(context.Context, map[uuid.UUID]int32) error
	// Quiesce returns when a topic's leaders have seen what is published, and have no send to it in flight.
	Quiesce(ctx context.Context, topic backend.Topic) error
}

// Publisher is the Partitions of the controller's Catalog. It stores the topics for the Subscriber of
// every gateway, as a part of each refresh.
type Publisher struct {
	meta    *metastore.Store
	guard   *diskguard.Guard
	leaders Leaders

	mu       sync.Mutex
	topics   map[uuid.UUID]*Topic
	deleting map[uuid.UUID]int // calls of Quiesce that are not released
	version  int               // counts the changes of both

	// publishing guards the rest.
	publishing     *semaphore.Weighted
	stored         int // the version that the journal has, or -1
	storedTopics   map[uuid.UUID]*Topic
	storedDeleting map[uuid.UUID]int
}

// NewPublisher returns a publisher that replaces what the journal has.
func NewPublisher(meta *metastore.Store, guard *diskguard.Guard, leaders Leaders) *Publisher {
	return &Publisher{
		meta: meta, guard: guard, leaders: leaders, topics: map[uuid.UUID]*Topic{}, deleting: map[uuid.UUID]int{},
		publishing: semaphore.NewWeighted(1), stored: -1,
	}
}

// Update implements Partitions.
func (p *Publisher) Update(changes Changes) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.topics = maps.Clone(p.topics) // publish may be reading them
	for id, t := range changes {
		p.topics[id] = t
		if t == nil {
			delete(p.topics, id)
		}
	}
	p.version++
}

// Quiesce implements Partitions. The journal says that the topic is being deleted, so that holds
// for later leaders too, and ends with this controller.
func (p *Publisher) Quiesce(ctx context.Context, id uuid.UUID) (release func(), err error) {
	t := p.addDeleters(id, 1)
	release = func() {
		p.addDeleters(id, -1)
		_ = p.publish(ctx) // otherwise the next refresh does it
	}
	if t == nil {
		err = backend.ErrUnknownTopic
	} else if err = p.publish(ctx); err == nil {
		err = p.leaders.Quiesce(ctx, t.Info)
	}
	if err != nil {
		release()
		return nil, scaleout.ReadOnly(err) // the topic is unchanged
	}
	return release, nil
}

func (p *Publisher) addDeleters(id uuid.UUID, n int) *Topic {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.deleting[id] += n; p.deleting[id] == 0 {
		delete(p.deleting, id)
	}
	p.version++
	return p.topics[id]
}

// publish has the partitions assigned, and then stores the topics. Some clients fail for good if
// they see a new partition without a leader.
func (p *Publisher) publish(ctx context.Context) error {
	if err := p.publishing.Acquire(ctx, 1); err != nil {
		return err
	}
	defer p.publishing.Release(1)
	topics, deleting, version := p.snapshot()
	if version != p.stored {
		counts := make(map[uuid.UUID]int32, len(topics))
		for id, t := range topics {
			counts[id] = t.Info.Partitions
		}
		if err := p.leaders.SetTopics(ctx, counts); err != nil {
			return err
		}
	}
	return p.store(ctx, topics, deleting, version)
}

func (p *Publisher) snapshot() (topics map[uuid.UUID]*Topic, deleting map[uuid.UUID]int, version int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.topics, maps.Clone(p.deleting), p.version
}

// store writes what the journal lacks; publishing is held.
func (p *Publisher) store(ctx context.Context, topics map[uuid.UUID]*Topic, deleting map[uuid.UUID]int, version int) error {
	if p.stored < 0 { // a commit that has failed may still be stored
		if err := p.meta.Amend(ctx, func() []journal.Change { return nil }); err != nil {
			return err
		}
	}
	changes := p.unsavedChange() // first, because a topic that Iggy has not saved must get no records
	if version != p.stored {
		changes = append(changes, p.descriptionChanges(topics, deleting)...)
	}
	if err := p.meta.CommitAll(ctx, changes); err != nil {
		p.stored = -1
		return err
	}
	p.stored, p.storedTopics, p.storedDeleting = version, topics, deleting
	return nil
}

func (p *Publisher) unsavedChange() []journal.Change {
	switch _, stored := p.meta.Get(metastore.KeyUnsaved); {
	case stored == p.guard.TopicsUnsaved():
		return nil
	case stored:
		return []journal.Change{{Key: metastore.KeyUnsaved}}
	}
	return []journal.Change{{Key: metastore.KeyUnsaved, Value: []byte{1}}}
}

// descriptionChanges has the deletions first, because a new topic may have the name of an old one.
func (p *Publisher) descriptionChanges(topics map[uuid.UUID]*Topic, deleting map[uuid.UUID]int) (changes []journal.Change) {
	same := func(id uuid.UUID) bool {
		return p.stored >= 0 && p.storedTopics[id] == topics[id] && p.storedDeleting[id] == deleting[id]
	}
	for id := range descriptions(p.meta) {
		if topics[id] == nil {
			changes = append(changes, journal.Change{Key: metastore.TopicKey(metastore.KeyDescription, id)})
		}
	}
	for id, t := range topics {
		if same(id) { // spares the encoding
			continue
		}
		key, value := metastore.TopicKey(metastore.KeyDescription, id), encodeDescription(t, deleting[id] > 0)
		if stored, _ := p.meta.Get(key); !bytes.Equal(stored, value) {
			changes = append(changes, journal.Change{Key: key, Value: value})
		}
	}
	return changes
}
