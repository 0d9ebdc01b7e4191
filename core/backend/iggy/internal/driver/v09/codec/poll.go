package codec

import (
	iggcon "github.com/apache/iggy/foreign/go/contracts"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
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

// DecodePolled checks the response to a poll. The run aliases body.
func (d Dialect) DecodePolled(body []byte) (driver.PolledRun, error) {
	r := reader{rest: body}
	r.u32() // partition
	p := driver.PolledRun{Current: r.u64(), Layout: Layout{}}
	stated := r.u32()
	if d == V010 {
		r.context()
	}
	p.Bytes = r.rest
	for last := uint64(0); r.more(); {
		last = r.checkBatch(&p, last)
	}
	if int64(p.Count) != int64(stated) {
		r.fail("%d of %d messages", p.Count, stated)
	}
	if r.err != nil {
		return driver.PolledRun{}, r.err
	}
	return p, nil
}

// batch returns the header and the messages of a batch, or nil twice. The server may have cut
// messages off either end, so only a message's own delta gives its offset.
func (r *reader) batch() (header, messages []byte) {
	if header = r.take(batchHeaderSize); header == nil {
		return nil, nil
	}
	// A length below the header's wraps around, and fails like one that is too long.
	return header, r.take(le.Uint64(header[batchLengthAt:]) - batchHeaderSize)
}

// checkBatch counts the messages of a batch in p. It takes and returns the last offset so far.
func (r *reader) checkBatch(p *driver.PolledRun, last uint64) uint64 {
	for header, b := r.batch(); len(b) > 0; p.Count++ {
		if len(b) < messageHeaderSize {
			r.fail("%d unexpected bytes after message %d", len(b), p.Count)
			break
		}
		offset := le.Uint64(header[baseOffsetAt:]) + uint64(le.Uint32(b[offsetDeltaAt:]))
		size := messageHeaderSize + uint64(le.Uint32(b[payloadLengthAt:])) + uint64(le.Uint32(b[headersLengthAt:]))
		switch {
		case size > uint64(len(b)):
			r.fail("message of %d bytes, but only %d remain in its batch", size, len(b))
			return last
		case p.Count == 0:
			p.First = offset
		case offset <= last:
			r.fail("offset %d follows offset %d", offset, last)
			return last
		}
		b, last = b[size:], offset
	}
	return last
}

// Decode implements driver.Layout.
func (Layout) Decode(into []iggcon.IggyMessage, polled []byte) []iggcon.IggyMessage {
	for r := (reader{rest: polled}); r.more(); {
		header, b := r.batch()
		base, appended, origin := le.Uint64(header[baseOffsetAt:]), le.Uint64(header[appendTimeAt:]), le.Uint64(header[originTimeAt:])
		for len(b) > 0 {
			// Filling the element in place is much faster than copying a message into it.
			into = append(into, iggcon.IggyMessage{})
			m, head := &into[len(into)-1], (*[messageHeaderSize]byte)(b)
			h := &m.Header
			h.Checksum, h.Id, h.Offset = le.Uint64(head[:]), iggcon.MessageID(head[idAt:]), base+uint64(le.Uint32(head[offsetDeltaAt:]))
			h.Timestamp, h.OriginTimestamp = appended, origin+uint64(le.Uint32(head[timeDeltaAt:]))
			h.UserHeaderLength, h.PayloadLength = le.Uint32(head[headersLengthAt:]), le.Uint32(head[payloadLengthAt:])
			payloadEnd := messageHeaderSize + uint64(h.PayloadLength)
			end := payloadEnd + uint64(h.UserHeaderLength)
			if m.Payload = b[messageHeaderSize:payloadEnd:payloadEnd]; end > payloadEnd {
				m.UserHeaders = b[payloadEnd:end:end]
			}
			b = b[end:]
		}
	}
	return into
}
