package copier

import (
	"context"
	"fmt"
	"math"

	"github.com/iggykafka/gateway/core/record"
	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
	"github.com/iggykafka/gateway/internal/replication/engine/state"
)

// This file builds the record batches of a translated copy. The target assigns new offsets, so the source's batches
// cannot be sent as they are: their records are read, and packed into new batches under the run's producer ID. For each
// produce request, the producer (producer.go) calls the method reset once, and the method next for each partition.

const (
	// MaxBatchBytes limits a translated batch. It is below the 1 MiB that brokers and consumers accept by default.
	MaxBatchBytes = 1_000_000
	// maxRoundBytes limits a worker's fetch responses and produce requests, which take most of a run's memory.
	maxRoundBytes = 3 << 20
	// maxSourceRanges limits the ranges of consecutive source offsets in one batch. For example, the offsets 5, 6, 7
	// and 10 are two ranges. The state topic lists them for each batch, so this keeps its entries small.
	maxSourceRanges = 16 << 10
	// RequestOverhead is an upper bound of the bytes that a produce request for one partition needs beside the batch.
	RequestOverhead = 1 << 10
)

// batch is an encoded record batch for the target, together with its description for the state topic.
type batch struct {
	state.Batch
	bytes []byte // nil if there are no records
	size  int    // before compression
}

// batcher builds the batches of one produce request at a time.
type batcher struct {
	// batchBytes limits one batch, and roundBytes all batches of a request, both before compression. A record that is
	// larger is sent alone.
	batchBytes, roundBytes int
	// requestLimit is the size of the largest request that the target accepts.
	requestLimit int

	builder record.Builder
	buffer  []byte // holds the encoded batches of this request, and is reused for the next
	used    int    // the size of those batches before compression
	blocked bool   // true once a record has not fit into this request
}

// reset begins a new request. The batches of the previous request must not be used afterwards, because their memory is
// reused.
func (b *batcher) reset() {
	b.buffer = b.buffer[:0]
	b.used, b.blocked = 0, false
}

// full reports whether the request should get no more batches. That is so once a record has not fit, or once the room
// that is left is less than batchBytes.
func (b *batcher) full() bool { return b.blocked || b.used > b.roundBytes-b.batchBytes }

// next takes records from a partition's chunk, and returns them as one batch, compressed with the codec of the first
// record. The batch is empty if the chunk has no record to copy, or the request has no room. p is the partition's
// state.
//
// If the partition has a pending batch, the new one is its retry, and gets the same number of records. The two are then
// equal, unless the source has changed. A retry of another length would be unsafe on a gateway that stores its logs in
// Apache Iggy. If that sees two batches of which one is a part of the other, it assumes that a crash has cut off the
// shorter one, and replaces it.
func (b *batcher) next(ctx context.Context, chunk *cluster.Chunk, p *state.Partition) (out batch, err error) {
	if b.buffer == nil {
		b.buffer = make([]byte, 0, b.roundBytes)
	}
	var (
		base  int64 // the timestamp of the first record
		count int32
		free  = b.buffer[len(b.buffer):] // the unused capacity, in which the batch is built
	)
	each := chunk.Each // calls a function for each record, and removes the record from the chunk
	maxCount, maxBytes := int64(math.MaxInt32), b.batchBytes
	if n := len(p.PendingBatches); n > 0 {
		each = chunk.EachToEnd // it fetches more if the chunk has fewer records than the pending batch
		// Repeat the latest pending batch. An earlier run may have built it under a higher limit than batchBytes.
		maxCount, maxBytes = p.PendingBatches[n-1].Count(), MaxBatchBytes
	}
	// add adds a record to the batch. If the record does not fit, add returns false, which ends the iteration and
	// leaves the record in the chunk.
	add := func(r *cluster.Record) bool {
		if count == 0 {
			// Begin a batch only if its first record fits into the request, or if the request is still empty.
			b.blocked = b.used > 0 && b.used+r.Size() > b.roundBytes
			if b.blocked {
				return false
			}
			base = r.Timestamp
			b.builder.Begin(free, record.Start{BaseTimestamp: base, Codec: r.Codec})
		}
		next := record.Record{OffsetDelta: count, TimestampDelta: r.Timestamp - base, Key: r.Key, Value: r.Value, Headers: r.Headers}
		// After its first record, the batch ends at any of three limits: maxCount records, maxSourceRanges ranges of
		// offsets, or maxBytes. AddWithin adds the record only if the batch then stays within maxBytes.
		if count == 0 {
			b.builder.Add(&next) // the first record is taken whatever its size
		} else if int64(count) == maxCount || len(out.SourceRanges) == maxSourceRanges || !b.builder.AddWithin(&next, maxBytes) {
			return false
		}
		count++
		out.Add(r) // adds the record to the batch's description: its source offset and its hash
		return true
	}
	if err := each(ctx, add); err != nil {
		return batch{}, err
	}
	if count == 0 {
		return batch{}, nil
	}
	out.NextPosition, out.size = chunk.Next, b.builder.Size()
	// The batch's sequence number is the count of the records that were copied before.
	out.bytes, err = cluster.SealBatch(&b.builder, p.ProducerID, p.RecordCount)
	if err != nil {
		return batch{}, err
	}
	// The error names the batch's first record, because only that one is taken whatever its size.
	if len(out.bytes) > b.requestLimit-RequestOverhead {
		return batch{}, fmt.Errorf("the record at offset %d takes %d bytes, but the target's requests are limited to %d "+
			"(the gateway's max_frame_size, Kafka's socket.request.max.bytes)", out.SourceRanges[0].Offset, len(out.bytes), b.requestLimit)
	}
	b.used += out.size
	// If the batch lies in the buffer, keep the next one from overwriting it. A batch that did not fit lies elsewhere.
	if len(out.bytes) <= cap(free) {
		b.buffer = b.buffer[:len(b.buffer)+len(out.bytes)]
	}
	return out, nil
}
