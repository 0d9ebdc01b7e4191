package main

import (
	"context"
	"encoding/binary"
	"fmt"
	"net"
	"slices"

	iggcon "github.com/apache/iggy/foreign/go/contracts"
)

// Command codes of Iggy's TCP protocol, version 0.8.
const iggyLogin, iggyPoll, iggySend = 38, 100, 101

// iggyPreparedClient is preparedClient in Iggy's own protocol. It shows the limit of the Iggy server.
type iggyPreparedClient struct{}

// iggyConn is an authenticated connection to an Iggy server.
type iggyConn struct {
	net.Conn
	buffer receiveBuffer
}

func (s *iggyServer) dialPrepared(bufferSize int) (*iggyConn, error) {
	nc, err := net.DialTimeout("tcp", s.addr, connectTimeout)
	if err != nil {
		return nil, err
	}
	c := &iggyConn{Conn: nc, buffer: newReceiveBuffer(bufferSize)}
	login := append([]byte{byte(len(s.user))}, s.user...)
	login = append(append(login, byte(len(s.password))), s.password...)
	if err = c.send(iggyLogin, login, make([]byte, 8)); err == nil { // no version and no context
		_, err = c.receive()
	}
	if err != nil {
		nc.Close()
		return nil, fmt.Errorf("authenticate to Iggy: %w", err)
	}
	return c, nil
}

// send writes a command whose payload is head followed by body.
func (c *iggyConn) send(code uint32, head, body []byte) error {
	prefix := binary.LittleEndian.AppendUint32(nil, uint32(4+len(head)+len(body)))
	frame := net.Buffers{append(binary.LittleEndian.AppendUint32(prefix, code), head...), body}
	_, err := frame.WriteTo(c.Conn)
	return err
}

// receive returns the payload of the next response. It is valid until the next call.
func (c *iggyConn) receive() ([]byte, error) {
	header, err := c.buffer.read(c, 8)
	if err != nil {
		return nil, err
	}
	if status := binary.LittleEndian.Uint32(header); status != 0 {
		return nil, fmt.Errorf("the Iggy server returned error code %d", status)
	}
	return c.buffer.read(c, binary.LittleEndian.Uint32(header[4:]))
}

// appendIggyTopic appends the identifiers of the stream and of a topic.
func appendIggyTopic(b []byte, topic string) []byte {
	for _, name := range []string{iggyStream, topic} {
		b = append(append(b, byte(iggcon.StringId), byte(len(name))), name...)
	}
	return b
}

// iggyMessages encodes the index and the messages of a send.
func iggyMessages(n int, payload []byte) []byte {
	const indexEntry = 16
	header := iggcon.NewMessageHeader(iggcon.MessageID{}, uint32(len(payload)), 0)
	message := append(header.ToBytes(), payload...)
	index := make([]byte, n*indexEntry)
	for i := range n {
		binary.LittleEndian.PutUint32(index[i*indexEntry+4:], uint32((i+1)*len(message))) // where the message ends
	}
	return append(index, slices.Repeat(message, n)...)
}

func (iggyPreparedClient) producer(_ context.Context, t *target, w workload, shares []share) (worker, error) {
	c, err := t.iggy.dialPrepared(1 << 10)
	if err != nil {
		return worker{}, err
	}
	spans, payload := w.spans(shares), randomBytes(w.size)
	encoded := map[int][]byte{} // by the number of messages
	for _, s := range spans {
		if encoded[s.records] == nil {
			encoded[s.records] = iggyMessages(s.records, payload)
		}
	}
	le := binary.LittleEndian
	send := func(i int) error {
		head := appendIggyTopic(make([]byte, 4), w.topic)
		head = le.AppendUint32(append(head, byte(iggcon.PartitionIdKind), 4), uint32(spans[i].partition))
		head = le.AppendUint32(head, uint32(spans[i].records))
		le.PutUint32(head, uint32(len(head)-4))
		return c.send(iggySend, head, encoded[spans[i].records])
	}
	receive := func(int) error {
		_, err := c.receive()
		return err
	}
	return worker{close: func() { c.Close() }, run: func(ctx context.Context) error { return pipeline(ctx, c, len(spans), send, receive) }}, nil
}

// consumer pipelines its polls, because a poll asks for a number of messages and so the next offset is known.
func (iggyPreparedClient) consumer(_ context.Context, t *target, w workload, shares []share) (worker, error) {
	c, err := t.iggy.dialPrepared(2 * w.batch)
	if err != nil {
		return worker{}, err
	}
	spans, le := w.spans(shares), binary.LittleEndian
	send := func(i int) error {
		b := le.AppendUint32([]byte{byte(iggcon.ConsumerKindSingle), byte(iggcon.NumericId), 4}, 0)
		b = le.AppendUint32(append(appendIggyTopic(b, w.topic), 1), uint32(spans[i].partition))
		b = le.AppendUint64(append(b, byte(iggcon.POLLING_OFFSET)), uint64(spans[i].offset))
		return c.send(iggyPoll, le.AppendUint32(b, uint32(spans[i].records)), []byte{0}) // no auto-commit
	}
	receive := func(i int) error {
		const header = 16 // the partition, its current offset and the number of messages
		polled, err := c.receive()
		if s := spans[i]; err == nil && len(polled) != header+s.records*(iggcon.MessageHeaderSize+w.size) {
			err = fmt.Errorf("a poll of %d messages at offset %d of partition %d returned %d bytes", s.records, s.offset, s.partition, len(polled))
		}
		return err
	}
	return worker{close: func() { c.Close() }, run: func(ctx context.Context) error { return pipeline(ctx, c, len(spans), send, receive) }}, nil
}
