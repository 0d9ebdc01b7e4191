package schema

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"errors"
	"slices"

	"github.com/iggykafka/gateway/core/topicconfig"
	"github.com/iggykafka/gateway/internal/storage/format"
)

// valueVersion is the first byte of a binary value. Fixed-size, big-endian fields follow it. A value
// with an unexpected length is corrupt. A store with values of a later version is refused at startup.
const valueVersion = 1

// ErrBadValue is the error for a key or value that cannot be parsed.
var ErrBadValue = errors.New("stored value is corrupt or has an unsupported format version")

// Topic is a topic's metadata. It is stored as JSON, because it is small,
// rarely written, and the one thing that a person may need to read in a damaged
// store.
type Topic struct {
	Name       string            `json:"name"`
	Partitions int32             `json:"partitions"`
	Overrides  map[string]string `json:"configs,omitempty"`
	// KeepsKeyless is true for a former mirror that was compacted when it was promoted; see
	// partition.Topic.KeepsKeyless. Earlier releases ignore it.
	KeepsKeyless bool `json:"keeps_keyless,omitempty"`
}

// mirrorMarker prefixes the Topic of a mirror, a read-only copy of another cluster's topic.
// The prefix is removed when the mirror becomes an ordinary topic.
const mirrorMarker = "v2:"

// Encode returns the stored value.
func (v Topic) Encode() ([]byte, error) {
	b, err := json.Marshal(v)
	if v.Overrides[topicconfig.MirrorSource] != "" {
		b = append([]byte(mirrorMarker), b...)
	}
	return b, err
}

// DecodeTopic parses a stored value.
func DecodeTopic(b []byte) (v Topic, err error) {
	err = json.Unmarshal(bytes.TrimPrefix(b, []byte(mirrorMarker)), &v)
	return v, err
}

// Checkpoint is a partition's checkpoint: the position up to which its log
// is known to be valid.
type Checkpoint struct {
	Start   int64 // log start
	Next    int64 // offset after the last record
	Active  int64 // base offset of the active segment; −1: none
	Size    int64 // the active segment's length in bytes, up to next
	MaxTime int64 // its largest timestamp, ms; −1: none
	Created int64 // its creation time, ms
	Durable int64 // records below this offset are on disk; before the active segment, it is a segment boundary
	Synced  bool  // the whole log up to next is on disk
}

// Encode returns the stored value.
func (v Checkpoint) Encode() []byte {
	b := AppendNumbers(nil, v.Start, v.Next, v.Active, v.Size, v.MaxTime, v.Created, v.Durable)
	if v.Synced {
		return append(b, 1)
	}
	return append(b, 0)
}

// DecodeCheckpoint parses a stored value.
func DecodeCheckpoint(b []byte) (v Checkpoint, err error) {
	if len(b) != 1+7*8+1 { // the version byte, seven numbers and the synced flag
		return v, ErrBadValue
	}
	err = DecodeNumbers(b[:len(b)-1], &v.Start, &v.Next, &v.Active, &v.Size, &v.MaxTime, &v.Created, &v.Durable)
	v.Synced = b[len(b)-1] == 1
	return v, err
}

// Extent describes a segment from its beginning up to the end of a batch. For a sealed segment, the metadata stores
// the Extent of the whole segment.
type Extent struct {
	Next    int64 // offset after its last record
	Size    int64 // valid length in bytes
	MaxTime int64 // largest timestamp, ms; −1: none
	Created int64 // creation time, ms
}

// Encode returns the stored value.
func (v Extent) Encode() []byte {
	return AppendNumbers(nil, v.Next, v.Size, v.MaxTime, v.Created)
}

// DecodeExtent parses a stored value.
func DecodeExtent(b []byte) (v Extent, err error) {
	err = DecodeNumbers(b, &v.Next, &v.Size, &v.MaxTime, &v.Created)
	return v, err
}

// Compacted describes a segment that compaction wrote. It is stored only
// after the segment's file has been synced.
type Compacted struct {
	Extent
	// Generation distinguishes the segment's file from earlier ones with the same
	// base offset. It is never 0.
	Generation uint32
}

// Encode returns the stored value.
func (v Compacted) Encode() []byte {
	return AppendNumbers(nil, v.Next, v.Size, v.MaxTime, v.Created, int64(v.Generation))
}

// DecodeCompacted parses a stored value.
func DecodeCompacted(b []byte) (v Compacted, err error) {
	var generation int64
	err = DecodeNumbers(b, &v.Next, &v.Size, &v.MaxTime, &v.Created, &generation)
	v.Generation = uint32(generation)
	if err == nil && (generation < 1 || generation != int64(v.Generation)) {
		err = ErrBadValue
	}
	return v, err
}

// IndexEntry is an entry of a segment's sparse index. It points to the start of a
// batch.
type IndexEntry struct {
	Offset  int64 // base offset of the batch
	Pos     int64 // where it begins in the segment
	MaxTime int64 // largest timestamp of the segment before it, ms; −1: none
}

// SegmentID identifies a segment file within a partition.
type SegmentID struct {
	Base       int64
	Generation uint32
}

// Encode returns the stored value of the entry. id is the segment that the entry belongs to. The
// entry's offset is stored in the key instead.
func (e IndexEntry) Encode(id SegmentID) []byte {
	b := AppendNumbers(nil, id.Base, e.Pos, e.MaxTime)
	if id.Generation == 0 {
		return b
	}
	return binary.BigEndian.AppendUint32(b, id.Generation)
}

// DecodeIndex parses a stored value.
func DecodeIndex(key, b []byte) (id SegmentID, e IndexEntry, err error) {
	const sizeWithoutGeneration = 1 + 3*8 // the version byte and three numbers
	if len(key) != NumberKeySize {
		return id, e, ErrBadValue
	}
	e.Offset = LastNumber(key)
	if len(b) == sizeWithoutGeneration+4 {
		id.Generation = binary.BigEndian.Uint32(b[sizeWithoutGeneration:])
		b = b[:sizeWithoutGeneration]
	}
	err = DecodeNumbers(b, &id.Base, &e.Pos, &e.MaxTime)
	return id, e, err
}

// AppendNumbers appends a value that consists of valueVersion and the given numbers.
func AppendNumbers(b []byte, ns ...int64) []byte {
	b = append(b, valueVersion)
	for _, n := range ns {
		b = binary.BigEndian.AppendUint64(b, uint64(n))
	}
	return b
}

// DecodeNumbers is the reverse of AppendNumbers. It stores the numbers through the pointers in ns.
func DecodeNumbers(b []byte, ns ...*int64) error {
	if err := format.EmbeddedValue.Check(b); err != nil {
		return err
	}
	if len(b) != 1+8*len(ns) || b[0] != valueVersion {
		return ErrBadValue
	}
	for i, n := range ns {
		*n = int64(binary.BigEndian.Uint64(b[1+8*i:]))
	}
	return nil
}

// EncodeStart returns the value of KeyStart.
func EncodeStart(offset int64) []byte { return AppendNumbers(nil, offset) }

// DecodeStart parses a stored value.
func DecodeStart(b []byte) (offset int64, err error) {
	err = DecodeNumbers(b, &offset)
	return offset, err
}

// LostStart is the offsets from From up to, but excluding, To, which a log lacks at its start although
// nothing has deleted them. The zero value stands for none.
type LostStart struct{ From, To int64 }

// Any reports whether it has an offset.
func (v LostStart) Any() bool { return v.From < v.To }

// Encode returns the stored value, which is nil for none.
func (v LostStart) Encode() []byte {
	if !v.Any() {
		return nil
	}
	return AppendNumbers(nil, v.From, v.To)
}

// DecodeLostStart parses a stored value.
func DecodeLostStart(b []byte) (v LostStart, err error) {
	err = DecodeNumbers(b, &v.From, &v.To)
	return v, err
}

// EncodeCompactedBelow returns the value of KeyCompactedBelow, which has no version byte.
func EncodeCompactedBelow(offset int64) []byte {
	return binary.BigEndian.AppendUint64(nil, uint64(offset))
}

// DecodeCompactedBelow parses a stored value.
func DecodeCompactedBelow(b []byte) (offset int64, _ error) {
	if len(b) != 8 {
		return 0, ErrBadValue
	}
	return int64(binary.BigEndian.Uint64(b)), nil
}

// EncodeGroup returns the value of KeyGroup.
func EncodeGroup(state []byte) []byte { return slices.Concat([]byte{valueVersion}, state) }

// DecodeGroup parses a stored value.
func DecodeGroup(value []byte) ([]byte, error) {
	if len(value) < 1 || value[0] != valueVersion {
		return nil, ErrBadValue
	}
	return append([]byte{}, value[1:]...), nil
}

// Process describes the last process that opened the store. It is written to the metadata
// store at each start, and again with Clean set at a clean shutdown. Recovery uses it to decide
// whether a power failure may have lost unsynced writes.
type Process struct {
	Boot  string `json:"boot"`  // the operating system's boot ID
	Clean bool   `json:"clean"` // all data was synced before the store closed
	// FinishedKeys says that the keys of KeyFinished are up to date. Releases that ignore them drop this field.
	FinishedKeys bool `json:"finished_keys,omitempty"`
	// Witnesses says that the shared log's witness files (wal/witness.go) can be believed. A clean shutdown drops
	// this field, and so do releases that delete the log's files without their witnesses.
	Witnesses bool `json:"witnesses,omitempty"`
	// Restored says that the store comes from a backup of that process, which has all of its writes. A start drops this field.
	Restored bool `json:"restored,omitempty"`
}

// InBoot reports whether the process ran in the given boot of the operating system.
// If so, every byte that it wrote is still in its file, synced or not.
func (r Process) InBoot(bootID string) bool { return r.Boot != "" && r.Boot == bootID }

// Unsynced reports whether the process is known to have run without storage.sync. With it, no boot ID is stored.
func (r Process) Unsynced() bool { return r.Boot != "" }

// Encode returns the stored value.
func (r Process) Encode() []byte {
	b, _ := json.Marshal(r) // strings and bools cannot fail to encode
	return b
}
