package driver

import (
	"math/bits"
	"sync"
	"sync/atomic"

	iggcon "github.com/apache/iggy/foreign/go/contracts"
)

// maxPooled is the size of the largest request or response whose memory is reused.
const maxPooled = 16 << 20

// Buffer is reusable memory for the head of a send, or for the response to a poll.
type Buffer struct {
	Bytes []byte
	// Messages are decoded from Bytes.
	Messages []iggcon.IggyMessage
	pool     *sync.Pool
}

var (
	sendBuffers sync.Pool
	// pollBuffers has a pool for each power of two of a response's size.
	pollBuffers [64]sync.Pool
)

// SendBuffer returns memory for what precedes the runs of a send.
func SendBuffer() *Buffer { return takeBuffer(&sendBuffers) }

func takeBuffer(pool *sync.Pool) *Buffer {
	if b, ok := pool.Get().(*Buffer); ok {
		return b
	}
	return &Buffer{pool: pool}
}

// Release implements Releaser.
func (b *Buffer) Release() {
	if cap(b.Bytes) <= maxPooled {
		b.pool.Put(b)
	}
}

// PollMemory provides the buffer for the response to one poll. The zero value is ready for use.
//
// Buffers are pooled by size, and a poll takes its buffer only when the header of its response has arrived. Before
// that, the size is unknown: one message can hold a whole batch, and a poll at the end of a log returns nothing.
//
// Two simpler designs would waste memory or CPU time. If every poll took a buffer from one pool before it waited for
// a connection, one consumer of large records would gradually enlarge them all, and each waiting poll would hold a large
// buffer. If large buffers were dropped after a small response, consumers at the end of their logs would keep
// dropping them, and the consumer of a backlog would have to allocate most of its responses.
type PollMemory struct {
	// taken is atomic because the goroutines of connections set it.
	taken atomic.Pointer[Buffer]
}

// Take returns memory for a response of size bytes. The memory may be too small, and is nil if m is nil.
//
// A poll that is repeated calls Take again, while the connection of the failed attempt may still read
// into the earlier memory. So each call takes another buffer, and leaves the earlier one to the garbage
// collector.
func (m *PollMemory) Take(size int64) []byte {
	if m == nil {
		return nil
	}
	b := takeBuffer(pollPool(size))
	memory := b.Bytes
	m.taken.Store(b)
	return memory
}

// Holding returns the poll's buffer, which now owns the complete response.
func (m *PollMemory) Holding(response []byte) *Buffer {
	b := m.taken.Swap(nil)
	if b == nil {
		b = &Buffer{}
	}
	b.Bytes = response
	b.pool = pollPool(int64(len(response)))
	return b
}

func pollPool(size int64) *sync.Pool {
	return &pollBuffers[bits.Len64(uint64(max(size, 0)))]
}
