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
// cannot be sent as they are: their records are read, and packed into new batches under the run's producer ID.

const (
	// MaxBatchBytes limits a translated batch. It is below the 1 MiB that brokers and consumers accept by default.
	MaxBatchBytes = 1_000_000
	// maxSourceRanges limits the ranges of consecutive source offsets in one batch. For example, the offsets 5, 6, 7
	// and 10 are two ranges. The state topic lists them for each batch, so this keeps its entries small.
	maxSourceRanges = 16 << 10
	// RequestOverhead is an upper bound of the bytes that a produce request for one partition needs beside the batch.
	RequestOverhead = 1 << 10
)

// batch is a record batch for the target.
type batch struct {
	description       state.Batch // for the state topic: the records' source offsets, and their hash
	encoded           []byte
	uncompressedBytes int
}

func (b batch) hasRecords() bool { return b.encoded != nil }

// batcher builds the batches of one produce request at a time.
type batcher struct {
	// batchBytes limits one batch, and roundBytes all batches of a request, both before compression. A record that is
	// larger is sent alone.
	batchBytes, roundBytes int
	// requestLimit is the size of the largest request that the target accepts.
	requestLimit int

	builder   record.Builder
	buffer    []byte // the encoded batches of this request
	usedBytes int    // the size of those batches before compression
	outOfRoom bool   // a record has not fit into this request
}

// beginRequest reuses the memory of the previous request, whose batches must not be used afterwards.
func (b *batcher) beginRequest() {
	b.buffer = b.buffer[:0]
	b.usedBytes, b.outOfRoom = 0, false
}

func (b *batcher) requestIsFull() bool { return b.outOfRoom || b.usedBytes+b.batchBytes > b.roundBytes }

// draft is a batch while records are added to it.
type draft struct {
	maxRecordCount int64
	maxBytes       int

	description   state.Batch
	recordCount   int32
	baseTimestamp int64
}

// takeBatch takes records from a partition's chunk, and returns them as one batch. The batch has no records if the
// chunk has none to copy, or the request has no room.
//
// Each attempt to send a batch is first noted in the state topic, and is pending until the records are known to be on
// the target. If an attempt is pending, the new batch is a retry, and gets as many records as the latest attempt had.
// Another length would be unsafe if the target stores its logs in Apache Iggy: it would take the shorter batch for the
// remains of a crash, and replace it with the longer one.
func (b *batcher) takeBatch(ctx context.Context, chunk *cluster.Chunk, stored *state.Partition) (batch, error) {
	if b.buffer == nil {
		b.buffer = make([]byte, 0, b.roundBytes)
	}
	d := &draft{maxRecordCount: math.MaxInt32, maxBytes: b.batchBytes}
	takeRecordsWhile := chunk.Each
	if pending := stored.PendingBatches; len(pending) > 0 {
		d.maxRecordCount = pending[len(pending)-1].Count()
		d.maxBytes = MaxBatchBytes         // an earlier run may have had a higher limit than batchBytes
		takeRecordsWhile = chunk.EachToEnd // fetches more if the chunk has too few records
	}
	err := takeRecordsWhile(ctx, func(r *cluster.Record) bool { return b.tryAdd(d, r) })
	if err != nil || d.recordCount == 0 {
		return batch{}, err
	}
	d.description.NextPosition = chunk.Next
	return b.seal(d.description, stored)
}

// tryAdd adds a record to the draft, and reports whether it has fit.
func (b *batcher) tryAdd(d *draft, r *cluster.Record) (added bool) {
	if d.recordCount == 0 {
		added = b.tryAddFirst(d, r)
	} else {
		added = b.tryAddAnother(d, r)
	}
	if added {
		d.recordCount++
		d.description.Add(r)
	}
	return added
}

// tryAddFirst begins a batch, with the timestamp and the compression of its first record. That record may exceed the
// limit of a batch. It must fit into the request, unless the request is still empty.
func (b *batcher) tryAddFirst(d *draft, r *cluster.Record) bool {
	b.outOfRoom = b.usedBytes > 0 && b.usedBytes+r.Size() > b.roundBytes
	if b.outOfRoom {
		return false
	}
	d.baseTimestamp = r.Timestamp
	b.builder.Begin(b.freeBuffer(), record.Start{BaseTimestamp: d.baseTimestamp, Codec: r.Codec})
	first := d.asNextRecord(r)
	b.builder.Add(&first)
	return true
}

func (b *batcher) tryAddAnother(d *draft, r *cluster.Record) bool {
	if int64(d.recordCount) == d.maxRecordCount || len(d.description.SourceRanges) == maxSourceRanges {
		return false
	}
	next := d.asNextRecord(r)
	return b.builder.AddWithin(&next, d.maxBytes)
}

func (d *draft) asNextRecord(r *cluster.Record) record.Record {
	return record.Record{
		OffsetDelta:    d.recordCount,
		TimestampDelta: r.Timestamp - d.baseTimestamp,
		Key:            r.Key,
		Value:          r.Value,
		Headers:        r.Headers,
	}
}

func (b *batcher) freeBuffer() []byte { return b.buffer[len(b.buffer):] }

// seal encodes the records that the builder holds, and adds the batch to the request.
func (b *batcher) seal(description state.Batch, stored *state.Partition) (batch, error) {
	uncompressedBytes := b.builder.Size()
	sequence := stored.RecordCount // the number of records that were copied before
	encoded, err := cluster.SealBatch(&b.builder, stored.ProducerID, sequence)
	if err != nil {
		return batch{}, err
	}
	if len(encoded)+RequestOverhead > b.requestLimit {
		firstOffset := description.SourceRanges[0].Offset // a batch takes its first record whatever its size
		return batch{}, fmt.Errorf("the record at offset %d takes %d bytes, but the target's requests are limited to %d "+
			"(the gateway's max_frame_size, Kafka's socket.request.max.bytes)", firstOffset, len(encoded), b.requestLimit)
	}
	b.usedBytes += uncompressedBytes
	// The builder has written the batch into the free buffer, unless that was too small. Keep the next batch from
	// overwriting it.
	if len(encoded) <= cap(b.freeBuffer()) {
		b.buffer = b.buffer[:len(b.buffer)+len(encoded)]
	}
	return batch{description: description, encoded: encoded, uncompressedBytes: uncompressedBytes}, nil
}
