package client

import (
	"encoding/binary"
	"fmt"
	"slices"

	iggcon "github.com/apache/iggy/foreign/go/contracts"
	ierror "github.com/apache/iggy/foreign/go/errors"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
)

// Sending and polling go past the SDK, on the relay's socket to the server: the
// SDK copies every message twice into fresh memory, the relay carries it once
// more, and its decoder leaves out a last message without payload. What is sent
// is byte for byte what the SDK sends; replies are read with every length
// checked.

// ids makes the identifiers of a topic and its stream, for the SDK.
func (t Topic) ids() (stream, topic iggcon.Identifier, err error) {
	if stream, err = iggcon.NewIdentifier(t.Stream); err == nil {
		topic, err = iggcon.NewIdentifier(t.Name)
	}
	return stream, topic, err
}

// valid is what ids checks, without making them: it is asked for every request.
func (t Topic) valid() error {
	for _, name := range []string{t.Stream, t.Name} {
		if len(name) == 0 || len(name) > maxName {
			return ierror.ErrInvalidIdentifier
		}
	}
	return nil
}

const (
	identifierHead = 2 // u8 kind · u8 length
	messageHead    = iggcon.MessageHeaderSize
	indexBytes     = 16
	// polledHead begins the reply to a poll: u32 partition · u64 offset of the
	// last message · u32 messages.
	polledHead = 4 + 8 + 4
)

// appendTo appends both identifiers, of names.
func (t Topic) appendTo(b []byte) []byte {
	for _, name := range []string{t.Stream, t.Name} {
		b = append(b, byte(iggcon.StringId), byte(len(name)))
		b = append(b, name...)
	}
	return b
}

func (t Topic) size() int { return 2*identifierHead + len(t.Stream) + len(t.Name) }

// send makes one request of all messages.
func (s *session) send(t Topic, partition uint32, messages []iggcon.IggyMessage) error {
	if len(messages) == 0 {
		return ierror.ErrInvalidMessagesCount
	}
	buf := driver.SendBuffer()
	defer buf.Release()
	buf.Bytes = appendSend(buf.Bytes[:0], t, partition, messages)
	reply, err := s.relay.exchange(buf.Bytes, s.relay.maxReply)
	return failure(reply, err)
}

func failure(reply captured, err error) error {
	if err == nil && reply.status != 0 {
		return ierror.FromCode(ierror.Code(reply.status))
	}
	return err
}

// appendSend writes the frame of a request:
//
//	u32 length of the next four · stream · topic · partitioning · u32 messages
//	for each message, u32 0 · u32 end of it · u64 0
//	the messages
func appendSend(b []byte, t Topic, partition uint32, messages []iggcon.IggyMessage) []byte {
	const partitioning = 2 + 4 // u8 kind · u8 length · u32 partition
	head := t.size() + partitioning + 4
	size := headerBytes + 4 + head + indexBytes*len(messages)
	at := size // of the first message
	for i := range messages {
		size += messageHead + len(messages[i].Payload) + len(messages[i].UserHeaders)
	}
	if cap(b) < size {
		b = make([]byte, 0, size+size/4)
	}
	le := binary.LittleEndian
	b = le.AppendUint32(b, uint32(size-requestAhead))
	b = le.AppendUint32(b, codeSend)
	b = le.AppendUint32(b, uint32(head))
	b = t.appendTo(b)
	b = append(b, byte(iggcon.PartitionIdKind), 4)
	b = le.AppendUint32(b, partition)
	b = le.AppendUint32(b, uint32(len(messages)))
	index, body := b[len(b):at], b[at:size]
	end := 0
	for i := range messages {
		end += putMessage(body[end:], &messages[i])
		entry := (*[indexBytes]byte)(index[indexBytes*i:])
		*entry = [indexBytes]byte{}
		le.PutUint32(entry[4:], uint32(end))
	}
	return b[:size]
}

// putMessage writes a message at the start of b, and returns its size.
func putMessage(b []byte, m *iggcon.IggyMessage) int {
	le, head := binary.LittleEndian, (*[messageHead]byte)(b)
	le.PutUint64(head[0:], m.Header.Checksum)
	*(*iggcon.MessageID)(head[8:]) = m.Header.Id
	le.PutUint64(head[24:], m.Header.Offset)
	le.PutUint64(head[32:], m.Header.Timestamp)
	le.PutUint64(head[40:], m.Header.OriginTimestamp)
	le.PutUint32(head[48:], uint32(len(m.UserHeaders)))
	le.PutUint32(head[52:], uint32(len(m.Payload)))
	le.PutUint64(head[56:], m.Header.Reserved)
	n := messageHead + copy(b[messageHead:], m.Payload)
	return n + copy(b[n:], m.UserHeaders)
}

// pollMessages makes one request for messages.
func (s *session) pollMessages(t Topic, partition uint32, from iggcon.PollingStrategy, count uint32) (Polled, error) {
	buf := driver.PollBuffer(count)
	reply, err := s.relay.exchangeInto(buf.Bytes, pollFrame(t, partition, from, count), s.relay.maxReply)
	if err := failure(reply, err); err != nil {
		return Polled{}, err
	}
	polled, err := decodePolled(buf.Messages, reply.body)
	if err == nil {
		buf.Bytes, buf.Messages, polled.memory = reply.body, polled.Messages, buf
	}
	return polled, err
}

// pollFrame is a request for messages:
//
//	u8 consumer kind · consumer · stream · topic · u8 1 · u32 partition
//	u8 strategy · u64 its value · u32 count · u8 auto commit
func pollFrame(t Topic, partition uint32, from iggcon.PollingStrategy, count uint32) []byte {
	const consumer = 1 + identifierHead + 4
	le := binary.LittleEndian
	b := frame(codePoll, consumer+t.size()+1+4+1+8+4+1)
	b = append(b, byte(iggcon.ConsumerKindSingle), byte(iggcon.NumericId), 4, 0, 0, 0, 0)
	b = t.appendTo(b)
	b = append(b, 1)
	b = le.AppendUint32(b, partition)
	b = append(b, byte(from.Kind))
	b = le.AppendUint64(b, from.Value)
	b = le.AppendUint32(b, count)
	return append(b, 0)
}

// errPartialMessage is a complete response that ends within a message. The server sends
// one when the polled range of its segment holds the beginning of a failed write.
var errPartialMessage = driver.ErrPartialMessage

// decodePolled reads the reply to a poll, whose memory the messages keep.
// It reuses the memory of into. ErrBadReply.
func decodePolled(into []iggcon.IggyMessage, body []byte) (Polled, error) {
	if len(body) < polledHead { // none at all, too, would say that the log is empty
		return Polled{}, fmt.Errorf("%w: %d bytes about messages", ErrBadReply, len(body))
	}
	le := binary.LittleEndian
	p, count := Polled{Current: le.Uint64(body[4:])}, le.Uint32(body[12:])
	rest := body[polledHead:]
	// Each message has at least its head, so the count costs no more than came.
	p.Messages = slices.Grow(into[:0], min(int(count), len(rest)/messageHead))
	for len(rest) > 0 {
		if len(rest) < messageHead {
			return Polled{}, fmt.Errorf("%w: %d bytes after message %d", errPartialMessage, len(rest), len(p.Messages))
		}
		head := (*[messageHead]byte)(rest)
		rest = rest[messageHead:]
		headers, payload := uint64(le.Uint32(head[48:])), uint64(le.Uint32(head[52:]))
		if payload+headers > uint64(len(rest)) {
			return Polled{}, fmt.Errorf("%w: message %d of %d bytes in %d", errPartialMessage, len(p.Messages), payload+headers, len(rest))
		}
		// Filling the element in place is much faster than copying a message into it.
		p.Messages = append(p.Messages, iggcon.IggyMessage{})
		m := &p.Messages[len(p.Messages)-1]
		h := &m.Header
		h.Checksum, h.Id, h.Offset = le.Uint64(head[0:]), iggcon.MessageID(head[8:]), le.Uint64(head[24:])
		h.Timestamp, h.OriginTimestamp, h.Reserved = le.Uint64(head[32:]), le.Uint64(head[40:]), le.Uint64(head[56:])
		h.UserHeaderLength, h.PayloadLength = uint32(headers), uint32(payload)
		m.Payload = rest[:payload:payload]
		if headers > 0 {
			m.UserHeaders = rest[payload : payload+headers : payload+headers]
		}
		rest = rest[payload+headers:]
	}
	// More than it says come where a poll by time crosses an offset that the server
	// cannot read.
	if uint64(len(p.Messages)) < uint64(count) {
		return Polled{}, fmt.Errorf("%w: %d of %d messages", ErrBadReply, len(p.Messages), count)
	}
	return p, nil
}
