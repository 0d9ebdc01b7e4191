package v08

import (
	"fmt"
	"slices"

	iggcon "github.com/apache/iggy/foreign/go/contracts"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
)

// Layout implements driver.Layout. Sends and polls have the same one:
//
//	u64 checksum · 16-byte ID · u64 offset · u64 append time · u64 origin time
//	u32 length of user headers · u32 length of payload · u64 reserved · payload · user headers
type Layout struct{}

const (
	messageHead = 64
	// polledHead begins the response to a poll: u32 partition · u64 current offset · u32 count.
	polledHead = 4 + 8 + 4
)

// Append implements driver.Layout.
func (Layout) Append(b []byte, m *iggcon.IggyMessage) []byte {
	at := len(b)
	b = slices.Grow(b, messageHead)[:at+messageHead]
	head := (*[messageHead]byte)(b[at:])
	le.PutUint64(head[0:], m.Header.Checksum)
	*(*iggcon.MessageID)(head[8:]) = m.Header.Id
	le.PutUint64(head[24:], m.Header.Offset)
	le.PutUint64(head[32:], m.Header.Timestamp)
	le.PutUint64(head[40:], m.Header.OriginTimestamp)
	le.PutUint32(head[48:], uint32(len(m.UserHeaders)))
	le.PutUint32(head[52:], uint32(len(m.Payload)))
	le.PutUint64(head[56:], m.Header.Reserved)
	return append(append(b, m.Payload...), m.UserHeaders...)
}

// SetOrigin implements driver.Layout.
func (Layout) SetOrigin(b []byte, micros uint64) { le.PutUint64(b[40:], micros) }

// Sent implements driver.Layout.
func (Layout) Sent(b []byte) (m iggcon.IggyMessage) {
	decodeMessage(&m, b)
	return m
}

// decodeMessage fills an empty message from the start of b, and returns its size. If that is
// above len(b), the message is incomplete.
func decodeMessage(m *iggcon.IggyMessage, b []byte) (size uint64) {
	if len(b) < messageHead {
		return messageHead
	}
	h, head := &m.Header, (*[messageHead]byte)(b)
	h.Checksum, h.Id, h.Offset = le.Uint64(head[0:]), iggcon.MessageID(head[8:]), le.Uint64(head[24:])
	h.Timestamp, h.OriginTimestamp, h.Reserved = le.Uint64(head[32:]), le.Uint64(head[40:]), le.Uint64(head[56:])
	h.UserHeaderLength, h.PayloadLength = le.Uint32(head[48:]), le.Uint32(head[52:])
	payloadEnd := messageHead + uint64(h.PayloadLength)
	if size = payloadEnd + uint64(h.UserHeaderLength); size > uint64(len(b)) {
		return size
	}
	m.Payload = b[messageHead:payloadEnd:payloadEnd]
	if size > payloadEnd {
		m.UserHeaders = b[payloadEnd:size:size]
	}
	return size
}

// parsePolled reads the response to a poll, and reuses the memory of into for its messages. The
// error wraps driver.ErrBadReply.
func parsePolled(into []iggcon.IggyMessage, body []byte) (driver.Polled, error) {
	if len(body) < polledHead { // an empty body is malformed too, and does not mean an empty log
		return driver.Polled{}, fmt.Errorf("%w: %d bytes about messages", driver.ErrBadReply, len(body))
	}
	stated, rest := int64(le.Uint32(body[12:])), body[polledHead:]
	messages := slices.Grow(into[:0], int(min(stated, int64(len(rest)/messageHead))))
	for n := 0; len(rest) > 0; n++ {
		// Filling the element in place is much faster than copying a message into it.
		messages = append(messages, iggcon.IggyMessage{})
		size := decodeMessage(&messages[n], rest)
		if size > uint64(len(rest)) {
			return driver.Polled{}, fmt.Errorf("%w: message %d of %d bytes in %d", driver.ErrPartialMessage, n, size, len(rest))
		}
		rest = rest[size:]
	}
	// There are more than stated if a poll by time crosses an offset that the server cannot read.
	if int64(len(messages)) < stated {
		return driver.Polled{}, fmt.Errorf("%w: %d of %d messages", driver.ErrBadReply, len(messages), stated)
	}
	return driver.Polled{Current: le.Uint64(body[4:]), Messages: messages}, nil
}
