package codec

import (
	"slices"

	iggcon "github.com/apache/iggy/foreign/go/contracts"
)

// singleConsumer is the kind of a consumer outside any group.
const singleConsumer = 1

// Poll reads at most count messages. It stores no consumer offset.
func Poll(stream, topic string, partition uint32, from iggcon.PollingStrategy, count uint32) Request {
	w := newWriter().u8(singleConsumer).u8(numericID).u8(4).u32(0)
	w = w.id(stream).id(topic).u8(1).u32(partition)
	return read(codePoll, w.u8(uint8(from.Kind)).u64(from.Value).u32(count).u8(0))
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

// DecodePolled returns the partition's current offset and the messages, which alias body.
// It reuses the memory of into.
func (d Dialect) DecodePolled(into []iggcon.IggyMessage, body []byte) (current uint64, messages []iggcon.IggyMessage, err error) {
	r := reader{rest: body}
	r.u32() // partition
	current = r.u64()
	stated := r.u32()
	if d == V010 {
		r.context()
	}
	count := r.count(stated, messageHeaderSize)
	messages = slices.Grow(into[:0], count)[:count]
	n := 0
	for r.more() {
		n = r.batch(messages, n)
	}
	if n != len(messages) {
		r.fail("%d of %d messages", n, len(messages))
	}
	if r.err != nil {
		return 0, nil, r.err
	}
	return current, messages, nil
}

// batch decodes a batch into messages[n:], and returns the new n. The server may have
// cut messages off either end, so only a message's own delta gives its offset.
func (r *reader) batch(messages []iggcon.IggyMessage, n int) int {
	header := r.take(batchHeaderSize)
	if header == nil {
		return n
	}
	base, appended, origin := le.Uint64(header[baseOffsetAt:]), le.Uint64(header[appendTimeAt:]), le.Uint64(header[originTimeAt:])
	// A length below the header's wraps around, and fails like one that is too long.
	b := r.take(le.Uint64(header[batchLengthAt:]) - batchHeaderSize)
	for ; len(b) > 0; n++ {
		if len(b) < messageHeaderSize || n == len(messages) {
			r.fail("%d unexpected bytes after message %d", len(b), n)
			return n
		}
		m, head := &messages[n], (*[messageHeaderSize]byte)(b)
		h := &m.Header
		h.Checksum, h.Id, h.Offset = le.Uint64(head[:]), iggcon.MessageID(head[idAt:]), base+uint64(le.Uint32(head[offsetDeltaAt:]))
		h.Timestamp, h.OriginTimestamp, h.Reserved = appended, origin+uint64(le.Uint32(head[timeDeltaAt:])), 0
		h.UserHeaderLength, h.PayloadLength = le.Uint32(head[headersLengthAt:]), le.Uint32(head[payloadLengthAt:])
		payloadEnd := messageHeaderSize + uint64(m.Header.PayloadLength)
		end := payloadEnd + uint64(m.Header.UserHeaderLength)
		switch {
		case end > uint64(len(b)):
			r.fail("message of %d bytes, but only %d remain in its batch", end, len(b))
			return n
		case n > 0 && m.Header.Offset <= messages[n-1].Header.Offset:
			r.fail("offset %d follows offset %d", m.Header.Offset, messages[n-1].Header.Offset)
			return n
		}
		m.Payload, m.UserHeaders = b[messageHeaderSize:payloadEnd:payloadEnd], nil
		if end > payloadEnd {
			m.UserHeaders = b[payloadEnd:end:end]
		}
		b = b[end:]
	}
	return n
}
