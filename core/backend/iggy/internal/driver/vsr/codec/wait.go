package codec

import (
	"time"

	iggcon "github.com/apache/iggy/foreign/go/contracts"
)

const (
	// MaxWaitTargets is the number of partitions that one waiting poll can name.
	MaxWaitTargets = 1000
	// WaitMargin is how long after the end of its wait the server may take to respond.
	WaitMargin = 2 * time.Second
	// polledHeaderSize is the size of a poll response of server 0.10 before its batches: the partition, the current
	// offset and the count, and then the partition's context.
	polledHeaderSize = 4 + 8 + 4 + 24
	// waitBytes is the smallest limit on a response's bytes that the server accepts. If the first message is larger,
	// the server still returns it.
	waitBytes = polledHeaderSize + batchHeaderSize + messageHeaderSize
)

// WaitTarget is a partition and the offset of the message to wait for.
type WaitTarget struct {
	Partition   uint32
	Offset      uint64
	Incarnation uint64
}

// Wait encodes a "waiting poll", which asks a node of server 0.10 to respond as soon as any target has a message, or
// after the wait. The node must be the primary of all targets. The response holds at most one message.
func Wait(stream, topic string, targets []WaitTarget, wait time.Duration) Request {
	const (
		idLength, consumerID = 4, 0 // the same consumer as in Poll
		minCount, count      = 1, 1 // the fewest messages that end the wait, and the most to return
		autoCommit           = 0
		noGroupOwner         = 0 // owner_generation, which is for a member of one of Iggy's consumer groups
	)
	timeout := wait + WaitMargin
	w := newWriter().u8(singleConsumer).u8(numericID).u8(idLength).u32(consumerID).id(stream).id(topic)
	w = w.u64(uint64(wait.Microseconds())).u64(uint64(timeout.Microseconds()))
	w = w.u32(minCount).u32(count).u32(waitBytes).u8(autoCommit).u32(uint32(len(targets)))
	for _, t := range targets {
		w = w.u32(t.Partition).u8(uint8(iggcon.POLLING_OFFSET)).u64(t.Offset).u32(waitBytes).u64(t.Incarnation).u64(noGroupOwner)
	}
	return read(codeFetch, w)
}

// Waited is what the response to Wait says about one target. Targets without new messages may be left out.
type Waited struct {
	Partition uint32
	// Status is an Iggy error code, or 0.
	Status uint32
	// Current is the offset of the partition's last message.
	Current  uint64
	Messages uint32
}

// DecodeWaited decodes the response's table, and ignores the messages after it.
func DecodeWaited(body []byte) ([]Waited, error) {
	const entrySize = 56
	r := reader{rest: body}
	table := make([]Waited, r.count(r.u32(), entrySize))
	for i := range table {
		table[i] = Waited{Partition: r.u32(), Status: r.u32(), Current: r.u64(), Messages: r.u32()}
		r.context()
		r.take(8 + 4) // the next offset, and the length of the messages
	}
	return table, r.err
}
