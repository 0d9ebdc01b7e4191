package wire

import (
	"math/bits"
	"sync"
)

// Pooled buffers have capacities from 2^minClass to 2^maxClass, in powers of two. Larger buffers are left to the
// garbage collector.
const (
	minClass = 12 // 4 KiB
	maxClass = 27 // 128 MiB
)

// Buffer is a byte slice on loan from a [Pool]. Its holder may replace B with a larger slice, as append does.
type Buffer struct{ B []byte }

// Pool reuses buffers for frames and responses. Like a sync.Pool, it loses unused buffers after two garbage
// collections, so a burst does not keep memory. The zero Pool is ready to use, and safe for concurrent use.
type Pool struct {
	classes [maxClass - minClass + 1]sync.Pool
}

// Get returns an empty buffer with room for at least n bytes.
func (p *Pool) Get(n int) *Buffer {
	class := max(bits.Len(uint(max(n, 1)-1)), minClass)
	if class > maxClass {
		return &Buffer{B: make([]byte, 0, n)}
	}
	if b, ok := p.classes[class-minClass].Get().(*Buffer); ok {
		return b
	}
	return &Buffer{B: make([]byte, 0, 1<<class)}
}

// Put returns a buffer to the pool, and discards its contents. b may be nil.
func (p *Pool) Put(b *Buffer) {
	if b == nil {
		return
	}
	class := bits.Len(uint(cap(b.B))) - 1
	if class < minClass || class > maxClass {
		return
	}
	b.B = b.B[:0]
	p.classes[class-minClass].Put(b)
}
