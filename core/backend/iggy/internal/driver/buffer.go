package driver

import (
	"math/bits"
	"sync"

	iggcon "github.com/apache/iggy/foreign/go/contracts"
)

// maxPooled is the size of the largest request or response whose memory is reused.
const maxPooled = 16 << 20

// Buffer is reusable memory for the head of a send, or for the response to a poll. After a failed poll it
// must not be released, because a connection may still read into it.
type Buffer struct {
	Bytes []byte
	// Messages are decoded from Bytes.
	Messages []iggcon.IggyMessage
	pool     *sync.Pool
}

var (
	sendBuffers sync.Pool
	// pollBuffers has a pool for each power of two of the count, so that a small response
	// seldom holds a large buffer while it waits for its reader.
	pollBuffers [33]sync.Pool
)

// SendBuffer returns memory for what precedes the runs of a send.
func SendBuffer() *Buffer { return takeBuffer(&sendBuffers) }

// PollBuffer returns memory for the response to a poll for count messages. Even one message can be
// large, because the batch format stores a whole batch in it.
func PollBuffer(count uint32) *Buffer { return takeBuffer(&pollBuffers[bits.Len32(count)]) }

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
