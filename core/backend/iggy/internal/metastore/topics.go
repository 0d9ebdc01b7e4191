package metastore

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"iter"
	"strings"

	"github.com/google/uuid"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/journal"
)

// Slot is a topic's number in its stream. It survives a rename, and Iggy reuses it after
// the topic is deleted.
type Slot struct {
	Stream string
	Number uint32
}

func (s Slot) key() string {
	return string(binary.BigEndian.AppendUint32([]byte(KeyTopic+s.Stream+"\x00"), s.Number))
}

// TopicEntry ties a Kafka topic id to the Iggy topic in a Slot.
type TopicEntry struct {
	ID uuid.UUID `json:"id"`
	// Created is the topic's created_at as last seen, in µs. It can change once (see
	// driver.Capabilities.CreationTimeDrifts).
	Created uint64 `json:"created"`
	// Run is the driver.RunID of the server process that reported Created.
	Run string `json:"run,omitempty"`
}

// ReadTopicEntries returns all entries.
func ReadTopicEntries(view journal.View) (map[Slot]TopicEntry, error) {
	all := map[Slot]TopicEntry{}
	for key, value := range view.Scan(KeyTopic) {
		if key == keyNeedsTransactions {
			continue
		}
		stream, number, ok := strings.Cut(key[len(KeyTopic):], "\x00")
		var e TopicEntry
		if err := json.Unmarshal(value, &e); err != nil || !ok || len(number) != 4 {
			return nil, Corrupt(key)
		}
		all[Slot{stream, binary.BigEndian.Uint32([]byte(number))}] = e
	}
	return all, nil
}

// TopicStreams yields the stream of each entry.
func TopicStreams(view journal.View) iter.Seq[string] {
	return func(yield func(string) bool) {
		for key := range view.Scan(KeyTopic) {
			if stream, _, ok := strings.Cut(key[len(KeyTopic):], "\x00"); ok && !yield(stream) {
				return
			}
		}
	}
}

// SetTopicEntry returns the change that stores an entry.
func SetTopicEntry(slot Slot, e TopicEntry) journal.Change {
	b, _ := json.Marshal(e) // all fields encode
	return journal.Change{Key: slot.key(), Value: b}
}

// Overrides returns the topic config overrides under a key.
func (s *Store) Overrides(key string) (map[string]string, error) {
	b, ok := s.Get(key)
	if !ok {
		return nil, nil
	}
	var overrides map[string]string
	if err := json.Unmarshal(b, &overrides); err != nil {
		return nil, fmt.Errorf("%w: %w", Corrupt(key), err)
	}
	return overrides, nil
}

// SetOverrides returns the change that stores a topic's config overrides, or deletes them if
// there are none.
func SetOverrides(id uuid.UUID, overrides map[string]string) journal.Change {
	change := journal.Change{Key: TopicKey(KeyConfigs, id)}
	if len(overrides) > 0 {
		change.Value = encodeOverrides(overrides)
	}
	return change
}

// SetPending returns the change that announces the creation of a topic with its overrides.
func SetPending(t driver.Topic, overrides map[string]string) journal.Change {
	return journal.Change{Key: PendingKey(t), Value: encodeOverrides(overrides)}
}

func encodeOverrides(overrides map[string]string) []byte {
	if len(overrides) == 0 {
		return []byte("{}")
	}
	b, _ := json.Marshal(overrides) // strings always encode
	return b
}

// SetManaged returns the change that has the gateway apply a topic's cleanup.policy.
func SetManaged(id uuid.UUID) journal.Change {
	return journal.Change{Key: TopicKey(KeyManaged, id), Value: []byte{1}}
}

// RemoveTopics removes everything that is stored under the ids of deleted topics, and then
// the entries in the given slots. The catalog must not list the topics any more.
func (s *Store) RemoveTopics(ctx context.Context, ids map[uuid.UUID]bool, slots []Slot) error {
	// Wait for offset commits that still saw the topics.
	s.committing.Lock()
	//lint:ignore SA2001 the lock is a barrier
	s.committing.Unlock()
	changes := s.offsetDeletions(func(id uuid.UUID) bool { return ids[id] })
	for id := range ids {
		changes = append(changes, TopicDeletions(s, id)...)
	}
	for _, slot := range slots { // last, because a retry finds the rest through them
		changes = append(changes, journal.Change{Key: slot.key()})
	}
	return s.CommitAll(ctx, changes)
}

// RemoveOrphans removes the keys of topics that do not exist, and the configs of topics
// that were never created. It returns the number of keys. Call it only during the start.
func (s *Store) RemoveOrphans(ctx context.Context, existing []uuid.UUID) (int, error) {
	exists := make(map[uuid.UUID]bool, len(existing))
	for _, id := range existing {
		exists[id] = true
	}
	changes := Deletions(s, KeyPending)
	for _, prefix := range topicPrefixes {
		for key := range s.Scan(prefix) {
			if p, ok := SplitTopicKey(key); !ok || !exists[p.Topic] {
				changes = append(changes, journal.Change{Key: key})
			}
		}
	}
	changes = append(changes, s.offsetDeletions(func(id uuid.UUID) bool { return !exists[id] })...)
	return len(changes), s.CommitAll(ctx, changes)
}

// offsetDeletions returns the changes that delete the committed offsets of the selected topics.
func (s *Store) offsetDeletions(selected func(uuid.UUID) bool) (changes []journal.Change) {
	for key := range s.Scan(KeyOffset) {
		if _, p, ok := splitOffsetKey(key); !ok || selected(p.Topic) {
			changes = append(changes, journal.Change{Key: key})
		}
	}
	return changes
}
