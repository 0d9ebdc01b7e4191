package embedded

import (
	"bytes"
	"encoding/binary"

	"github.com/google/uuid"

	"github.com/iggykafka/gateway/core/backend"
)

// These are the kinds of keys in the metadata store, a Pebble database. The first byte of a key is
// its kind. Each comment below lists the rest of the key and, after the arrow, the value. "topic"
// is the 16-byte topic ID. Numbers are big-endian, so that keys sort in numeric order. values.go
// has the encodings of most values. A segment's "generation" counts the rewrites of its file.
const (
	keyFormat         = 'f' // → version of the store's format
	keyLastingLayout  = 'w' // → that version apart from the shared log, while keyFormat marks one
	keyCluster        = 'c' // → cluster id
	keyNextProducerID = 'n' // → first producer id that releases up to 0.5.0 have not reserved
	keyLastProcess    = 'm' // → processRecord: the last process's boot ID, and whether it shut down cleanly
	keyEpoch          = 'p' // → leader epoch of the last start
	keyTopic          = 't' // topic → topicValue
	keyDeletedTopic   = 'x' // topic → "": the topic is deleted, but its files may remain
	keyState          = 's' // topic, partition → partitionState
	keyDropped        = 'd' // topic, partition, base offset, generation (omitted if 0) → "": the segment file is to be deleted
	keySegment        = 'g' // topic, partition, base offset → segmentValue
	keyCompacted      = 'l' // topic, partition, base offset → compactedValue: the segment is one that compaction wrote
	keyCompactedBelow = 'k' // topic, partition → offset before which the log is compacted
	keyIndex          = 'i' // topic, partition, offset → indexEntry
	keyProducer       = 'r' // topic, partition, producer id → see encodeProducer
	keyTransactions   = 'y' // topic, partition → txnCheckpoint
	keyAborted        = 'a' // topic, partition, first offset → producer id and marker offset of an aborted transaction
	keyOffset         = 'o' // length of group, group, topic, partition → see package offsetvalue
	keyStart          = 'b' // topic, partition → log start that DeleteRecords has set
	keyGroup          = 'u' // group → version, state
	keyEntry          = 'e' // length of kind, kind, name → value of backend.Entries
)

func plainKey(kind byte) []byte { return []byte{kind} }

func topicKey(kind byte, id uuid.UUID) []byte {
	return append([]byte{kind}, id[:]...)
}

func partitionKey(kind byte, id uuid.UUID, index int32) []byte {
	return binary.BigEndian.AppendUint32(topicKey(kind, id), uint32(index))
}

// numberKey returns a partition's key followed by n, which is an offset or a producer ID.
func numberKey(kind byte, id uuid.UUID, index int32, n int64) []byte {
	return binary.BigEndian.AppendUint64(partitionKey(kind, id, index), uint64(n))
}

// These are the lengths of the keys that topicKey, partitionKey and numberKey return.
const (
	topicKeySize     = 1 + 16
	partitionKeySize = topicKeySize + 4
	numberKeySize    = partitionKeySize + 8
)

// lastNumber returns the number n of a key that numberKey has built.
func lastNumber(key []byte) int64 {
	return int64(binary.BigEndian.Uint64(key[numberKeySize-8:]))
}

// droppedKey returns the key that marks a segment file for deletion.
func droppedKey(id uuid.UUID, index int32, base int64, generation uint32) []byte {
	key := numberKey(keyDropped, id, index, base)
	if generation == 0 {
		return key
	}
	return binary.BigEndian.AppendUint32(key, generation)
}

// droppedSegment is the reverse of droppedKey.
func droppedSegment(key []byte) segmentID {
	if len(key) == numberKeySize {
		return segmentID{base: lastNumber(key)}
	}
	return segmentID{lastNumber(key), binary.BigEndian.Uint32(key[numberKeySize:])}
}

// splitPartition returns the topic ID and partition of a key that partitionKey
// or numberKey has built.
func splitPartition(key []byte) (uuid.UUID, int32) {
	// The kind byte is followed by 16 bytes of topic ID and 4 of partition.
	return uuid.UUID(key[1:17]), int32(binary.BigEndian.Uint32(key[17:21]))
}

// groupOffsetsPrefix returns the key prefix of a group's offsets. The name is
// length-prefixed, so that no group's prefix is a prefix of another's.
func groupOffsetsPrefix(group string) []byte {
	key := binary.BigEndian.AppendUint32([]byte{keyOffset}, uint32(len(group)))
	return append(key, group...)
}

func offsetKey(group string, p backend.Partition) []byte {
	key := append(groupOffsetsPrefix(group), p.Topic[:]...)
	return binary.BigEndian.AppendUint32(key, uint32(p.Index))
}

// entryKey returns the key of a backend.Entries value, such as an ACL. kind is the entry's kind,
// not the key's first byte. With an empty name, the key is the prefix of all entries of that kind.
func entryKey(kind, name string) []byte {
	key := binary.BigEndian.AppendUint32([]byte{keyEntry}, uint32(len(kind)))
	return append(append(key, kind...), name...)
}

// splitEntry is the reverse of entryKey; ok is false for a malformed key.
func splitEntry(key []byte) (kind, name string, ok bool) {
	if len(key) < 5 {
		return "", "", false
	}
	n, rest := binary.BigEndian.Uint32(key[1:]), key[5:]
	if uint64(n) > uint64(len(rest)) {
		return "", "", false
	}
	return string(rest[:n]), string(rest[n:]), true
}

// splitOffset is the reverse of offsetKey; ok is false for a malformed key.
func splitOffset(key []byte) (group string, p backend.Partition, ok bool) {
	group, rest, ok := splitEntry(key) // an entry key also begins with a length-prefixed string
	if !ok || len(rest) != 16+4 {
		return "", p, false
	}
	return group, backend.Partition{Topic: uuid.UUID([]byte(rest)), Index: int32(binary.BigEndian.Uint32([]byte(rest[16:])))}, true
}

// prefixEnd returns the smallest key that sorts after all keys with the prefix.
func prefixEnd(prefix []byte) []byte {
	end := bytes.Clone(prefix)
	for i := len(end) - 1; i >= 0; i-- {
		if end[i]++; end[i] != 0 {
			return end[:i+1]
		}
	}
	return nil
}
