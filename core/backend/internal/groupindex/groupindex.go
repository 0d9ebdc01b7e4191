// Package groupindex finds the groups that have committed offsets for a topic. The backends store offsets by
// group, so they need an index for that. It is only in memory, and its first use builds it.
package groupindex

import (
	"maps"
	"slices"
	"sync"

	"github.com/google/uuid"

	"github.com/iggykafka/gateway/core/backend"
)

// slack is how many entries commits may add to the index, besides as many as it began with.
const slack = 50_000

// Scan calls found for each topic of each group with offsets. It may repeat a pair.
type Scan func(found func(topic uuid.UUID, group string)) error

// Index has the groups of each topic. A group stays listed after its offsets are deleted. To bound such stale entries,
// the index is dropped once it has doubled in size, and its next use builds it again. The zero value is not built. It is
// safe for concurrent use.
type Index struct {
	// using is held during Of, so that one scan runs at a time, and nobody reads a half-built index.
	using sync.Mutex

	mu      sync.Mutex
	byTopic map[uuid.UUID]map[string]struct{} // nil unless it is built, or being built
	size    int                               // the number of entries
	limit   int                               // of size; 0 unless it is built
}

// Committed is called after each commit. If there is no index yet, it does nothing, because a later scan finds the commit.
func (x *Index) Committed(group string, commits []backend.Commit) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.byTopic == nil {
		return
	}
	for _, c := range commits {
		x.add(c.Partition.Topic, group)
	}
	if x.limit > 0 && x.size > x.limit {
		x.reset(nil)
	}
}

// Of returns the groups of a topic. It first calls scan, unless the index is built. Commits go on meanwhile.
func (x *Index) Of(topic uuid.UUID, scan Scan) ([]string, error) {
	x.using.Lock()
	defer x.using.Unlock()
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.byTopic == nil {
		if err := x.build(scan); err != nil {
			return nil, err
		}
	}
	return slices.Collect(maps.Keys(x.byTopic[topic])), nil
}

// Forget removes a deleted topic.
func (x *Index) Forget(topic uuid.UUID) {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.size -= len(x.byTopic[topic])
	delete(x.byTopic, topic)
}

// build is called with mu held, and releases it during the scan.
func (x *Index) build(scan Scan) error {
	x.reset(map[uuid.UUID]map[string]struct{}{})
	x.mu.Unlock()
	err := scan(func(topic uuid.UUID, group string) {
		x.mu.Lock()
		defer x.mu.Unlock()
		x.add(topic, group)
	})
	x.mu.Lock()
	if err != nil {
		x.reset(nil)
		return err
	}
	x.limit = 2*x.size + slack
	return nil
}

// add records that a group has offsets for a topic; mu is held.
func (x *Index) add(topic uuid.UUID, group string) {
	groups := x.byTopic[topic]
	if _, known := groups[group]; known {
		return
	}
	if groups == nil {
		groups = map[string]struct{}{}
		x.byTopic[topic] = groups
	}
	groups[group] = struct{}{}
	x.size++
}

// reset replaces the index with one that is not built; mu is held.
func (x *Index) reset(byTopic map[uuid.UUID]map[string]struct{}) {
	x.byTopic = byTopic
	x.size = 0
	x.limit = 0
}
