// Package topics has the embedded store's topics: the table in which requests find them, their changes,
// and their leader epochs.
//
// # Invariants
//
//   - A change of a topic is synced before it is published, whatever storage.sync says.
//   - No key of a topic is written after its deletion, and nothing from a mirror's source after its
//     promotion. Such writers pause the checkpoints or call Table.Pin, and a deletion or a promotion waits for them.
package topics

import (
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/google/uuid"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/partition"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/schema"
	"github.com/iggykafka/gateway/core/backend/internal/topicdefaults"
	"github.com/iggykafka/gateway/core/topicname"
)

// PartitionsMax bounds the total number of partitions. Each costs about 450
// bytes of memory, even if it is empty.
const PartitionsMax = 200_000

// Table is the in-memory index of topics.
type Table struct {
	deps    *partition.Deps // for new partitions
	configs topicdefaults.Resolver

	// committing is read-locked by Pin, and locked by a deletion or a promotion.
	committing sync.RWMutex

	// mu guards the fields below, but not the contents of the topics.
	mu     sync.RWMutex
	byName map[string]*partition.Topic
	byID   map[uuid.UUID]*partition.Topic
	keys   map[string]int  // the number of topics with each [topicname.Key]
	sorted []backend.Topic // cached result of List; nil after a change
}

// NewTable returns an empty table.
func NewTable(deps *partition.Deps, configs topicdefaults.Resolver) *Table {
	return &Table{
		deps: deps, configs: configs,
		byName: map[string]*partition.Topic{}, byID: map[uuid.UUID]*partition.Topic{}, keys: map[string]int{},
	}
}

// Pin keeps all topics from being deleted or promoted until Unpin. Calls must not nest.
func (tt *Table) Pin() { tt.committing.RLock() }

// Unpin follows Pin.
func (tt *Table) Unpin() { tt.committing.RUnlock() }

// Partition looks up a partition by topic ID and index.
func (tt *Table) Partition(id backend.Partition) (*partition.Log, error) {
	t, err := tt.Get(id.Topic)
	if err != nil {
		return nil, err
	}
	ps := t.Logs()
	if id.Index < 0 || int(id.Index) >= len(ps) {
		return nil, backend.ErrUnknownPartition
	}
	return ps[id.Index], nil
}

// Has reports whether a partition exists.
func (tt *Table) Has(id backend.Partition) bool {
	_, err := tt.Partition(id)
	return err == nil
}

// MirrorSource returns the source of a topic, or "" if it is not a mirror.
func (tt *Table) MirrorSource(id uuid.UUID) (string, error) {
	t, err := tt.Get(id)
	if err != nil {
		return "", err
	}
	return t.MirrorSource(), nil
}

// Get looks up a topic by its ID.
func (tt *Table) Get(id uuid.UUID) (*partition.Topic, error) {
	tt.mu.RLock()
	t := tt.byID[id]
	tt.mu.RUnlock()
	if t == nil {
		return nil, backend.ErrUnknownTopic
	}
	return t, nil
}

// Named returns the topic with a name, or nil.
func (tt *Table) Named(name string) *partition.Topic {
	tt.mu.RLock()
	defer tt.mu.RUnlock()
	return tt.byName[name]
}

// hasKey reports whether a topic has the same [topicname.Key] as name.
func (tt *Table) hasKey(name string) bool {
	tt.mu.RLock()
	defer tt.mu.RUnlock()
	return tt.keys[topicname.Key(name)] > 0
}

// All returns the topics that exist now, in no order.
func (tt *Table) All() []*partition.Topic {
	tt.mu.RLock()
	defer tt.mu.RUnlock()
	return slices.AppendSeq(make([]*partition.Topic, 0, len(tt.byID)), maps.Values(tt.byID))
}

// List describes all topics, sorted by name.
func (tt *Table) List() []backend.Topic {
	tt.mu.RLock()
	sorted := tt.sorted
	tt.mu.RUnlock()
	if sorted != nil {
		return slices.Clone(sorted)
	}
	tt.mu.Lock()
	defer tt.mu.Unlock()
	sorted = make([]backend.Topic, 0, len(tt.byID))
	for _, t := range tt.byID {
		sorted = append(sorted, *t.Info())
	}
	slices.SortFunc(sorted, func(a, b backend.Topic) int { return strings.Compare(a.Name, b.Name) })
	tt.sorted = sorted
	return slices.Clone(sorted)
}

func (tt *Table) add(t *partition.Topic) {
	tt.mu.Lock()
	defer tt.mu.Unlock()
	tt.byName[t.Name] = t
	tt.byID[t.ID] = t
	tt.keys[topicname.Key(t.Name)]++
	tt.sorted = nil
}

func (tt *Table) remove(t *partition.Topic) {
	tt.mu.Lock()
	defer tt.mu.Unlock()
	delete(tt.byName, t.Name)
	delete(tt.byID, t.ID)
	key := topicname.Key(t.Name)
	tt.keys[key]--
	if tt.keys[key] == 0 {
		delete(tt.keys, key)
	}
	tt.sorted = nil
}

// republish makes a topic's changed metadata visible, and invalidates the cached topic list.
func (tt *Table) republish(t *partition.Topic, v schema.Topic) {
	t.Publish(tt.describe(t.ID, v))
	tt.mu.Lock()
	defer tt.mu.Unlock()
	tt.sorted = nil
}

func (tt *Table) newTopic(id uuid.UUID, v schema.Topic) *partition.Topic {
	t := partition.NewTopic(tt.deps, tt.describe(id, v))
	t.PromotedCompacted.Store(v.KeepsKeyless)
	return t
}

// describe resolves a topic's configs.
func (tt *Table) describe(id uuid.UUID, v schema.Topic) *backend.Topic {
	tt.deps.Dir.Space.NoteTopic(v.Overrides)
	return &backend.Topic{Name: v.Name, ID: id, Partitions: v.Partitions, Overrides: v.Overrides, Config: tt.configs.Resolve(v.Overrides)}
}
