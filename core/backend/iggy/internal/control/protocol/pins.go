package protocol

import (
	"iter"

	"github.com/google/uuid"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/metastore"
	"github.com/iggykafka/gateway/core/backend/iggy/journal"
	"github.com/iggykafka/gateway/internal/common/peer"
)

// A pin names the leader that an operator has chosen for a partition. It is stored as a version
// byte and the member's incarnation, so it ends with that member. Release 0.3.0 ignores pins.
const pinVersion = 1

// Pin is an ordered call that stores pins. A controller of release 0.3.0 does not serve it.
const Pin peer.Method[PinRequest, Position] = "control.Pin"

// PinRequest is the request of Pin. Gateways that take no partitions are ignored.
type PinRequest struct {
	Header
	Leaders map[backend.Partition]int32
}

// SetPin returns the change that pins a partition to an incarnation.
func SetPin(p backend.Partition, incarnation uuid.UUID) journal.Change {
	return journal.Change{Key: metastore.PartitionKey(metastore.KeyPin, p), Value: append([]byte{pinVersion}, incarnation[:]...)}
}

// decodePin returns uuid.Nil, which is no member, for a missing or corrupt pin.
func decodePin(value []byte) uuid.UUID {
	if len(value) != 1+len(uuid.Nil) || value[0] != pinVersion {
		return uuid.Nil
	}
	return uuid.UUID(value[1:])
}

// ReadPin returns the incarnation that a partition is pinned to, or uuid.Nil.
func ReadPin(view journal.View, p backend.Partition) uuid.UUID {
	value, _ := view.Get(metastore.PartitionKey(metastore.KeyPin, p))
	return decodePin(value)
}

// Pins yields all pins, including those of members that have left.
func Pins(view journal.View) iter.Seq2[backend.Partition, uuid.UUID] {
	return func(yield func(backend.Partition, uuid.UUID) bool) {
		for key, value := range view.Scan(metastore.KeyPin) {
			if p, _ := metastore.SplitTopicKey(key); !yield(p, decodePin(value)) {
				return
			}
		}
	}
}
