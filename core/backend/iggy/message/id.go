package message

import (
	"encoding/binary"
	"math/rand/v2"
)

// The record format stores no batch headers, but after a restart the gateway must recognize a batch that an
// idempotent producer sends again. So a message's ID holds the producer ID (8 bytes), the epoch (2), the record's
// sequence (4) and a tag (2), all big-endian.
//
// The tag tells such an ID from a random one. It also marks the first record of each batch, because Kafka
// recognizes a retried batch by its first and its last sequence (KIP-98).
const (
	tagFirst uint16 = 0x4b46
	tagRest  uint16 = 0x4b66
)

// NewID returns the message ID for a record of an idempotent producer. first is true for the first record
// of a batch. The ID is never all zeros, which the server would take for no ID.
func NewID(producerID int64, epoch int16, sequence int32, first bool) ID {
	var id ID
	putID(&id, producerID, epoch, sequence, first)
	return id
}

func putID(id *ID, producerID int64, epoch int16, sequence int32, first bool) {
	binary.BigEndian.PutUint64(id[0:], uint64(producerID))
	binary.BigEndian.PutUint16(id[8:], uint16(epoch))
	binary.BigEndian.PutUint32(id[10:], uint32(sequence))
	tag := tagRest
	if first {
		tag = tagFirst
	}
	binary.BigEndian.PutUint16(id[14:], tag)
}

// RandomID returns a random UUID (version 4) that ParseID does not take for an
// id of NewID.
func RandomID() ID {
	var id ID
	for {
		binary.NativeEndian.PutUint64(id[0:], rand.Uint64()) // #nosec G404 -- ids must differ, and are no secrets
		binary.NativeEndian.PutUint64(id[8:], rand.Uint64()) // #nosec G404 -- ids must differ, and are no secrets
		id[6] = id[6]&0x0f | 0x40
		id[8] = id[8]&0x3f | 0x80
		if _, ok := tagOf(id); !ok {
			return id
		}
	}
}

func tagOf(id ID) (first, ok bool) {
	tag := binary.BigEndian.Uint16(id[14:])
	return tag == tagFirst, tag == tagFirst || tag == tagRest
}

// ParseID returns the arguments with which [NewID] made an ID. ok is false for every other ID that a gateway
// writes. A native client's ID can look like one of NewID by chance, so also check [FromGateway].
func ParseID(id ID) (producerID int64, epoch int16, sequence int32, first, ok bool) {
	first, ok = tagOf(id)
	producerID = int64(binary.BigEndian.Uint64(id[0:]))
	epoch = int16(binary.BigEndian.Uint16(id[8:]))
	sequence = int32(binary.BigEndian.Uint32(id[10:]))
	if !ok || producerID < 0 || epoch < 0 || sequence < 0 {
		return -1, -1, -1, false, false
	}
	return producerID, epoch, sequence, first, true
}
