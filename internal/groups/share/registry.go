package share

import (
	"maps"
	"slices"
	"sync"

	"github.com/google/uuid"

	"github.com/iggykafka/gateway/core/backend"
)

// registry holds the share partitions by group, topic and index. It has no empty maps.
type registry struct {
	mu     sync.RWMutex
	groups map[string]map[uuid.UUID]map[int32]*partition
	// readers has the progress of the same share partitions, by partition.
	readers map[backend.Partition]*shareReaders
}

func newRegistry() *registry {
	return &registry{groups: map[string]map[uuid.UUID]map[int32]*partition{}, readers: map[backend.Partition]*shareReaders{}}
}

func (r *registry) get(k key) *partition {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return r.groups[k.group][k.Topic][k.Index]
}

// add returns p, or the partition that has its key already.
func (r *registry) add(p *partition) *partition {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.groups[p.group] == nil {
		r.groups[p.group] = map[uuid.UUID]map[int32]*partition{}
	}
	topics := r.groups[p.group]
	if topics[p.Topic] == nil {
		topics[p.Topic] = map[int32]*partition{}
	}
	if topics[p.Topic][p.Index] == nil {
		topics[p.Topic][p.Index] = p
		if r.readers[p.Partition] == nil {
			r.readers[p.Partition] = &shareReaders{progress: map[*partition]int64{}}
		}
		p.readers, p.progress = r.readers[p.Partition], p.window.Progress() // no other goroutine has p yet
		p.readers.add(p, p.progress)
	}
	return topics[p.Topic][p.Index]
}

// topicSize is directory.topicSize for the partitions in memory.
func (r *registry) topicSize(group string, topic uuid.UUID, initial int32) int32 {
	r.mu.RLock()
	defer r.mu.RUnlock()
	for _, p := range r.groups[group][topic] {
		return p.topicSize
	}
	return initial
}

func (r *registry) remove(k key) {
	r.mu.Lock()
	defer r.mu.Unlock()
	p := r.groups[k.group][k.Topic][k.Index]
	if p == nil {
		return
	}
	delete(r.groups[k.group][k.Topic], k.Index)
	if len(r.groups[k.group][k.Topic]) == 0 {
		delete(r.groups[k.group], k.Topic)
	}
	if len(r.groups[k.group]) == 0 {
		delete(r.groups, k.group)
	}
	empty := p.readers.remove(p)
	if empty {
		delete(r.readers, k.Partition)
	}
}

func (r *registry) groupNames() []string {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return slices.Collect(maps.Keys(r.groups))
}

func (r *registry) ofGroup(group string) (all []*partition) {
	r.mu.RLock()
	defer r.mu.RUnlock()
	for _, topic := range r.groups[group] {
		all = slices.AppendSeq(all, maps.Values(topic))
	}
	return all
}

// furthest returns the share group that has come furthest in a partition.
func (r *registry) furthest(id backend.Partition) reader {
	r.mu.RLock()
	defer r.mu.RUnlock()
	if r.readers[id] == nil {
		return reader{}
	}
	return r.readers[id].furthest()
}

func (r *registry) all() (all []*partition) {
	for _, group := range r.groupNames() {
		all = append(all, r.ofGroup(group)...)
	}
	return all
}

// encode returns the value to store for a key: nil if the partition has been removed.
func (r *registry) encode(k key) []byte {
	if p := r.get(k); p != nil {
		return p.encode()
	}
	return nil
}
