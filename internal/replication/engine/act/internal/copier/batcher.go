package copier

import (
	"context"
	"fmt"
	"math"

	"github.com/iggykafka/gateway/core/record"
	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
	"github.com/iggykafka/gateway/internal/replication/engine/state"
)

const (
	// MaxBatchBytes is below the 1 MiB that brokers and consumers take by default.
	MaxBatchBytes = 1_000_000
	// maxRoundBytes is the size of a worker's fetch responses and produce requests, which take most of the memory.
	maxRoundBytes = 3 << 20
	// maxRuns bounds the size of a batch's entries in the state topic.
	maxRuns = 16 << 10
	// RequestOverhead is more than a produce request for one partition takes beside the batch.
	RequestOverhead = 1 << 10
)

// batch is records for the target.
type batch struct {
	state.Batch
	bytes []byte // nil if there are no records
	size  int    // before compression
}

// batcher builds the batches of one produce request at a time. Its sizes are before compression.
// A record above them is sent alone.
type batcher struct {
	batchBytes, roundBytes int
	requestLimit           int

	builder record.Builder
	buffer  []byte
	used    int
	blocked bool // a record did not fit into this round
}

// reset begins a request, and invalidates the batches of the last one.
func (b *batcher) reset() {
	b.buffer = b.buffer[:0]
	b.used, b.blocked = 0, false
}

func (b *batcher) full() bool { return b.blocked || b.used > b.roundBytes-b.batchBytes }

// next takes the next batch of a partition from its chunk. The batch has the codec of its first record.
//
// If a batch is pending, this one gets as many records, so it is the same unless the source has changed.
// Neither may be a part of the other: on Iggy, the gateway takes that for a torn write, and replaces the part.
func (b *batcher) next(ctx context.Context, chunk *cluster.Chunk, p *state.Partition) (out batch, err error) {
	if b.buffer == nil {
		b.buffer = make([]byte, 0, b.roundBytes)
	}
	var (
		base  int64
		count int32
		free  = b.buffer[len(b.buffer):]
	)
	each := chunk.Each
	maxCount, maxBytes := int64(math.MaxInt32), b.batchBytes
	if n := len(p.Pending); n > 0 {
		each = chunk.EachToEnd
		maxCount, maxBytes = p.Pending[n-1].Count(), MaxBatchBytes
	}
	if err := each(ctx, func(r *cluster.Record) bool {
		if count == 0 {
			b.blocked = b.used > 0 && b.used+r.Size() > b.roundBytes
			if b.blocked {
				return false
			}
			base = r.Timestamp
			b.builder.Begin(free, record.Start{BaseTimestamp: base, Codec: r.Codec})
		}
		next := record.Record{OffsetDelta: count, TimestampDelta: r.Timestamp - base, Key: r.Key, Value: r.Value, Headers: r.Headers}
		if count == 0 {
			b.builder.Add(&next)
		} else if int64(count) == maxCount || len(out.Runs) == maxRuns || !b.builder.AddWithin(&next, maxBytes) {
			return false
		}
		count++
		out.Add(r)
		return true
	}); err != nil {
		return batch{}, err
	}
	if count == 0 {
		return batch{}, nil
	}
	out.Next, out.size = chunk.Next, b.builder.Size()
	out.bytes, err = cluster.Seal(&b.builder, p.Producer, p.Records)
	if err != nil {
		return batch{}, err
	}
	if len(out.bytes) > b.requestLimit-RequestOverhead {
		return batch{}, fmt.Errorf("the record at offset %d takes %d bytes, but the target's requests are limited to %d "+
			"(the gateway's max_frame_size, Kafka's socket.request.max.bytes)", out.Runs[0].Offset, len(out.bytes), b.requestLimit)
	}
	b.used += out.size
	if len(out.bytes) <= cap(free) {
		b.buffer = b.buffer[:len(b.buffer)+len(out.bytes)]
	}
	return out, nil
}
