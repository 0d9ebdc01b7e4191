// Package gapmarker lets consumers skip a gap: a range of offsets without records, as compaction leaves them.
//
// A batch without records covers such offsets, but is not enough for every client: librdkafka moves its position only
// to the offset after a record, and KafkaJS fetches the batch again without end. So a Fetch response gets one of two
// substitutes, which are never stored:
//
//   - A gap marker is a commit marker without a producer, at the last offset of the gap. All clients skip a transaction
//     marker.
//   - A placeholder is a batch that spans the gap, with one record that the consumer drops. It is for old versions of
//     Fetch, whose clients may not hide markers.
package gapmarker

import (
	"context"
	"math"

	"github.com/iggykafka/gateway/core/record"
	"github.com/iggykafka/gateway/internal/storage/leaderepoch"
)

// Usable reports whether a Fetch response of a version may have gap markers. Some clients of
// earlier versions, such as kafka-go's Reader, show markers to the application as records.
func Usable(fetchVersion int16) bool { return fetchVersion >= 11 }

// Append appends the marker for a gap that ends with the last offset of b.
func Append(dst []byte, b record.Batch) []byte {
	at := len(dst)
	dst = record.Marker{ProducerID: -1, ProducerEpoch: -1, Commit: true}.AppendBatch(dst, b.LastOffset(), -1)
	leaderepoch.Stamp(dst[at:], func(record.Batch) int32 { return b.LeaderEpoch })
	return dst
}

// Leading returns the gap markers at the start of batches.
func Leading(batches []byte) []byte {
	end := 0
	for end < len(batches) {
		b, _, err := record.Parse(batches[end:])
		if err != nil || !b.Control() || b.ProducerID >= 0 {
			break
		}
		end += len(b.Bytes)
	}
	return batches[:end]
}

// MaxPlaceholderOffsets is how many offsets a placeholder can cover.
const MaxPlaceholderOffsets = math.MaxInt32

// AppendPlaceholder appends one batch that covers the offsets from first to last, for a consumer that
// asked for first and cannot get a marker. If the gap is too wide for a batch, the consumer skips
// its beginning, and then asks for the rest.
//
// The batch has one record, at the offset before first. Consumers drop it, as they do whenever a
// batch begins before the offset that they asked for, and continue after the batch. kafka-go would
// not continue after a batch without records. There is no offset before 0, so that batch is empty.
//
// A response must not have a second placeholder. Its record would lie above the offset that the
// consumer asked for, and most clients would deliver it to the application.
func AppendPlaceholder(dst []byte, first, last int64) []byte {
	if first > last {
		return dst
	}
	base := max(first-1, 0)
	var b record.Builder
	b.Begin(dst, record.Start{BaseOffset: base, BaseTimestamp: -1})
	if base < first {
		b.Add(&record.Record{})
	}
	return b.Finish(int32(min(last-base, MaxPlaceholderOffsets))) // #nosec G115 -- at most math.MaxInt32
}

// IsWidePlaceholder reports whether batches are one placeholder for a consumer at an offset, which
// covers too many offsets to skip them one at a time, as Sarama does.
func IsWidePlaceholder(batches []byte, offset int64) bool {
	const wide = 1 << 30
	b, rest, err := record.Parse(batches)
	if err != nil || len(rest) > 0 {
		return false
	}
	return b.LastOffsetDelta >= wide && b.Count == 1 && b.BaseOffset == offset-1 && b.BaseTimestamp == -1
}

// For returns what to send in place of batches that cover a gap: they reach offset, but have no record at or after it.
// That is a gap marker if the version of Fetch allows one, and otherwise a placeholder. For any other batches, it
// returns nil.
func For(ctx context.Context, fetchVersion int16, batches []byte, offset int64) []byte {
	var last record.Batch
	for rest := batches; len(rest) > 0; {
		var err error
		if last, rest, err = record.Parse(rest); err != nil || !lacksRecords(ctx, last, offset) {
			return nil
		}
	}
	switch {
	case len(batches) == 0 || last.LastOffset() < offset:
		return nil
	case Usable(fetchVersion):
		return Append(nil, last)
	}
	placeholder := AppendPlaceholder(nil, offset, last.LastOffset())
	leaderepoch.Stamp(placeholder, func(record.Batch) int32 { return last.LeaderEpoch })
	return placeholder
}

// RemoveEmpty removes, in place, the batches that have neither records nor a producer. It leaves them if there are no
// others. kafka-go panics if two empty batches follow each other, and librdkafka's position stays before one that ends
// the log. If the last batch is removed, the consumer asks for that gap again, and then gets the result of [For].
func RemoveEmpty(batches []byte) []byte {
	kept, removed := 0, false
	for rest := batches; len(rest) > 0; {
		b, after, err := record.Parse(rest)
		if err != nil {
			b, after = record.Batch{Bytes: rest}, nil
		}
		switch rest = after; {
		case b.Count == 0 && b.ProducerID < 0:
			removed = true
		case removed:
			kept += copy(batches[kept:], b.Bytes)
		default:
			kept += len(b.Bytes)
		}
	}
	if kept == 0 {
		return batches
	}
	return batches[:kept]
}

// lacksRecords reports whether a batch is known to have no record at or after an offset.
func lacksRecords(ctx context.Context, b record.Batch, offset int64) bool {
	if b.Count == 0 {
		return true
	}
	if b.BaseOffset >= offset || b.Count > b.LastOffsetDelta || b.Codec() != record.None || !b.ValidCRC() {
		return false
	}
	found := false
	err := b.Read(ctx, math.MaxInt32, func(r *record.Record) error {
		found = found || b.BaseOffset+int64(r.OffsetDelta) >= offset
		return nil
	})
	return err == nil && !found
}
