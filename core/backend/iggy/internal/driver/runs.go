package driver

import (
	"slices"
	"sync"

	iggcon "github.com/apache/iggy/foreign/go/contracts"
)

// Layout is a server's wire format for messages.
type Layout interface {
	// Append encodes a message for a send. The driver fills in what depends on the whole request.
	Append(b []byte, m *iggcon.IggyMessage) []byte
	// Decode appends the messages in the Bytes of a PolledRun. They alias those bytes.
	Decode(into []iggcon.IggyMessage, polled []byte) []iggcon.IggyMessage
}

// Run is consecutive messages for a send, in the server's Layout. A driver writes its bytes to
// the connection without copying them.
type Run struct {
	Bytes []byte
	// Entries has an element for each message.
	Entries []RunEntry
	layout  Layout
}

// RunEntry describes a message of a Run.
type RunEntry struct {
	// End is the position in Bytes after the message.
	End int
	// Origin is its origin time in microseconds.
	Origin uint64
}

var runs sync.Pool

// NewRun returns an empty run for a server with that Capabilities.Layout.
func NewRun(layout Layout) *Run {
	r, ok := runs.Get().(*Run)
	if !ok {
		r = new(Run)
	}
	r.Bytes, r.Entries, r.layout = r.Bytes[:0], r.Entries[:0], layout
	return r
}

// Encode returns a run with copies of messages.
func Encode(layout Layout, messages []iggcon.IggyMessage) *Run {
	size := 0
	for i := range messages {
		size += iggcon.MessageHeaderSize + len(messages[i].Payload) + len(messages[i].UserHeaders) // no layout needs more
	}
	r := NewRun(layout)
	if cap(r.Bytes) < size {
		r.Bytes = make([]byte, 0, size+size/4)
	}
	r.Entries = slices.Grow(r.Entries, len(messages))
	for i := range messages {
		r.Append(&messages[i])
	}
	return r
}

// Append adds a copy of a message.
func (r *Run) Append(m *iggcon.IggyMessage) {
	r.Bytes = r.layout.Append(r.Bytes, m)
	r.Entries = append(r.Entries, RunEntry{End: len(r.Bytes), Origin: m.Header.OriginTimestamp})
}

// Release lets another run use the memory. Calling it is optional.
func (r *Run) Release() {
	if cap(r.Bytes) <= maxPooled {
		runs.Put(r)
	}
}

// Count returns the number of messages in runs.
func Count(runs []*Run) (n int) {
	for _, r := range runs {
		n += len(r.Entries)
	}
	return n
}

// PolledRun is the response to a poll, with its messages in the server's Layout. The driver has
// checked every length in them.
type PolledRun struct {
	// Current is the offset of the partition's last message. It is also 0 if the
	// partition never had one.
	Current uint64
	// Count is the number of messages, and First is the offset of the first one.
	Count int
	First uint64

	Bytes  []byte
	Layout Layout
	// Buffer is the pooled memory of Bytes, or nil.
	Buffer *Buffer
}

// Keep returns the run with the buffer that its response was read into. Without messages, it
// releases the buffer instead.
func (p PolledRun) Keep(buf *Buffer, response []byte) PolledRun {
	if buf.Bytes = response; p.Count == 0 {
		buf.Release()
		return PolledRun{Current: p.Current}
	}
	p.Buffer = buf
	return p
}

// Release lets the driver reuse the memory. Calling it is optional. It must be called at most
// once, and not after Decode.
func (p PolledRun) Release() { p.Buffer.Release() }

// Decode returns the messages, which take over the memory. Call it at most once.
func (p PolledRun) Decode() Polled {
	if p.Count == 0 {
		return Polled{Current: p.Current}
	}
	buf := p.Buffer
	if buf == nil {
		buf = new(Buffer)
	}
	buf.Messages = p.Layout.Decode(slices.Grow(buf.Messages[:0], p.Count), p.Bytes)
	return Polled{Current: p.Current, Messages: buf.Messages, Buffer: buf}
}

// Decoded decodes the result of a poll.
func Decoded(p PolledRun, err error) (Polled, error) { return p.Decode(), err }
