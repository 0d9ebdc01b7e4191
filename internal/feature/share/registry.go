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
}

func newRegistry() *registry {
	return &registry{groups: map[string]map[uuid.UUID]map[int32]*partition{}}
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
	delete(r.groups[k.group][k.Topic], k.Index)
	if len(r.groups[k.group][k.Topic]) == 0 {
		delete(r.groups[k.group], k.Topic)
	}
	if len(r.groups[k.group]) == 0 {
		delete(r.groups, k.group)
	}
}

// removeTopic returns the keys that it has removed.
func (r *registry) removeTopic(group string, topic uuid.UUID) (removed []key) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, p := range r.groups[group][topic] {
		removed = append(removed, p.key)
	}
	if delete(r.groups[group], topic); len(r.groups[group]) == 0 {
		delete(r.groups, group)
	}
	return removed
}

func (r *registry) groupNames() []string {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return slices.Collect(maps.Keys(r.groups))
}

func (r *registry) topicsOf(group string) []uuid.UUID {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return slices.Collect(maps.Keys(r.groups[group]))
}

func (r *registry) ofGroup(group string) (all []*partition) {
	r.mu.RLock()
	defer r.mu.RUnlock()
	for _, topic := range r.groups[group] {
		all = slices.AppendSeq(all, maps.Values(topic))
	}
	return all
}

// ofLogs returns the share partitions of all groups in some partitions.
func (r *registry) ofLogs(ids map[backend.Partition]bool) (found []*partition) {
	for _, group := range r.groupNames() {
		found = append(found, slices.DeleteFunc(r.ofGroup(group), func(p *partition) bool { return !ids[p.Partition] })...)
	}
	return found
}

// encode returns the value to store for a key: nil if the partition has been removed.
func (r *registry) encode(k key) []byte {
	if p := r.get(k); p != nil {
		return p.encode()
	}
	return nil
}
