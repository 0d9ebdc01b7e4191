package record

import (
	"context"
	"fmt"
	"math"
)

// Rules are the limits that [Check] applies to a batch. They come from the topic's configs. A zero limit does
// not mean unlimited, so always set MaxRecordBytes, and either LogAppendTime or Earliest and Latest.
type Rules struct {
	// MaxRecordBytes limits the decompressed size of each record in a compressed batch
	// (max.decompressed.message.bytes).
	MaxRecordBytes int32
	// Keys requires every record to have a key, as a compacted topic does.
	Keys bool
	// LogAppendTime means that the topic replaces the timestamps, so Earliest and Latest do not apply.
	LogAppendTime bool
	// Earliest and Latest are the inclusive limits for a record's timestamp, in ms since the epoch. The
	// timestamp -1, which means none, is always accepted.
	Earliest, Latest int64
	// MaxRejected is the maximum number of records that a [Rejected] lists. With 0, it lists none.
	MaxRejected int
}

// Rejected is the error of [Check] for a well-formed batch in which some records break the [Rules]. The whole
// batch is refused.
type Rejected struct {
	// Err is ErrTimestamp if any record has an invalid timestamp. Otherwise it is ErrInvalid, for a missing
	// key.
	Err error
	// Records lists the first Rules.MaxRejected offending records, in order.
	Records []RejectedRecord
}

// RejectedRecord identifies a record that breaks the [Rules], and gives the reason in Kafka's words.
type RejectedRecord struct {
	Index  int32 // the record's position in the batch, from 0
	Reason string
}

// Error returns the text of Err, and the reason of the first listed record.
func (r *Rejected) Error() string {
	if len(r.Records) == 0 {
		return r.Err.Error()
	}
	return fmt.Sprintf("%v: %s", r.Err, r.Records[0].Reason)
}

// Unwrap returns r.Err.
func (r *Rejected) Unwrap() error { return r.Err }

// Check validates a batch from a producer, as a Kafka broker does before it appends one. It returns the
// largest timestamp of the records, or -1 if rules.LogAppendTime is set.
//
// Check does not modify the batch. A producer may send a wrong MaxTimestamp or timestamp type, so the caller
// should correct those with [Batch.SetCreateTime] or [Batch.SetLogAppendTime].
//
// It returns these errors:
//
//   - [ErrCorrupt] if the CRC does not match.
//   - [ErrInvalid] for a control batch, an unknown codec, a base offset other than 0, a producer ID without a
//     sequence number, a wrong record count, offset deltas that do not count up from 0, records that cannot be
//     decompressed or decoded, or a record above rules.MaxRecordBytes.
//   - A [*Rejected] if records have invalid timestamps or lack a required key.
//   - The error of ctx, if that ends while compressed records are read.
func Check(ctx context.Context, b Batch, rules Rules) (maxTimestamp int64, err error) {
	if !b.ValidCRC() {
		return 0, fmt.Errorf("%w: CRC %08x in the header, %08x of the bytes", ErrCorrupt, b.CRC, checksum(b.Bytes))
	}
	switch {
	case b.Control():
		return 0, fmt.Errorf("%w: clients may not write control batches", ErrInvalid)
	case b.BaseOffset != 0:
		return 0, fmt.Errorf("%w: base offset %d, not 0", ErrInvalid, b.BaseOffset)
	case b.ProducerID >= 0 && b.BaseSequence < 0:
		return 0, fmt.Errorf("%w: producer id %d with sequence %d", ErrInvalid, b.ProducerID, b.BaseSequence)
	case b.Count <= 0, int64(b.Count) != int64(b.LastOffsetDelta)+1:
		return 0, fmt.Errorf("%w: %d records with a last offset delta of %d", ErrInvalid, b.Count, b.LastOffsetDelta)
	}
	c := check{batch: b, rules: rules, max: math.MinInt64}
	limit := rules.MaxRecordBytes
	if b.Codec() == None {
		limit = math.MaxInt32 // the size of the batch bounds its records
	}
	if err := b.walk(ctx, limit, c.record); err != nil {
		return 0, err
	}
	return c.result()
}

// check collects the largest timestamp and the offending records of one batch.
type check struct {
	batch    Batch
	rules    Rules
	max      int64
	rejected []RejectedRecord
	err      error // of the Rejected
}

func (c *check) record(index int32, f fields) (more bool, err error) {
	if f.offsetDelta != index {
		return false, fmt.Errorf("%w: record %d has offset delta %d", ErrInvalid, index, f.offsetDelta)
	}
	timestamp := c.batch.BaseTimestamp + f.timestampDelta
	c.max = max(c.max, timestamp)
	switch {
	case c.rules.Keys && f.nullKey:
		if c.err == nil {
			c.err = ErrInvalid
		}
		c.reject(index, "Compacted topic cannot accept message without key.")
	case !c.rules.LogAppendTime && timestamp != -1:
		if timestamp < c.rules.Earliest || timestamp > c.rules.Latest {
			c.err = ErrTimestamp
			c.reject(index, "Timestamp %d of message with offset %d is out of range. The timestamp should be within [%d, %d]",
				timestamp, index, c.rules.Earliest, c.rules.Latest)
		}
	case c.batch.LogAppendTime():
		// Like Kafka, reject a batch's LogAppendTime flag only if the record's timestamp was not checked above.
		c.err = ErrTimestamp
		c.reject(index, "Invalid timestamp type in message with offset %d. Producer should not set timestamp type to LogAppendTime.", index)
	}
	return true, nil
}

func (c *check) reject(index int32, format string, args ...any) {
	if len(c.rejected) < c.rules.MaxRejected {
		c.rejected = append(c.rejected, RejectedRecord{index, fmt.Sprintf(format, args...)})
	}
}

func (c *check) result() (int64, error) {
	switch {
	case c.err != nil:
		return 0, &Rejected{Err: c.err, Records: c.rejected}
	case c.rules.LogAppendTime:
		return -1, nil
	}
	return c.max, nil
}
