package codec

import (
	"crypto/rand"
	"math"
	"slices"

	iggcon "github.com/apache/iggy/foreign/go/contracts"
	ierror "github.com/apache/iggy/foreign/go/errors"
	"github.com/zeebo/xxh3"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/vsr/frame"
)

// A batch is a header and its messages. Sends and poll responses share the layout.
//
//	header:  u64 partition · u64 base offset · u64 append time · u64 origin time
//	         u64 length · u64 checksum · u32 count · zeros up to 256 bytes
//	message: u64 checksum · 16-byte ID · u32 offset delta · u32 origin time delta
//	         u32 length of user headers · u32 length of payload · u64 0 · payload · user headers
const (
	batchHeaderSize = 256
	baseOffsetAt    = 8
	appendTimeAt    = 16
	originTimeAt    = 24
	batchLengthAt   = 32
	batchChecksumAt = 40
	batchCountAt    = 48

	messageHeaderSize = 48
	idAt              = 8
	offsetDeltaAt     = 24
	timeDeltaAt       = 28
	headersLengthAt   = 32
	payloadLengthAt   = 36
)

// maxRequest is the largest frame that the server reads. It closes the connection on a
// larger one.
const maxRequest = 64 << 20

// Layout implements driver.Layout. A run for a send has messages without a batch header. Send
// fills in their deltas and checksums.
type Layout struct{}

// Append implements driver.Layout. A message without an ID gets a random one.
func (Layout) Append(b []byte, m *iggcon.IggyMessage) []byte {
	at := len(b)
	b = slices.Grow(b, messageHeaderSize)[:at+messageHeaderSize]
	head := (*[messageHeaderSize]byte)(b[at:])
	*head = [messageHeaderSize]byte{}
	if m.Header.Id == (iggcon.MessageID{}) {
		_, _ = rand.Read(head[idAt:offsetDeltaAt]) // never fails
	} else {
		*(*iggcon.MessageID)(head[idAt:]) = m.Header.Id
	}
	le.PutUint32(head[headersLengthAt:], uint32(len(m.UserHeaders)))
	le.PutUint32(head[payloadLengthAt:], uint32(len(m.Payload)))
	return append(append(b, m.Payload...), m.UserHeaders...)
}

// SetOrigin implements driver.Layout. Send takes the origin time from the run's entries.
func (Layout) SetOrigin([]byte, uint64) {}

// Send joins runs into one batch for a partition. The frame reuses the memory of buf, and the
// payload is that of the runs. The error is an ierror.IggyError.
func Send(buf []byte, stream, topic string, partition uint32, runs ...*driver.Run) (Request, error) {
	count := driver.Count(runs)
	if count == 0 {
		return Request{}, ierror.ErrInvalidMessagesCount
	}
	const byPartitionID = 2
	// routing is the size of the fields between their length prefix and the batch: stream, topic, partition and
	// count.
	routing := 2 + len(stream) + 2 + len(topic) + 2 + 4 + 4
	start := frame.HeaderSize + 4 + routing
	// The batch checksum covers the header's other fields and the checksum of each message. These bytes are collected
	// in covered, which uses the frame's spare capacity.
	const fields = batchChecksumAt + 4
	w := writer(slices.Grow(buf[:0], start+batchHeaderSize+fields+8*count)[:frame.HeaderSize])
	w = w.u32(uint32(routing)).id(stream).id(topic).u8(byPartitionID).u8(4).u32(partition).u32(uint32(count))
	request := write(opSend, w[:start+batchHeaderSize])
	header, covered := request.Frame[start:], request.Frame[len(request.Frame):][:fields]

	origin, fit := baseOrigin(runs)
	length, index := batchHeaderSize, uint32(0)
	for _, run := range runs {
		// Some origin times are too far from the batch's to be stored as deltas (see baseOrigin).
		if !fit {
			run = withTimestampHeaders(run, origin)
		}
		at := 0
		for _, e := range run.Entries {
			m := run.Bytes[at:e.End]
			le.PutUint32(m[offsetDeltaAt:], index)
			le.PutUint32(m[timeDeltaAt:], uint32(min(max(e.Origin, origin)-origin, math.MaxUint32)))
			checksum := xxh3.Hash(m[idAt:])
			le.PutUint64(m, checksum)
			covered, at, index = le.AppendUint64(covered, checksum), e.End, index+1
		}
		request.Payload, length = append(request.Payload, run.Bytes), length+len(run.Bytes)
	}
	if start+length > maxRequest {
		return Request{}, ierror.ErrTooBigMessagePayload
	}
	clear(header)
	le.PutUint64(header[originTimeAt:], origin)
	le.PutUint64(header[batchLengthAt:], uint64(length))
	le.PutUint32(header[batchCountAt:], index)
	copy(covered, header[:batchChecksumAt])
	le.PutUint32(covered[batchChecksumAt:], index)
	le.PutUint64(header[batchChecksumAt:], xxh3.Hash(covered))
	return request, nil
}

// baseOrigin chooses the origin time of a batch. A message stores its own origin time as a u32 of microseconds after
// the batch's, so a batch can represent a window of 71.6 minutes. If the messages do not all fit, the window is
// placed around their median, and fit is false.
func baseOrigin(runs []*driver.Run) (origin uint64, fit bool) {
	lowest, highest := uint64(math.MaxUint64), uint64(0)
	for _, run := range runs {
		for _, e := range run.Entries {
			lowest, highest = min(lowest, e.Origin), max(highest, e.Origin)
		}
	}
	if highest-lowest <= math.MaxUint32 {
		return lowest, true
	}
	origins := make([]uint64, 0, driver.Count(runs))
	for _, run := range runs {
		for _, e := range run.Entries {
			origins = append(origins, e.Origin)
		}
	}
	slices.Sort(origins)
	median := origins[len(origins)/2]
	first, _ := slices.BinarySearch(origins, median-min(median, math.MaxUint32/2))
	return origins[first], false
}

// withTimestampHeaders returns a copy of a run whose messages outside the batch's window have
// a timestampHeader. The run itself can still be sent in another batch.
func withTimestampHeaders(run *driver.Run, origin uint64) *driver.Run {
	const headerSize = 48 // at most
	w, entries := make(writer, 0, len(run.Bytes)+headerSize*len(run.Entries)), slices.Clone(run.Entries)
	at := 0
	for i, e := range run.Entries {
		start, headersAt := len(w), at+messageHeaderSize+int(le.Uint32(run.Bytes[at+payloadLengthAt:]))
		w = append(w, run.Bytes[at:headersAt]...)
		headers, before := run.Bytes[headersAt:e.End], len(w)
		if e.Origin < origin || e.Origin-origin > math.MaxUint32 {
			w = appendTimestampHeader(w, e.Origin, headers) // before the others, because the writer epoch must be last
		}
		w = append(w, headers...)
		le.PutUint32(w[start+headersLengthAt:], uint32(len(w)-before))
		at, entries[i].End = e.End, len(w)
	}
	return &driver.Run{Bytes: w, Entries: entries}
}

// timestampHeader overrides the origin time in the gateway's message layout. Its value
// is a Kafka timestamp as an int64, with -1 for none.
const timestampHeader = "kafka.ts"

// appendTimestampHeader preserves the timestamp of a message outside its batch's window.
// Splitting the batch instead would lose its atomicity.
func appendTimestampHeader(w writer, origin uint64, headers []byte) writer {
	for r := (reader{rest: headers}); r.more(); {
		if key, _, _ := r.entry(); string(key) == timestampHeader {
			return w
		}
	}
	ms := int64(-1)
	if origin != 0 {
		ms = int64(origin / 1000)
	}
	var value [8]byte
	return writer(Options(w).with(timestampHeader, byte(iggcon.Int64), le.AppendUint64(value[:0], uint64(ms)))) // #nosec G115 -- an i64
}

// DecodeSent returns the offset of the first message of a send. ok is false if the
// server confirmed the send without one, as server 0.9.0 does for a duplicate.
func DecodeSent(body []byte) (base uint64, ok bool, err error) {
	r := reader{rest: body}
	if !r.more() || r.u32() == 0 {
		return 0, false, r.err
	}
	r.take(4 + 4 + 4) // stream, topic, partition
	base = r.u64()
	return base, r.err == nil, r.err
}
