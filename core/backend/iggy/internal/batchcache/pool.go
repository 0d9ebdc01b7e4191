package batchcache

import (
	"math/bits"
	"sync"
	"sync/atomic"
)

const (
	// minPooled is the size below which pooling is not worth its cost.
	minPooled = 4 << 10
	// classesPerOctave is the number of buffer sizes from one power of two to the next, such as 5, 6, 7 and
	// 8 KiB. It limits the unused part of a buffer to a quarter.
	classesPerOctave = 4
)

// Pool reuses the memory of evicted batches for new ones, because allocating fresh memory costs
// three times as much as copying a batch. The zero value is ready to use.
type Pool struct {
	classes [40 * classesPerOctave]sync.Pool // of *Buffer
}

// Buffer is reference-counted memory of a Pool. If a holder cannot tell whether the memory is still being
// read, as after an unanswered request, it must not release its reference. The garbage collector then
// frees the buffer. A nil Buffer stands for memory that is not pooled.
type Buffer struct {
	pool  *Pool
	class int
	bytes []byte
	refs  atomic.Int32
}

// sizeClass returns the smallest class that holds n bytes, and its size.
func sizeClass(n int) (class, size int) {
	octave := bits.Len(uint(n-1)) - 1 // 2^octave < n <= 2^(octave+1)
	step := 1 << octave / classesPerOctave
	quarters := (n - 1<<octave + step - 1) / step
	return octave*classesPerOctave + quarters - 1, 1<<octave + quarters*step
}

// Get returns an empty slice with room for n bytes, and its buffer, which has one reference.
func (p *Pool) Get(n int) ([]byte, *Buffer) {
	if n < minPooled {
		return make([]byte, 0, n), nil
	}
	class, size := sizeClass(n)
	buffer, _ := p.classes[class].Get().(*Buffer)
	if buffer == nil {
		buffer = &Buffer{pool: p, class: class, bytes: make([]byte, size)}
	}
	buffer.refs.Store(1)
	return buffer.bytes[:0:n], buffer
}

// Clone returns a copy of b and its buffer, which has one reference.
func (p *Pool) Clone(b []byte) ([]byte, *Buffer) {
	empty, buffer := p.Get(len(b))
	return append(empty, b...), buffer
}

// retain adds a reference. The caller must hold one.
func (b *Buffer) retain() {
	if b != nil {
		b.refs.Add(1)
	}
}

// Release drops a reference. The last one returns the memory to the pool.
func (b *Buffer) Release() {
	if b != nil && b.refs.Add(-1) == 0 {
		b.pool.classes[b.class].Put(b)
	}
}

// Cost returns how much memory a batch of n bytes occupies in this buffer.
func (b *Buffer) Cost(n int) int64 {
	if b == nil {
		return int64(n)
	}
	return int64(len(b.bytes))
}
