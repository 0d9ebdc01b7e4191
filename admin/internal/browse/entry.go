package browse

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/iggykafka/gateway/admin/internal/payload"
	"github.com/iggykafka/gateway/core/record"
)

// Kind is what an entry stands for.
type Kind string

// The kinds of entries.
const (
	Record       Kind = "record"
	CommitMarker Kind = "commit marker"
	AbortMarker  Kind = "abort marker"
	// Control is a control batch that is not a transaction marker.
	Control Kind = "control record"
	// Unreadable stands for offsets whose records are corrupt or too large to decompress.
	Unreadable Kind = "unreadable"
	// searched stands for a batch without a match. It is merged like a record, so that a search
	// advances through all partitions together, but it is left out of the page.
	searched Kind = "searched"
)

// Outcome is the state of a record's transaction. It is empty for other records.
type Outcome string

// The outcomes.
const (
	Committed Outcome = "committed"
	Aborted   Outcome = "aborted"
	// Pending records are at or above the last stable offset.
	Pending Outcome = "pending"
)

// NoTimestamp is the timestamp of an entry that has none.
const NoTimestamp = -1

// Entry is a record, or something else that occupies offsets. It holds no fetched memory.
type Entry struct {
	Kind      Kind
	Partition int32
	// LastOffset is above Offset only if the entry is Unreadable or searched.
	Offset, LastOffset int64
	Timestamp          int64 // ms since the epoch
	LogAppendTime      bool
	Codec              record.Codec
	ProducerID         int64 // negative if there is none
	Outcome            Outcome

	Key, Value Field
	// Headers are the first of the record's HeaderCount headers.
	Headers     []Header
	HeaderCount int

	// Reason says why the entry is Unreadable.
	Reason string
}

// unfetched reports whether the entry stands for an offset at which Fetch failed.
func (e *Entry) unfetched() bool { return e.Kind == Unreadable && e.Timestamp == NoTimestamp }

// Field is the start of a key, a value or a part of a header.
type Field struct {
	// Data is nil if the field is null.
	Data []byte
	// Size is the length of the whole field.
	Size int

	// JSON is the start of a key or value that has been decoded with Schema. Undecoded says why
	// decoding failed.
	JSON              *Field
	Schema, Undecoded string
	// SchemaID is 0 unless the field names its schema by ID.
	SchemaID int
	// Avro is set if JSON is Avro's encoding, whose escapes stand for bytes. Times explains its numbers.
	Avro  bool
	Times payload.Notes
}

// Header is a record header.
type Header struct{ Name, Value Field }

func newField(data []byte, limit int) Field {
	return Field{Data: bytes.Clone(data[:min(len(data), limit)]), Size: len(data)}
}

var (
	errTooLarge = fmt.Errorf("decompressing the batch takes more than %d MiB", maxBatchBytes>>20)
	errChecksum = fmt.Errorf("%w: the batch does not match its checksum", record.ErrCorrupt)
	errEnough   = errors.New("the remaining records are not needed")
)

// decode returns the entries of a batch in the offsets [from, to), in reading order, and no
// more than fit on a page.
func (c *cursor) decode(ctx context.Context, b record.Batch, from, to int64) ([]Entry, error) {
	e := Entry{
		Kind: Record, Partition: c.Index, Offset: from, LastOffset: to - 1, Timestamp: b.MaxTimestamp,
		LogAppendTime: b.LogAppendTime(), Codec: b.Codec(), ProducerID: b.ProducerID,
	}
	switch {
	case b.Count == 0 || from >= to:
		return nil, nil
	case b.Control():
		e.Kind = controlKind(b)
	default:
		e.Outcome = c.outcome(b)
	}
	entries, err := c.records(ctx, b, e)
	if isUnreadable(err) {
		e.Kind, e.Reason = Unreadable, err.Error()
		return []Entry{e}, nil
	}
	if err == nil && c.fields.searching() && (len(entries) == 0 || b.Control()) {
		e.Kind = searched
		return []Entry{e}, nil
	}
	if c.query.Backward {
		slices.Reverse(entries)
	}
	return entries, err
}

func controlKind(b record.Batch) Kind {
	switch marker, ok := b.Marker(); {
	case !ok:
		return Control
	case marker.Commit:
		return CommitMarker
	}
	return AbortMarker
}

func (c *cursor) outcome(b record.Batch) Outcome {
	if !b.Transactional() {
		return ""
	}
	if _, aborted := c.AbortFinder()(b.ProducerID, max(b.BaseOffset, c.Start)); aborted {
		return Aborted
	}
	if b.LastOffset() >= c.LastStable {
		return Pending
	}
	return Committed
}

// records returns the records in the offsets that span covers, in log order. They inherit the
// fields of span that describe the batch.
func (c *cursor) records(ctx context.Context, b record.Batch, span Entry) (entries []Entry, err error) {
	memory := b.DecoderMemory()
	switch {
	case !b.ValidCRC():
		return nil, errChecksum
	case memory > maxBatchBytes:
		return nil, errTooLarge
	}
	// Reading backward needs only the last records of the span, so the others are not copied.
	var unneeded int64
	if c.query.Backward && !c.fields.searching() {
		unneeded = int64(b.Count) - int64(c.query.Entries) - (b.LastOffset() - span.LastOffset)
	}
	decompressed := 0
	err = b.Read(ctx, maxRecordBytes, func(r *record.Record) error {
		if b.Codec() != record.None {
			decompressed += record.RecordSize(r)
			if decompressed > maxBatchBytes {
				return errTooLarge
			}
		}
		offset := b.BaseOffset + int64(r.OffsetDelta)
		unneeded--
		if unneeded >= 0 || offset < span.Offset {
			return nil
		}
		if offset > span.LastOffset {
			return errEnough
		}
		e := span
		e.Offset, e.LastOffset = offset, offset
		if !e.LogAppendTime {
			e.Timestamp = b.BaseTimestamp + r.TimestampDelta
		}
		if !c.fields.copy(&e, r) {
			return ctx.Err()
		}
		entries = append(entries, e)
		if len(entries) > c.query.Entries {
			entries = entries[1:]
		}
		if offset == span.LastOffset || !c.query.Backward && len(entries) == c.query.Entries {
			return errEnough
		}
		return nil
	})
	if b.Codec() == record.Snappy { // it decodes a whole block, however few records are read
		decompressed = max(decompressed, int(memory))
	}
	c.spent.bytes += decompressed
	if errors.Is(err, errEnough) {
		err = nil
	}
	return entries, err
}
