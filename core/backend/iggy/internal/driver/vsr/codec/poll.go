package codec

import (
	"slices"
	"time"

	iggcon "github.com/apache/iggy/foreign/go/contracts"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
)

// singleConsumer is the kind of a consumer outside any group.
const singleConsumer = 1

// Poll reads at most count messages. It stores no consumer offset.
func Poll(stream, topic string, partition uint32, from iggcon.PollingStrategy, count uint32) Request {
	// The consumer has the numeric ID 0, in 4 bytes. The last byte turns auto-commit off.
	w := newWriter().u8(singleConsumer).u8(numericID).u8(4).u32(0)
	w = w.id(stream).id(topic).u8(1).u32(partition)
	return read(codePoll, w.u8(uint8(from.Kind)).u64(from.Value).u32(count).u8(0))
}

// LimitedPoll is Poll for server 0.10, with a response of at most maxBytes. If the first message is larger, it comes
// alone. count must not be 0. To the server, this is a waiting poll that does not wait.
func LimitedPoll(stream, topic string, partition uint32, from iggcon.PollingStrategy, count, maxBytes uint32) Request {
	const (
		wait, minCount = 0, 1
		timeout        = uint64(time.Minute / time.Microsecond) // the driver's own timeout usually ends first
	)
	w := writer(Poll(stream, topic, partition, from, count).Frame)
	return read(codeLimitedPoll, w.u64(wait).u32(minCount).u32(maxBytes).u64(timeout))
}

// DeleteConsumerOffset deletes the offset that a consumer has stored, through the
// partition's consensus.
func DeleteConsumerOffset(consumer, stream, topic string, partition uint32) Request {
	const quorum = 1
	w := newWriter().u8(singleConsumer).id(consumer)
	return write(opDeleteConsumerOffset, w.id(stream).id(topic).u8(1).u32(partition).u8(quorum))
}

// PolledIncarnation returns the incarnation of the partition that served a poll of server 0.10.
func PolledIncarnation(body []byte) (uint64, error) {
	r := reader{rest: body}
	r.take(4 + 8 + 4)
	return r.context().Incarnation, r.err
}

// DecodePolled reads the response to a poll, and reuses the memory of into for its messages.
// They alias body.
func (d Dialect) DecodePolled(into []iggcon.IggyMessage, body []byte) (driver.Polled, error) {
	r := reader{rest: body}
	r.u32() // partition
	current, stated := r.u64(), int64(r.u32())
	if d == V010 {
		r.context()
	}
	messages := slices.Grow(into[:0], int(min(stated, int64(len(r.rest)/messageHeaderSize))))
	for r.more() {
		messages = r.appendBatch(messages)
	}
	if int64(len(messages)) != stated {
		r.fail("%d of %d messages", len(messages), stated)
	}
	if r.err != nil {
		return driver.Polled{}, r.err
	}
	return driver.Polled{Current: current, Messages: messages}, nil
}

// batch returns the header and the messages of a batch, or nil twice. The server may have cut messages off either end
// of the batch. A message's offset therefore follows from its own offset delta, and not from its position.
func (r *reader) batch() (header, messages []byte) {
	if header = r.take(batchHeaderSize); header == nil {
		return nil, nil
	}
	// A length below the header's wraps around, and fails like one that is too long.
	return header, r.take(le.Uint64(header[batchLengthAt:]) - batchHeaderSize)
}

// appendBatch appends the messages of a batch.
func (r *reader) appendBatch(messages []iggcon.IggyMessage) []iggcon.IggyMessage {
	header, b := r.batch()
	if len(b) == 0 {
		return messages
	}
	base, appended, origin := le.Uint64(header[baseOffsetAt:]), le.Uint64(header[appendTimeAt:]), le.Uint64(header[originTimeAt:])
	for n := len(messages); len(b) > 0; n++ {
		// Filling the element in place is much faster than copying a message into it.
		messages = append(messages, iggcon.IggyMessage{})
		h := &messages[n].Header
		size := decodeMessage(&messages[n], b)
		if size > uint64(len(b)) {
			r.fail("message %d has %d bytes, but only %d remain in its batch", n, size, len(b))
			break
		}
		h.Offset, h.Timestamp = base+uint64(le.Uint32(b[offsetDeltaAt:])), appended
		h.OriginTimestamp = origin + uint64(le.Uint32(b[timeDeltaAt:]))
		if n > 0 && h.Offset <= messages[n-1].Header.Offset {
			r.fail("offset %d follows offset %d", h.Offset, messages[n-1].Header.Offset)
			break
		}
		b = b[size:]
	}
	return messages
}

// Sent implements driver.Layout.
func (Layout) Sent(b []byte) (m iggcon.IggyMessage) {
	decodeMessage(&m, b)
	return m
}

// decodeMessage fills an empty message from the start of b, except for what depends on its
// batch. It returns its size. If that is above len(b), the message is incomplete.
func decodeMessage(m *iggcon.IggyMessage, b []byte) (size uint64) {
	if len(b) < messageHeaderSize {
		return messageHeaderSize
	}
	h, head := &m.Header, (*[messageHeaderSize]byte)(b)
	h.Checksum, h.Id = le.Uint64(head[:]), iggcon.MessageID(head[idAt:])
	h.UserHeaderLength, h.PayloadLength = le.Uint32(head[headersLengthAt:]), le.Uint32(head[payloadLengthAt:])
	payloadEnd := messageHeaderSize + uint64(h.PayloadLength)
	if size = payloadEnd + uint64(h.UserHeaderLength); size > uint64(len(b)) {
		return size
	}
	m.Payload = b[messageHeaderSize:payloadEnd:payloadEnd]
	if size > payloadEnd {
		m.UserHeaders = b[payloadEnd:size:size]
	}
	return size
}
