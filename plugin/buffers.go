package plugin

import (
	"math/bits"
	"sync"
	"weak"

	"github.com/iggykafka/gateway/core/record"
)

const (
	// maxPooledRecord is the largest memory for one record that idle buffers keep.
	maxPooledRecord = 1 << 20
	// Idle buffers of class n cost at most 2^n bytes, which is from 256 KiB to 16 MiB.
	minClass, maxClass = 18, 24
)

// buffers are reused from batch to batch, and from request to request.
type buffers struct {
	rewriter     record.Rewriter
	rewriterCost int64 // what it has last reported

	// These hold the copy of one record.
	copied     []byte
	headers    []Header
	encoded    record.Headers
	recordCost int64 // the most that a record has needed
}

func (b *buffers) cost() int64 { return b.rewriterCost + b.recordCost }

// idleBuffers has a pool for each class, so that a small batch is not charged for the buffers of a large one.
var idleBuffers [maxClass + 1]idlePool

// classOf returns the class whose buffers are ample for a batch. A wrong guess only prevents their reuse.
func classOf(b record.Batch) int {
	const perPlainByte, perCompressedByte, perCompressedRecord = 8, 128, 4 << 10
	ample := perPlainByte * int64(len(b.Bytes))
	if b.Codec() != record.None {
		ample = max(perCompressedByte*int64(len(b.Bytes)), perCompressedRecord*int64(b.Count))
	}
	return min(max(bits.Len64(uint64(ample)), minClass), maxClass) // #nosec G115 -- positive
}

// idlePool keeps buffers until the next garbage collection. A sync.Pool would keep some of each class for each CPU,
// which no budget covers, and which adds up to hundreds of megabytes on a large machine.
type idlePool struct {
	mu    sync.Mutex
	stack []weak.Pointer[buffers]
}

func (p *idlePool) put(b *buffers) {
	idle := weak.Make(b)
	p.mu.Lock()
	defer p.mu.Unlock()
	p.stack = append(p.stack, idle)
}

// get returns nil if the pool is empty.
func (p *idlePool) get() (b *buffers) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for b == nil && len(p.stack) > 0 {
		last := len(p.stack) - 1
		b = p.stack[last].Value()
		p.stack = p.stack[:last]
	}
	return b
}
