package share

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/google/uuid"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/internal/storage/format"
)

const (
	// largeIndex is the number of entries from which an index is too costly to build for each use.
	largeIndex = 1000
	// indexMaxAge is how long a large index is used although entries have changed.
	indexMaxAge = time.Second
)

// index lists the share partitions that all gateways have stored. It is immutable.
type index struct {
	// sizes has the stored size of each share partition.
	sizes  map[key]int
	groups map[string]map[uuid.UUID]indexedTopic
}

type indexedTopic struct {
	// size is partition.topicSize, if any entry is readable.
	size       int32
	readable   bool
	partitions []backend.Partition
}

func newIndex(entries map[string][]byte) *index {
	x := &index{sizes: make(map[key]int, len(entries)), groups: map[string]map[uuid.UUID]indexedTopic{}}
	for name, value := range entries {
		k, ok := parseKey(name)
		if !ok {
			continue
		}
		if x.groups[k.group] == nil {
			x.groups[k.group] = map[uuid.UUID]indexedTopic{}
		}
		topic := x.groups[k.group][k.Topic]
		if !topic.readable {
			if p, err := decode(name, value); err == nil {
				topic.size, topic.readable = p.topicSize, true
			}
		}
		topic.partitions = append(topic.partitions, k.Partition)
		x.sizes[k], x.groups[k.group][k.Topic] = storedSize(k, len(value)), topic
	}
	return x
}

func (x *index) has(k key) bool {
	_, ok := x.sizes[k]
	return ok
}

// indexer builds an index when one is needed. Entries change with every acknowledgement, so a
// change only marks the last index as outdated.
type indexer struct {
	store    backend.Entries
	outdated atomic.Bool

	mu    sync.Mutex
	last  *index
	built time.Time
}

func (i *indexer) entriesChanged() { i.outdated.Store(true) }

// expire makes the next index a new one.
func (i *indexer) expire() {
	i.mu.Lock()
	defer i.mu.Unlock()
	i.last = nil
}

// current returns an index of the entries that this gateway has.
func (i *indexer) current(ctx context.Context) (*index, error) { return i.get(ctx, 0) }

// recent is current, except that a large index may be indexMaxAge old.
func (i *indexer) recent(ctx context.Context) (*index, error) { return i.get(ctx, indexMaxAge) }

// canReuse reports whether the last index is up to date, or is large and younger than maxAge. The caller holds i.mu.
func (i *indexer) canReuse(maxAge time.Duration) bool {
	if i.last == nil {
		return false
	}
	large := len(i.last.sizes) >= largeIndex
	return !i.outdated.Load() || large && time.Since(i.built) < maxAge
}

func (i *indexer) get(ctx context.Context, maxAge time.Duration) (*index, error) {
	i.mu.Lock()
	defer i.mu.Unlock()
	if i.canReuse(maxAge) {
		return i.last, nil
	}
	i.outdated.Store(false)
	entries, err := i.store.Entries(ctx, format.KindSharePartition)
	i.last = nil
	if err == nil {
		i.last, i.built = newIndex(entries), time.Now()
	}
	return i.last, err
}
