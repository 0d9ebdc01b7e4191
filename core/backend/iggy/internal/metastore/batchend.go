package metastore

import (
	"encoding/json"
	"strings"

	"github.com/google/uuid"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/journal"
	"github.com/iggykafka/gateway/core/backend/iggy/message"
)

// suffixBatchEnd follows a partition's key of KeyIncarnation, for its BatchEnd.
const suffixBatchEnd = "o"

// BatchEnd is a checkpoint of a partition in the batch format: a message.Mark that its log has
// reached. It keeps the log end offset when all batches have expired.
type BatchEnd struct {
	Position message.Position `json:"position"`
	Offset   int64            `json:"offset"`
	MaxTime  int64            `json:"max_time"`
	// Native is the number of messages before the position that native clients have written.
	Native int64 `json:"native,omitempty"`
}

// LoadBatchEnd returns a partition's checkpoint, or the zero value, which is true of every log.
func LoadBatchEnd(view journal.View, p backend.Partition) (end BatchEnd, err error) {
	key := PartitionKey(KeyIncarnation, p) + suffixBatchEnd
	if value, ok := view.Get(key); ok && (json.Unmarshal(value, &end) != nil || min(int64(end.Position), end.Offset, end.MaxTime, end.Native) < 0) {
		return BatchEnd{}, Corrupt(key)
	}
	return end, nil
}

// SetBatchEnd returns the change that stores a partition's checkpoint.
func SetBatchEnd(p backend.Partition, end BatchEnd) journal.Change {
	value, _ := json.Marshal(end) // all fields encode
	return journal.Change{Key: PartitionKey(KeyIncarnation, p) + suffixBatchEnd, Value: value}
}

// NativeMessages returns how many messages of native clients gateways had found in a topic of the
// batch format at its last checkpoints. Kafka clients do not get those messages.
func NativeMessages(view journal.View, topic uuid.UUID) (n int64) {
	for key := range view.Scan(TopicKey(KeyIncarnation, topic)) {
		if p, _ := SplitTopicKey(key); strings.TrimPrefix(key, PartitionKey(KeyIncarnation, p)) == suffixBatchEnd {
			end, _ := LoadBatchEnd(view, p) // a corrupt one counts none
			n += end.Native
		}
	}
	return n
}
