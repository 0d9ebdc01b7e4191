package codec

import (
	"crypto/rand"
	"math"
	"slices"
	"strconv"

	iggcon "github.com/apache/iggy/foreign/go/contracts"
	ierror "github.com/apache/iggy/foreign/go/errors"
	"github.com/zeebo/xxh3"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/v09/frame"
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

// Send encodes one batch for a partition, reusing the memory of buf. A message without
// an ID gets a random one. The error is an ierror.IggyError.
func Send(buf []byte, stream, topic string, partition uint32, messages []iggcon.IggyMessage) (Request, error) {
	if len(messages) == 0 {
		return Request{}, ierror.ErrInvalidMessagesCount
	}
	const byPartitionID = 2
	routing := 2 + len(stream) + 2 + len(topic) + 2 + 4 + 4
	size := frame.HeaderSize + 4 + routing + batchHeaderSize
	for i := range messages {
		size += messageHeaderSize + len(messages[i].Payload) + len(messages[i].UserHeaders)
	}
	if size > maxRequest {
		return Request{}, ierror.ErrTooBigMessagePayload
	}
	// The spare capacity is for the input of the batch checksum.
	w := writer(slices.Grow(buf[:0], size+checksumInput(len(messages)))[:frame.HeaderSize])
	w = w.u32(uint32(routing)).id(stream).id(topic).u8(byPartitionID).u8(4).u32(partition).u32(uint32(len(messages)))

	start, origin := len(w), baseOrigin(messages)
	w = w[:start+batchHeaderSize]
	for i := range messages {
		w = appendMessage(w, &messages[i], uint32(i), origin)
	}
	if len(w) > maxRequest {
		return Request{}, ierror.ErrTooBigMessagePayload
	}
	sealBatch(w[start:], origin, len(messages))
	return write(opSend, w), nil
}

func appendMessage(w writer, m *iggcon.IggyMessage, index uint32, origin uint64) writer {
	start := len(w)
	w = append(w, make([]byte, messageHeaderSize)...)
	w = append(w, m.Payload...)
	delta := max(m.Header.OriginTimestamp, origin) - origin
	if m.Header.OriginTimestamp < origin || delta > math.MaxUint32 {
		delta = min(delta, math.MaxUint32)
		w = appendTimestampHeader(w, m) // before the others, because the writer epoch must be last
	}
	w = append(w, m.UserHeaders...)

	b := w[start:]
	if m.Header.Id == (iggcon.MessageID{}) {
		_, _ = rand.Read(b[idAt:offsetDeltaAt]) // never fails
	} else {
		copy(b[idAt:], m.Header.Id[:])
	}
	le.PutUint32(b[offsetDeltaAt:], index)
	le.PutUint32(b[timeDeltaAt:], uint32(delta))
	le.PutUint32(b[headersLengthAt:], uint32(len(b)-messageHeaderSize-len(m.Payload)))
	le.PutUint32(b[payloadLengthAt:], uint32(len(m.Payload)))
	le.PutUint64(b, xxh3.Hash(b[idAt:]))
	return w
}

// checksumInput is the length of what a batch checksum covers: the header's other fields
// and the checksum of each message.
func checksumInput(messages int) int { return batchChecksumAt + 4 + 8*messages }

// sealBatch writes the header of a batch. It uses the slice's spare capacity.
func sealBatch(batch []byte, origin uint64, count int) {
	clear(batch[:batchHeaderSize])
	le.PutUint64(batch[originTimeAt:], origin)
	le.PutUint64(batch[batchLengthAt:], uint64(len(batch)))
	le.PutUint32(batch[batchCountAt:], uint32(count))

	input := append(batch[len(batch):], batch[:batchChecksumAt]...)
	input = le.AppendUint32(input, uint32(count))
	for m := batch[batchHeaderSize:]; len(m) > 0; {
		input = append(input, m[:idAt]...)
		m = m[messageHeaderSize+le.Uint32(m[headersLengthAt:])+le.Uint32(m[payloadLengthAt:]):]
	}
	le.PutUint64(batch[batchChecksumAt:], xxh3.Hash(input))
}

// baseOrigin chooses the origin time of a batch. A message stores its own as a u32 of
// microseconds after that, which spans 71.6 minutes. If the messages span more, the
// window is placed around their median.
func baseOrigin(messages []iggcon.IggyMessage) uint64 {
	lowest, highest := uint64(math.MaxUint64), uint64(0)
	for i := range messages {
		origin := messages[i].Header.OriginTimestamp
		lowest, highest = min(lowest, origin), max(highest, origin)
	}
	if highest-lowest <= math.MaxUint32 {
		return lowest
	}
	origins := make([]uint64, len(messages))
	for i := range messages {
		origins[i] = messages[i].Header.OriginTimestamp
	}
	slices.Sort(origins)
	median := origins[len(origins)/2]
	first, _ := slices.BinarySearch(origins, median-min(median, math.MaxUint32/2))
	return origins[first]
}

// timestampHeader overrides the origin time in the gateway's message layout. Its value
// is a Kafka timestamp in decimal, with -1 for none.
const timestampHeader = "kafka.ts"

// appendTimestampHeader preserves the timestamp of a message outside its batch's window.
// Splitting the batch instead would lose its atomicity.
func appendTimestampHeader(w writer, m *iggcon.IggyMessage) writer {
	for r := (reader{rest: m.UserHeaders}); r.more(); {
		if key, _, _ := r.entry(); string(key) == timestampHeader {
			return w
		}
	}
	ms := int64(-1)
	if m.Header.OriginTimestamp != 0 {
		ms = int64(m.Header.OriginTimestamp / 1000)
	}
	var digits [20]byte
	return writer(Options(w).with(timestampHeader, kindRaw, strconv.AppendInt(digits[:0], ms, 10)))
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
