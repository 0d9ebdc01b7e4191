package control

import (
	"encoding/json"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/google/uuid"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/metastore"
	"github.com/iggykafka/gateway/core/backend/iggy/journal"
)

// topicSet follows the topic entries in the journal. A topic exists while an entry has its id.
type topicSet struct {
	mu      sync.Mutex
	loaded  bool
	byKey   map[string]uuid.UUID
	entries map[uuid.UUID]int
	// inherited has the topics that existed at the takeover.
	inherited map[uuid.UUID]bool
	// deleted has the topics whose keys may not all be removed yet.
	deleted map[uuid.UUID]bool
}

func newTopicSet() *topicSet {
	return &topicSet{byKey: map[string]uuid.UUID{}, entries: map[uuid.UUID]int{}, inherited: map[uuid.UUID]bool{}, deleted: map[uuid.UUID]bool{}}
}

// apply takes the journal's content at first, and then each commit. It reports whether a topic
// has come or gone.
func (s *topicSet) apply(changes []journal.Change) (changed bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, c := range changes {
		if !strings.HasPrefix(c.Key, metastore.KeyTopic) {
			continue
		}
		if id := entryID(c); id != s.byKey[c.Key] {
			s.remove(c.Key)
			s.add(c.Key, id)
			changed = true
		}
	}
	s.loaded = true
	return changed
}

// entryID returns the id of the topic whose entry a change stores, or uuid.Nil.
func entryID(c journal.Change) uuid.UUID {
	var entry metastore.TopicEntry
	if strings.HasPrefix(c.Key, metastore.KeyTopic) {
		_ = json.Unmarshal(c.Value, &entry) // a deletion or a marker has no id
	}
	return entry.ID
}

func (s *topicSet) add(key string, id uuid.UUID) {
	if id == uuid.Nil {
		return
	}
	s.byKey[key] = id
	s.entries[id]++
	if !s.loaded {
		s.inherited[id] = true
	}
}

func (s *topicSet) remove(key string) {
	id, ok := s.byKey[key]
	if !ok {
		return
	}
	delete(s.byKey, key)
	if s.entries[id]--; s.entries[id] == 0 {
		delete(s.entries, id)
		s.deleted[id] = true
	}
}

func (s *topicSet) exists(id uuid.UUID) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.entries[id] > 0
}

// isInherited reports whether clients may have seen a leader epoch of a topic without assignments.
func (s *topicSet) isInherited(id uuid.UUID) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.inherited[id]
}

// takeDeleted returns the topics that were deleted since the last call.
func (s *topicSet) takeDeleted() []uuid.UUID {
	s.mu.Lock()
	defer s.mu.Unlock()
	defer clear(s.deleted)
	return slices.Collect(maps.Keys(s.deleted))
}
