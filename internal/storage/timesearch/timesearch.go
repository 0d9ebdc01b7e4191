// Package timesearch bounds the memory of a store's searches by timestamp, which have to read and decompress batches.
package timesearch

import (
	"context"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/record"
	"github.com/iggykafka/gateway/internal/util/workmem"
)

const (
	// ReadBytes bounds the batches that lookups hold, and DecoderBytes their decoders. One lookup may exceed each.
	ReadBytes, DecoderBytes = 128 << 20, 64 << 20
	// readFreeRatio is the workmem.Options.FreeRatio of reads. It is high because a read can stall, and holds its memory
	// meanwhile. With 15, one partition gets only about a sixteenth of the free memory.
	readFreeRatio = 15
)

// Memory is shared by the partitions of a store. It has one pool for reads and one for decoders. A lookup must reserve
// for its read first, and must do no I/O while it has a decoder.
type Memory struct {
	reads, decoders *workmem.Pool[backend.Partition]
}

// NewMemory returns unused memory.
func NewMemory() *Memory {
	return &Memory{
		reads:    workmem.New[backend.Partition](workmem.Options{Size: ReadBytes, FreeRatio: readFreeRatio}),
		decoders: workmem.New[backend.Partition](workmem.Options{Size: DecoderBytes, FreeRatio: 1}),
	}
}

// Of returns a partition's access to the memory.
func (m *Memory) Of(id backend.Partition) Partition { return Partition{m, id} }

// Partition reserves memory for the lookups in one partition.
type Partition struct {
	memory *Memory
	id     backend.Partition
}

// Claim is reserved memory, which the caller releases.
type Claim = workmem.Claim[backend.Partition]

// ReserveRead waits until a lookup may hold some bytes of the log.
func (p Partition) ReserveRead(ctx context.Context, bytes int64) (*Claim, error) {
	return p.memory.reads.Take(ctx, p.id, bytes)
}

// ReserveDecoder waits until a lookup may decode a batch.
func (p Partition) ReserveDecoder(ctx context.Context, b record.Batch) (*Claim, error) {
	return p.memory.decoders.Take(ctx, p.id, b.DecoderMemory())
}
