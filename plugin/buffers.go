package plugin

import (
	"math/bits"
	"sync"
	"weak"

	"github.com/iggykafka/gateway/core/record"
)

// This file reuses the buffers in which batches are filtered. A request is charged for the memory of the buffers that
// it borrows. So idle buffers are pooled by size class, and a request with small batches is not charged for buffers
// that a large batch has grown. The "cost" of buffers is the bytes that are charged for them.

const (
	// maxPooledRecord keeps buffers out of the pools if a single record has needed more than this many bytes.
	maxPooledRecord = 1 << 20
	// The pool of size class n has buffers that cost at most 2^n bytes. The classes range from 256 KiB to 16 MiB.
	minClass, maxClass = 18, 24
)

// buffers are reused from batch to batch, and from request to request.
type buffers struct {
	rewriter     record.Rewriter
	rewriterCost int64 // the memory that rewriter has last reported

	// These hold the copy of the record that the filter function sees, and its changed headers.
	copied     []byte
	headers    []Header
	encoded    record.Headers
	recordCost int64 // the most that a record has needed
}

func (b *buffers) cost() int64 { return b.rewriterCost + b.recordCost }

// fitPool reports whether the buffers are small enough to be kept in the pool of a size class.
func (b *buffers) fitPool(class int) bool {
	largestRecord := max(b.recordCost, int64(b.encoded.Bytes()))
	return b.cost() <= 1<<class && largestRecord <= maxPooledRecord
}

// idleBuffers has a pool for each size class.
var idleBuffers [maxClass + 1]idlePool

// classOf estimates generously how much memory filtering a batch takes, and returns the size class for that amount.
// If the estimate is too low, the buffers outgrow their class, and are just not reused.
func classOf(b record.Batch) int {
	const perPlainByte, perCompressedByte, perCompressedRecord = 8, 128, 4 << 10
	ample := perPlainByte * int64(len(b.Bytes))
	if b.Codec() != record.None {
		ample = max(perCompressedByte*int64(len(b.Bytes)), perCompressedRecord*int64(b.Count))
	}
	return min(max(bits.Len64(uint64(ample)), minClass), maxClass) // #nosec G115 -- positive
}

// idlePool keeps buffers until the next garbage collection. It is not a sync.Pool, which would keep some buffers of
// each class for each CPU. No budget covers idle buffers, and those would add up to hundreds of megabytes on a large
// machine.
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
