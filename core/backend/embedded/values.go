package embedded

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"errors"

	"github.com/iggykafka/gateway/core/topicconfig"
	"github.com/iggykafka/gateway/internal/common/format"
)

// This file has the encodings of most values in the metadata store, the key-value database that
// holds everything but the records.

// valueVersion is the first byte of a binary value. Fixed-size, big-endian fields follow it. A value
// with an unexpected length is corrupt. A store with values of a later version is refused at startup.
const valueVersion = 1

var errBadValue = errors.New("stored value is corrupt or has an unsupported format version")

// topicValue is a topic's metadata. It is stored as JSON, because it is small,
// rarely written, and the one thing that a person may need to read in a damaged
// store.
type topicValue struct {
	Name       string            `json:"name"`
	Partitions int32             `json:"partitions"`
	Overrides  map[string]string `json:"configs,omitempty"`
}

// mirrorMarker prefixes the topicValue of a mirror, a read-only copy of another cluster's topic.
// Releases without mirrors would let producers and retention change the topic, and the prefix makes
// them refuse the store. It is removed when the mirror becomes an ordinary topic.
const mirrorMarker = "v2:"

func (v topicValue) encode() ([]byte, error) {
	b, err := json.Marshal(v)
	if v.Overrides[topicconfig.MirrorSource] != "" {
		b = append([]byte(mirrorMarker), b...)
	}
	return b, err
}

func decodeTopic(b []byte) (v topicValue, err error) {
	err = json.Unmarshal(bytes.TrimPrefix(b, []byte(mirrorMarker)), &v)
	return v, err
}

// partitionState is a partition's checkpoint: the position up to which its log
// is known to be valid.
type partitionState struct {
	start   int64 // log start
	next    int64 // offset after the last record
	active  int64 // base offset of the active segment; −1: none
	size    int64 // the active segment's length in bytes, up to next
	maxTime int64 // its largest timestamp, ms; −1: none
	created int64 // its creation time, ms
	durable int64 // records below this offset are on disk; before the active segment, it is a segment boundary
	synced  bool  // the whole log up to next is on disk
}

func (v partitionState) encode() []byte {
	b := appendNumbers(nil, v.start, v.next, v.active, v.size, v.maxTime, v.created, v.durable)
	if v.synced {
		return append(b, 1)
	}
	return append(b, 0)
}

func decodeState(b []byte) (v partitionState, err error) {
	if len(b) != 1+7*8+1 { // the version byte, seven numbers and the synced flag
		return v, errBadValue
	}
	err = decodeNumbers(b[:len(b)-1], &v.start, &v.next, &v.active, &v.size, &v.maxTime, &v.created, &v.durable)
	v.synced = b[len(b)-1] == 1
	return v, err
}

// segmentValue describes a segment that is no longer written to.
type segmentValue struct {
	next    int64 // offset after its last record
	size    int64 // valid length in bytes
	maxTime int64 // largest timestamp, ms; −1: none
	created int64 // creation time, ms
}

func (v segmentValue) encode() []byte {
	return appendNumbers(nil, v.next, v.size, v.maxTime, v.created)
}

func decodeSegment(b []byte) (v segmentValue, err error) {
	err = decodeNumbers(b, &v.next, &v.size, &v.maxTime, &v.created)
	return v, err
}

// compactedValue describes a segment that compaction wrote. It is stored only
// after the segment's file has been synced.
type compactedValue struct {
	segmentValue
	// generation distinguishes the segment's file from earlier ones with the same
	// base offset. It is never 0.
	generation uint32
}

func (v compactedValue) encode() []byte {
	return appendNumbers(nil, v.next, v.size, v.maxTime, v.created, int64(v.generation))
}

func decodeCompacted(b []byte) (v compactedValue, err error) {
	var generation int64
	err = decodeNumbers(b, &v.next, &v.size, &v.maxTime, &v.created, &generation)
	v.generation = uint32(generation)
	if err == nil && (generation < 1 || generation != int64(v.generation)) {
		err = errBadValue
	}
	return v, err
}

// indexEntry is an entry of a segment's sparse index. It points to the start of a
// batch.
type indexEntry struct {
	offset  int64 // base offset of the batch
	pos     int64 // where it begins in the segment
	maxTime int64 // largest timestamp of the segment before it, ms; −1: none
}

// segmentID identifies a segment file within a partition.
type segmentID struct {
	base       int64
	generation uint32
}

// encode returns the stored value of the entry. id is the segment that the entry belongs to. The
// entry's offset is stored in the key instead.
func (e indexEntry) encode(id segmentID) []byte {
	b := appendNumbers(nil, id.base, e.pos, e.maxTime)
	if id.generation == 0 {
		return b
	}
	return binary.BigEndian.AppendUint32(b, id.generation)
}

func decodeIndex(key, b []byte) (id segmentID, e indexEntry, err error) {
	const sizeWithoutGeneration = 1 + 3*8 // the version byte and three numbers
	if len(key) != numberKeySize {
		return id, e, errBadValue
	}
	e.offset = lastNumber(key)
	if len(b) == sizeWithoutGeneration+4 {
		id.generation = binary.BigEndian.Uint32(b[sizeWithoutGeneration:])
		b = b[:sizeWithoutGeneration]
	}
	err = decodeNumbers(b, &id.base, &e.pos, &e.maxTime)
	return id, e, err
}

// appendNumbers appends a value that consists of valueVersion and the given numbers.
func appendNumbers(b []byte, ns ...int64) []byte {
	b = append(b, valueVersion)
	for _, n := range ns {
		b = binary.BigEndian.AppendUint64(b, uint64(n))
	}
	return b
}

// decodeNumbers is the reverse of appendNumbers. It stores the numbers through the pointers in ns.
func decodeNumbers(b []byte, ns ...*int64) error {
	if err := format.EmbeddedValue.Check(b); err != nil {
		return err
	}
	if len(b) != 1+8*len(ns) || b[0] != valueVersion {
		return errBadValue
	}
	for i, n := range ns {
		*n = int64(binary.BigEndian.Uint64(b[1+8*i:]))
	}
	return nil
}
