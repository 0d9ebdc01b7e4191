package driver

import (
	"context"
	"math/bits"
	"slices"
	"sync"

	iggcon "github.com/apache/iggy/foreign/go/contracts"

	"github.com/iggykafka/gateway/core/backend/iggy/message"
	"github.com/iggykafka/gateway/core/record"
)

// Layout is a server's wire format for the messages of a send. In every layout, a message is a
// header of at most maxMessageHeader bytes, its payload and its user headers.
type Layout interface {
	// Append encodes a message. The driver fills in what depends on the whole request.
	Append(b []byte, m *iggcon.IggyMessage) []byte
	// Sent decodes the ID, the payload and the user headers of a message from Append. The
	// result aliases b.
	Sent(b []byte) iggcon.IggyMessage
	// SetOrigin changes the origin time of a message from Append.
	SetOrigin(b []byte, micros uint64)
}

// Run holds consecutive messages for a send, already encoded in the server's Layout. A batch is encoded once, before
// it is queued, and one send can combine several runs. A driver writes their bytes to the connection without copying
// them.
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

const (
	// maxMessageHeader is the size of the largest message header of any Layout.
	maxMessageHeader = 64
	smallestRun      = 1 << 10
	// recordGrowth estimates how many bytes longer a message is than its Kafka record. It allows for the message
	// header, and for the user headers of a transactional record with a key and a writer epoch.
	recordGrowth = maxMessageHeader + 152
	// maxExpectedRun limits the memory that is reserved in advance on the basis of a batch's record count.
	maxExpectedRun = 4 << 20
)

// runs has a pool for each size class, so that a small run never holds a large buffer while it
// waits in a queue. There are four classes for each power of two, up to maxPooled.
var runs [4*24 + 1]sync.Pool

// sizeClass returns the smallest class that holds size bytes, and its capacity. The capacities between two powers of
// two are evenly spaced: 1,024 is followed by 1,280, 1,536, 1,792 and 2,048.
func sizeClass(size int) (class, capacity int) {
	size = max(size, smallestRun)
	shift := bits.Len(uint(size-1)) - 3
	quarters := (size-1)>>shift + 1 // 5 to 8
	return 4*shift + quarters + 4, quarters << shift
}

// NewRun returns an empty run for a server with that Capabilities.Layout.
func NewRun(layout Layout) *Run { return newRun(layout, 0) }

func newRun(layout Layout, size int) *Run {
	class, capacity := sizeClass(size)
	if capacity <= maxPooled {
		if r, ok := runs[class].Get().(*Run); ok {
			r.Bytes, r.Entries, r.layout = r.Bytes[:0], r.Entries[:0], layout
			return r
		}
	}
	return &Run{Bytes: make([]byte, 0, capacity), layout: layout}
}

// Encode returns a run with copies of messages.
func Encode(layout Layout, messages []iggcon.IggyMessage) *Run {
	size := 0
	for i := range messages {
		size += encodedSize(&messages[i])
	}
	r := newRun(layout, size)
	r.Entries = slices.Grow(r.Entries, len(messages))
	for i := range messages {
		r.Append(&messages[i])
	}
	return r
}

// EncodeBatch returns a run with the records of a batch, and the number of those that needed an
// envelope. The run does not alias the batch. Errors are those of message.FromBatch.
func EncodeBatch(ctx context.Context, layout Layout, b record.Batch, limits message.Limits) (r *Run, envelopes int, err error) {
	r = newRun(layout, len(b.Bytes)+int(min(int64(b.Count)*recordGrowth, maxExpectedRun)))
	if envelopes, err = message.Stream(ctx, r, b, limits); err != nil {
		r.Release()
		return nil, 0, err
	}
	return r, envelopes, nil
}

// encodedSize is an upper bound for the size of a message in any layout.
func encodedSize(m *iggcon.IggyMessage) int {
	return maxMessageHeader + len(m.Payload) + len(m.UserHeaders)
}

// Append adds a copy of a message.
func (r *Run) Append(m *iggcon.IggyMessage) {
	if size := len(r.Bytes) + encodedSize(m); size > cap(r.Bytes) {
		larger := newRun(r.layout, max(size, 2*len(r.Bytes)))
		r.Bytes, larger.Bytes = append(larger.Bytes, r.Bytes...), r.Bytes
		larger.Release()
	}
	r.Bytes = r.layout.Append(r.Bytes, m)
	r.Entries = append(r.Entries, RunEntry{End: len(r.Bytes), Origin: m.Header.OriginTimestamp})
}

// Stamp sets the writer of all messages. The run must come from EncodeBatch with
// Limits.WriterEpoch.
func (r *Run) Stamp(w message.Writer) {
	for i, e := range r.Entries {
		w.Stamp(r.Bytes[:e.End], r.ID(i))
	}
}

// SetAppendTime gives all messages a new time. The run must come from a batch whose log append
// time was already set, and both times must be after the epoch.
func (r *Run) SetAppendTime(ms int64) {
	start, micros := 0, uint64(max(ms, 0))*1000
	for i, e := range r.Entries {
		r.layout.SetOrigin(r.Bytes[start:e.End], micros)
		start, r.Entries[i].Origin = e.End, micros
	}
}

// LacksOrigin reports whether any message has no origin time.
func (r *Run) LacksOrigin() bool {
	return slices.ContainsFunc(r.Entries, func(e RunEntry) bool { return e.Origin == 0 })
}

// ID returns the ID of message i.
func (r *Run) ID(i int) iggcon.MessageID { return r.message(i).Header.Id }

// Messages decodes the messages. They alias the run.
func (r *Run) Messages() []iggcon.IggyMessage {
	messages := make([]iggcon.IggyMessage, len(r.Entries))
	for i := range messages {
		messages[i] = r.message(i)
	}
	return messages
}

func (r *Run) message(i int) iggcon.IggyMessage {
	start, e := 0, r.Entries[i]
	if i > 0 {
		start = r.Entries[i-1].End
	}
	m := r.layout.Sent(r.Bytes[start:e.End:e.End])
	m.Header.OriginTimestamp = e.Origin
	return m
}

// Cost returns the memory that the run holds, in bytes.
func (r *Run) Cost() int64 {
	const entrySize = 16
	return int64(cap(r.Bytes) + entrySize*cap(r.Entries))
}

// Release lets another run use the memory. Calling it is optional.
func (r *Run) Release() {
	if class, capacity := sizeClass(cap(r.Bytes)); capacity == cap(r.Bytes) && capacity <= maxPooled {
		runs[class].Put(r)
	}
}

// Count returns the number of messages in runs.
func Count(runs []*Run) (n int) {
	for _, r := range runs {
		n += len(r.Entries)
	}
	return n
}

// Size returns the number of bytes in runs.
func Size(runs []*Run) (n int64) {
	for _, r := range runs {
		n += int64(len(r.Bytes))
	}
	return n
}
