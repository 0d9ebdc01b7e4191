package v08

import (
	"context"
	"errors"
	"fmt"
	"hash/maphash"
	"slices"

	iggcon "github.com/apache/iggy/foreign/go/contracts"
	ierror "github.com/apache/iggy/foreign/go/errors"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/pool"
)

// The SDK's codecs for messages do not fit: its encoder copies every message twice, and its
// decoder drops a last message without a payload.

const (
	messageHead = iggcon.MessageHeaderSize
	indexBytes  = 16
	// polledHead begins the response to a poll: u32 partition · u64 current offset · u32 count.
	polledHead = 4 + 8 + 4
)

// lane returns the lane for a topic's sends or polls.
func (d *Driver) lane(t driver.Topic, usual pool.Lane) pool.Lane {
	if t.Stream == d.priorityStream {
		return pool.Priority
	}
	return usual
}

// Send implements driver.Messages. The server does not return the offset.
func (d *Driver) Send(ctx context.Context, t driver.Topic, partition uint32, messages []iggcon.IggyMessage) (driver.Receipt, error) {
	_, err := d.SendOn(ctx, 0, t, partition, messages)
	return driver.Receipt{}, err
}

// SendOn is that of driver.TornWrites. All sends to a partition use the same connection slot.
func (d *Driver) SendOn(ctx context.Context, connection uint64, t driver.Topic, partition uint32, messages []iggcon.IggyMessage) (uint64, error) {
	if err := checkNames(t.Stream, t.Name); err != nil {
		return 0, err
	}
	if len(messages) == 0 {
		return 0, ierror.ErrInvalidMessagesCount
	}
	buf := driver.SendBuffer()
	defer buf.Release()
	buf.Bytes = appendSend(buf.Bytes[:0], t, partition, messages)
	slot := maphash.Comparable(d.seed, struct {
		driver.Topic
		partition uint32
	}{t, partition})
	response, err := d.do(ctx, pool.Request{
		Frame: buf.Bytes, Write: true, Name: pool.NameSend, Lane: d.lane(t, pool.Send), Slot: max(slot, 1), Connection: connection,
	})
	return response.Connection, err
}

// Poll implements driver.Messages.
func (d *Driver) Poll(ctx context.Context, t driver.Topic, partition uint32, from iggcon.PollingStrategy, count uint32) (driver.Polled, error) {
	if err := checkNames(t.Stream, t.Name); err != nil {
		return driver.Polled{}, err
	}
	buf := driver.PollBuffer(count)
	var polled driver.Polled
	var damaged error
	response, err := d.do(ctx, pool.Request{
		Frame: pollFrame(t, partition, from, count), Name: pool.NamePoll, Lane: d.lane(t, pool.Poll), Buffer: buf.Bytes,
		Decode: func(body []byte) error {
			if polled, damaged = decodePolled(buf.Messages, body); errors.Is(damaged, driver.ErrPartialMessage) {
				return nil // the connection is intact
			}
			return damaged
		},
	})
	if err != nil {
		return driver.Polled{}, err
	}
	if damaged != nil {
		return driver.Polled{}, driver.Unavailable(damaged)
	}
	if buf.Bytes, buf.Messages = response.Body, polled.Messages; len(polled.Messages) == 0 {
		buf.Release()
		return driver.Polled{Current: polled.Current}, nil
	}
	polled.Buffer = buf
	return polled, nil
}

// appendSend writes the frame of a request:
//
//	u32 length of the next four · stream · topic · partitioning · u32 messages
//	for each message, u32 0 · u32 end of it · u64 0
//	the messages
func appendSend(b []byte, t driver.Topic, partition uint32, messages []iggcon.IggyMessage) []byte {
	const partitioning = 2 + 4 // u8 kind · u8 length · u32 partition
	head := 4 + len(t.Stream) + len(t.Name) + partitioning + 4
	size := headerSize + 4 + head + indexBytes*len(messages)
	at := size // of the first message
	for i := range messages {
		size += messageHead + len(messages[i].Payload) + len(messages[i].UserHeaders)
	}
	if cap(b) < size {
		b = make([]byte, 0, size+size/4)
	}
	b = le.AppendUint32(b, uint32(size-4))
	b = le.AppendUint32(b, codeSend)
	b = le.AppendUint32(b, uint32(head))
	b = request(b).topic(t)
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
	head := (*[messageHead]byte)(b)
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

// pollFrame polls as a single consumer that stores no offset.
func pollFrame(t driver.Topic, partition uint32, from iggcon.PollingStrategy, count uint32) []byte {
	r := newRequest(codePoll).u8(uint8(iggcon.ConsumerKindSingle)).u8(uint8(iggcon.NumericId)).u8(4).u32(0)
	return r.topic(t).u8(1).u32(partition).u8(uint8(from.Kind)).u64(from.Value).u32(count).u8(0).frame()
}

// decodePolled reads the reply to a poll, whose memory the messages keep.
// It reuses the memory of into. ErrBadReply.
func decodePolled(into []iggcon.IggyMessage, body []byte) (driver.Polled, error) {
	if len(body) < polledHead { // none at all, too, would say that the log is empty
		return driver.Polled{}, fmt.Errorf("%w: %d bytes about messages", driver.ErrBadReply, len(body))
	}
	p, count := driver.Polled{Current: le.Uint64(body[4:])}, le.Uint32(body[12:])
	rest := body[polledHead:]
	// Each message has at least its head, so the count costs no more than came.
	p.Messages = slices.Grow(into[:0], min(int(count), len(rest)/messageHead))
	for len(rest) > 0 {
		if len(rest) < messageHead {
			return driver.Polled{}, fmt.Errorf("%w: %d bytes after message %d", driver.ErrPartialMessage, len(rest), len(p.Messages))
		}
		head := (*[messageHead]byte)(rest)
		rest = rest[messageHead:]
		headers, payload := uint64(le.Uint32(head[48:])), uint64(le.Uint32(head[52:]))
		if payload+headers > uint64(len(rest)) {
			return driver.Polled{}, fmt.Errorf("%w: message %d of %d bytes in %d", driver.ErrPartialMessage, len(p.Messages), payload+headers, len(rest))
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
		return driver.Polled{}, fmt.Errorf("%w: %d of %d messages", driver.ErrBadReply, len(p.Messages), count)
	}
	return p, nil
}
