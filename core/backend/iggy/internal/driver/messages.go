package driver

import (
	"context"

	iggcon "github.com/apache/iggy/foreign/go/contracts"
)

// Messages sends and polls messages. A missing stream or topic has code 2010 or 1009,
// and a missing partition has code 3007.
type Messages interface {
	// Send appends the messages of all runs to a partition in one request, atomically and at
	// consecutive offsets. It may fill in their headers, so nothing else may use the runs until
	// it returns. They can be sent again afterwards, also in other combinations.
	Send(ctx context.Context, t Topic, partition uint32, runs ...*Run) (Receipt, error)
	// Poll reads at most count messages, in the order of their offsets. A poll by offset
	// starts at the first stored message at or after that offset. A poll past the end
	// returns no messages. With Capabilities.SparseOffsets, any other poll does so only if the
	// log is empty, or ends with skipped offsets (Capabilities.CrashKeepsOffsets).
	// ErrReplyTooLarge, ErrBadReply and errors for which Unreadable
	// is true are possible in addition to the usual ones.
	//
	// A response may end before count messages although more follow: at MaxPollBytes, or before a failed read. Only
	// Polled.Current shows where the log ends.
	Poll(ctx context.Context, t Topic, partition uint32, from iggcon.PollingStrategy, count uint32) (Polled, error)
}

// MaxPollBytes limits the response to a poll, with Capabilities.LimitedPolls.
const MaxPollBytes = 8 << 20

// Receipt is the server's acknowledgement of a send.
type Receipt struct {
	// BaseOffset is the offset of the first message, if HasOffset is true. Without it
	// the caller has to find the messages by their ids. Iggy 0.8 never returns an
	// offset, and Iggy 0.9.0 returns none for a send that it deduplicated.
	BaseOffset uint64
	HasOffset  bool
}

// Polled is the response to a poll. Its messages may share one buffer, so keeping one
// of them keeps all of them in memory.
type Polled struct {
	// Current is the offset of the partition's last message. It is also 0 if the
	// partition never had one.
	Current uint64
	// Messages have their absolute offset, append time and origin time in the header.
	Messages []iggcon.IggyMessage
	// Buffer is the pooled memory of the messages, or nil.
	Buffer Releaser
}

// Keep makes buf, into which the response was read, the Buffer of the result. If there are no messages, it releases
// buf at once.
func (p Polled) Keep(buf *Buffer) Polled {
	if len(p.Messages) == 0 {
		buf.Release()
		return Polled{Current: p.Current}
	}
	buf.Messages, p.Buffer = p.Messages, buf
	return p
}

// Releaser returns memory to its pool.
type Releaser interface{ Release() }

// Release lets the driver reuse the memory of the messages. Calling it is optional. It
// must be called at most once, and no message may be used afterwards.
func (p Polled) Release() {
	if p.Buffer != nil {
		p.Buffer.Release()
	}
}

// Consecutive returns the messages of a response up to the first gap between their offsets.
func Consecutive(messages []iggcon.IggyMessage) []iggcon.IggyMessage {
	for i := 1; i < len(messages); i++ {
		if messages[i].Header.Offset != messages[i-1].Header.Offset+1 {
			return messages[:i]
		}
	}
	return messages
}
