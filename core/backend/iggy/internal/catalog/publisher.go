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
	"github.com/iggykafka/gateway/core/backend/iggy/internal/journal"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/metastore"
	"github.com/iggykafka/gateway/internal/scaleout"
)

// Leaders are the gateways that serve the partitions of a Publisher's topics.
type Leaders interface {
	// SetTopics takes the number of partitions of each topic, and gives every partition a leader.
	SetTopics(context.Context, map[uuid.UUID]int32) error
	// Quiesce returns when a topic's leaders have seen the latest published topics, and have no send to it in flight.
	Quiesce(ctx context.Context, topic backend.Topic) error
}

// Publisher passes the topics of the controller's Catalog on to all gateways. It is that catalog's Partitions. Update
// collects the changes in memory. As a part of each refresh, publish then stores a description of each changed topic in
// the journal, where the Subscriber of every gateway reads it.
type Publisher struct {
	meta    *metastore.Store
	guard   *diskguard.Guard
	leaders Leaders

	mu       sync.Mutex
	topics   map[uuid.UUID]*Topic // replaced at each change, and never modified
	deleting map[uuid.UUID]int    // for each topic, the calls of Quiesce that are not released yet
	version  int                  // rises with each change of topics or deleting

	// publishing is held while the journal is written, and guards the fields below.
	publishing *semaphore.Weighted
	// stored is the version that the journal has, and the two maps are its content. It is -1 if the journal's content
	// is unknown: at first, and after a failed commit.
	stored         int
	storedTopics   map[uuid.UUID]*Topic
	storedDeleting map[uuid.UUID]int
}

// NewPublisher returns a publisher without topics. Its first publication replaces all descriptions in the journal.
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

// Quiesce implements Partitions. It marks the topic as being deleted in its description, and then waits for the present
// leaders. Because the mark is in the journal, it also stops gateways that become leaders later. If this controller
// fails, its successor publishes the topic without the mark.
func (p *Publisher) Quiesce(ctx context.Context, id uuid.UUID) (release func(), err error) {
	t := p.addDeleters(id, 1)
	release = func() {
		p.addDeleters(id, -1)
		_ = p.publish(ctx) // if this fails, the next refresh publishes it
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

// addDeleters adds n to a topic's count in deleting, and returns the topic, or nil.
func (p *Publisher) addDeleters(id uuid.UUID, n int) *Topic {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.deleting[id] += n
	if p.deleting[id] == 0 {
		delete(p.deleting, id)
	}
	p.version++
	return p.topics[id]
}

// publish brings the journal up to date. It has leaders assigned to the partitions before it stores the topics, because
// some clients fail for good if they see a new partition without a leader.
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

// store commits the differences between the given topics and the journal; publishing is held.
func (p *Publisher) store(ctx context.Context, topics map[uuid.UUID]*Topic, deleting map[uuid.UUID]int, version int) error {
	// A commit that has failed may still be stored. An empty Amend waits until that is settled.
	if p.stored < 0 {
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

// unsavedChange returns the change, if one is needed, that tells the other gateways whether Iggy has failed to save a
// change of its topics; see package diskguard.
func (p *Publisher) unsavedChange() []journal.Change {
	// The key has to exist exactly while the guard reports an unsaved change.
	switch _, stored := p.meta.Get(metastore.KeyUnsaved); {
	case stored == p.guard.TopicsUnsaved():
		return nil
	case stored:
		return []journal.Change{{Key: metastore.KeyUnsaved}}
	}
	return []journal.Change{{Key: metastore.KeyUnsaved, Value: []byte{1}}}
}

// descriptionChanges returns the changes that bring the stored descriptions up to date. The deletions come first,
// because a new topic may have the name of a deleted one.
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
		if same(id) { // saves the encoding
			continue
		}
		key, value := metastore.TopicKey(metastore.KeyDescription, id), encodeDescription(t, deleting[id] > 0)
		if stored, _ := p.meta.Get(key); !bytes.Equal(stored, value) {
			changes = append(changes, journal.Change{Key: key, Value: value})
		}
	}
	return changes
}
