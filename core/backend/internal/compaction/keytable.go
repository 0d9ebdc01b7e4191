// Package compaction is the log compaction policy that the backends share. It does
// no I/O: a backend reads its own log and removes or hides what the policy rejects.
//
// A backend calls [Plan] to learn whether a partition is due, and how much of it may
// be compacted. It then runs a pass, which is one compaction of the partition, with a [KeyTable]:
//
//  1. Give [KeyTable.Index] the records that are not compacted yet, in order.
//  2. Give [KeyTable.Judge] every record before [KeyTable.End], from the log start on.
//
// A backend must make removals durable in offset order, or all at once. Otherwise a
// crash could remove a tombstone and keep the record that it deletes.
package compaction

import (
	"crypto/sha256"
	"iter"
	"maps"
)

// BytesPerKey is the most memory that a KeyTable uses for one key: 24 bytes in a map
// that has just grown.
const BytesPerKey = 64

// Outcome is the state of the transaction that a record belongs to.
type Outcome uint8

const (
	// Committed is also the outcome of a record outside any transaction.
	Committed Outcome = iota
	// Aborted records supersede nothing and may be removed.
	Aborted
	// Undecided records belong to an open transaction. A KeyTable ends before the first.
	Undecided
)

// Record is what the policy needs to know of a record. Transaction markers are not
// records in this sense; the backend decides how long they stay.
type Record struct {
	Offset int64
	// Key is nil for a record without a key. A KeyTable does not retain it.
	Key []byte
	// Tombstone is set if the value is null.
	Tombstone bool
	Outcome   Outcome
}

// Verdict is what compaction does with a record.
type Verdict uint8

const (
	// Keep is for the latest value of a key, and for records from the end of the KeyTable on.
	Keep Verdict = iota
	// Remove is for superseded and aborted records.
	Remove
	// Tombstone is for a tombstone that is the latest record of its key. It is kept
	// until its [DeleteHorizon].
	Tombstone
	// Keyless is for a record without a key. Kafka removes it. A backend that shares
	// its log with writers that have no keys keeps it, and so does a mirror.
	Keyless
)

// keyHash identifies a key by half its SHA-256, so that a client cannot craft two
// keys that collide.
type keyHash [sha256.Size / 2]byte

func hashKey(key []byte) keyHash {
	sum := sha256.Sum256(key)
	return keyHash(sum[:])
}

// KeyTable has the latest offset of each record key in a range of offsets. It is not safe for concurrent use.
type KeyTable struct {
	from, end int64
	maxKeys   int
	latest    map[keyHash]int64 // offset of the latest committed record
}

// NewKeyTable returns a table that indexes the offsets from from up to end. Earlier tables have covered the log before
// from. The table ends earlier if it meets more than maxKeys keys.
func NewKeyTable(from, end int64, maxKeys int) *KeyTable {
	return &KeyTable{from: from, end: end, maxKeys: max(maxKeys, 1), latest: map[keyHash]int64{}}
}

// End returns the offset before which the log is compacted once the table's verdicts are applied.
func (t *KeyTable) End() int64 { return t.end }

// Keys returns the number of keys in the table.
func (t *KeyTable) Keys() int { return len(t.latest) }

// Latest returns the offset of each indexed key's latest record, in no order. Every other record that Index has
// accepted gets the verdict Remove, unless it has no key.
func (t *KeyTable) Latest() iter.Seq[int64] { return maps.Values(t.latest) }

// Index adds a record to the table. It reports false if the table ends at or
// before this record: it is full, or the record is undecided.
func (t *KeyTable) Index(r Record) bool {
	switch {
	case r.Offset >= t.end:
		return false
	case r.Offset < t.from:
		return true
	case r.Outcome == Undecided:
		t.end = r.Offset
		return false
	case r.Outcome == Aborted, r.Key == nil:
		return true
	}
	hash := hashKey(r.Key)
	if len(t.latest) >= t.maxKeys {
		if _, known := t.latest[hash]; !known {
			t.end = r.Offset
			return false
		}
	}
	t.latest[hash] = r.Offset
	return true
}

// Judge returns the verdict on a record, once indexing is complete.
func (t *KeyTable) Judge(r Record) Verdict {
	switch {
	case r.Offset >= t.end, r.Outcome == Undecided:
		return Keep
	case r.Outcome == Aborted:
		return Remove
	case r.Key == nil:
		return Keyless
	}
	if latest, ok := t.latest[hashKey(r.Key)]; ok && r.Offset < latest {
		return Remove
	}
	if r.Tombstone {
		return Tombstone
	}
	return Keep
}
