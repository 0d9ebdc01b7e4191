// Package schema defines the keys and values of the embedded store's metadata. It does no I/O.
//
// Every release must read what earlier ones have written, so an encoding never changes. A new one
// needs a new marker or a new layout version.
package schema

import (
	"bytes"
	"encoding/binary"

	"github.com/google/uuid"

	"github.com/iggykafka/gateway/core/backend"
)

// These are the kinds of keys in the metadata store. The first byte of a key is
// its kind. Each comment below lists the rest of the key and, after the arrow, the value. "topic"
// is the 16-byte topic ID. Numbers are big-endian, so that keys sort in numeric order. values.go
// has the encodings of most values. A segment's "generation" counts the rewrites of its file.
const (
	KeyFormat         = 'f' // → version of the store's format
	KeyLastingLayout  = 'w' // reserved: earlier stores have it
	KeyCluster        = 'c' // → cluster id
	KeyNextProducerID = 'n' // reserved: earlier stores have it
	KeyLastProcess    = 'm' // → Process: the last process's boot ID, and whether it shut down cleanly
	KeyEpoch          = 'p' // → leader epoch of the last start
	KeyTopic          = 't' // topic → Topic
	KeyDeletedTopic   = 'x' // topic → "": the topic is deleted, but its files may remain
	KeyState          = 's' // topic, partition → Checkpoint
	KeyDropped        = 'd' // topic, partition, base offset, generation (omitted if 0) → "": the segment file is to be deleted
	KeySegment        = 'g' // topic, partition, base offset → Extent
	KeyCompacted      = 'l' // topic, partition, base offset → Compacted: the segment is one that compaction wrote
	KeyCompactedBelow = 'k' // topic, partition → offset before which the log is compacted
	KeyIndex          = 'i' // topic, partition, offset → IndexEntry
	KeyProducer       = 'r' // topic, partition, producer id → see EncodeProducer
	KeyTransactions   = 'y' // topic, partition → TxnCheckpoint
	KeyFinished       = 'z' // topic, partition, producer id → a transactional producer without an open transaction
	KeyAborted        = 'a' // topic, partition, first offset → producer id and marker offset of an aborted transaction
	KeyOffset         = 'o' // length of group, group, topic, partition → see package offsetvalue
	KeyStart          = 'b' // topic, partition → log start that DeleteRecords has set
	KeyLostStart      = 'h' // topic, partition → LostStart
	KeyGroup          = 'u' // group → version, state
	KeyEntry          = 'e' // length of kind, kind, name → value of backend.Entries
)

// PlainKey returns the key, or the prefix, that consists only of a kind.
func PlainKey(kind byte) []byte { return []byte{kind} }

// TopicKey returns a topic's key of a kind, which is also the prefix of its partitions' keys.
func TopicKey(kind byte, id uuid.UUID) []byte {
	return append([]byte{kind}, id[:]...)
}

// These are the lengths of the keys that TopicKey, Partition.Key and Partition.NumberKey return.
const (
	TopicKeySize     = 1 + 16
	PartitionKeySize = TopicKeySize + 4
	NumberKeySize    = PartitionKeySize + 8
)

// LastNumber returns the number n of a key that Partition.NumberKey has built.
func LastNumber(key []byte) int64 {
	return int64(binary.BigEndian.Uint64(key[NumberKeySize-8:]))
}

// DroppedSegment is the reverse of Partition.DroppedKey.
func DroppedSegment(key []byte) SegmentID {
	if len(key) == NumberKeySize {
		return SegmentID{Base: LastNumber(key)}
	}
	return SegmentID{LastNumber(key), binary.BigEndian.Uint32(key[NumberKeySize:])}
}

// SplitPartition returns the topic ID and partition of a key that Partition.Key
// or Partition.NumberKey has built.
func SplitPartition(key []byte) (uuid.UUID, int32) {
	// The kind byte is followed by 16 bytes of topic ID and 4 of partition.
	return uuid.UUID(key[1:17]), int32(binary.BigEndian.Uint32(key[17:21]))
}

// GroupOffsetsPrefix returns the key prefix of a group's offsets. The name is
// length-prefixed, so that no group's prefix is a prefix of another's.
func GroupOffsetsPrefix(group string) []byte {
	key := binary.BigEndian.AppendUint32([]byte{KeyOffset}, uint32(len(group)))
	return append(key, group...)
}

// OffsetKey returns the key of a committed offset.
func OffsetKey(group string, p backend.Partition) []byte {
	key := append(GroupOffsetsPrefix(group), p.Topic[:]...)
	return binary.BigEndian.AppendUint32(key, uint32(p.Index))
}

// EntryKey returns the key of a backend.Entries value, such as an ACL. kind is the entry's kind,
// not the key's first byte. With an empty name, the key is the prefix of all entries of that kind.
func EntryKey(kind, name string) []byte {
	key := binary.BigEndian.AppendUint32([]byte{KeyEntry}, uint32(len(kind)))
	return append(append(key, kind...), name...)
}

// SplitEntry is the reverse of EntryKey; ok is false for a malformed key.
func SplitEntry(key []byte) (kind, name string, ok bool) {
	if len(key) < 5 {
		return "", "", false
	}
	n, rest := binary.BigEndian.Uint32(key[1:]), key[5:]
	if uint64(n) > uint64(len(rest)) {
		return "", "", false
	}
	return string(rest[:n]), string(rest[n:]), true
}

// SplitOffset is the reverse of OffsetKey; ok is false for a malformed key.
func SplitOffset(key []byte) (group string, p backend.Partition, ok bool) {
	group, rest, ok := SplitEntry(key) // an entry key also begins with a length-prefixed string
	if !ok || len(rest) != 16+4 {
		return "", p, false
	}
	return group, backend.Partition{Topic: uuid.UUID([]byte(rest)), Index: int32(binary.BigEndian.Uint32([]byte(rest[16:])))}, true
}

// OffsetPartition returns the partition of a committed offset's key. Unlike SplitOffset, it neither
// allocates nor checks the key.
func OffsetPartition(key []byte) backend.Partition {
	var end [16 + 4]byte
	copy(end[:], key[max(len(key)-len(end), 0):])
	return backend.Partition{Topic: uuid.UUID(end[:16]), Index: int32(binary.BigEndian.Uint32(end[16:]))}
}

// PrefixEnd returns the smallest key that sorts after all keys with the prefix.
func PrefixEnd(prefix []byte) []byte {
	end := bytes.Clone(prefix)
	for i := len(end) - 1; i >= 0; i-- {
		end[i]++
		if end[i] != 0 {
			return end[:i+1]
		}
	}
	return nil
}

// GroupStateKey returns the key of a group's saved state.
func GroupStateKey(group string) []byte { return append(PlainKey(KeyGroup), group...) }

// GroupLengthPrefix returns the key prefix of the offsets of all groups whose names
// have the given length.
func GroupLengthPrefix(length int) []byte {
	return binary.BigEndian.AppendUint32(PlainKey(KeyOffset), uint32(length))
}
