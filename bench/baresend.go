package main

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/iggykafka/gateway/internal/test/vsrtest"
	"github.com/iggykafka/gateway/internal/test/wiretest"
)

// This file is the native producer, which shows the most that Iggy can take. Iggy's SDK spends more CPU time on encoding
// than a gateway does, so this producer encodes one batch in advance, and sends it again and again.

func (nativeClient) producer(ctx context.Context, t *target, w workload, shares []share) (worker, error) {
	value := w.values()
	perSend := int64(max(1, w.batch/(len(value(0))+recordOverhead)))
	return eachShare(shares, func(s share) (worker, error) {
		p, err := t.stream.openBare(ctx, w.topic, s.partition)
		if err != nil {
			return worker{}, err
		}
		full, rest := p.encode(value, min(perSend, s.records)), p.encode(value, s.records%perSend)
		return worker{close: p.close, run: func(ctx context.Context) error {
			defer context.AfterFunc(ctx, func() { _ = p.conn.Close() })()
			for range s.records / perSend {
				if err := p.send(full); err != nil {
					return err
				}
			}
			if rest == nil {
				return nil
			}
			return p.send(rest)
		}}, nil
	})
}

// barePartition is a session that sends to one partition.
type barePartition struct {
	conn          *vsrtest.Conn
	stream, topic string
	partition     uint32
}

func (s *iggyStream) openBare(ctx context.Context, topic string, partition int32) (*barePartition, error) {
	socket, err := new(net.Dialer).DialContext(ctx, "tcp", s.address)
	if err != nil {
		return nil, err
	}
	p := &barePartition{conn: vsrtest.NewConnAt(socket, vsrtest.Protocol010), stream: s.name, topic: topic, partition: uint32(partition)}
	if err = p.conn.Login(iggyUser, iggyPassword); err == nil {
		name := wiretest.Name(wiretest.Name(nil, p.stream), p.topic)
		err = statusError(p.conn.Route(binary.LittleEndian.AppendUint32(name, p.partition)))
	}
	if err != nil {
		return nil, errors.Join(err, socket.Close())
	}
	return p, nil
}

// encode returns the body of a send with the first count values, or nil for none.
func (p *barePartition) encode(value func(int64) []byte, count int64) []byte {
	if count == 0 {
		return nil
	}
	messages := make([]wiretest.Message, count)
	for i := range count {
		messages[i].Payload = value(i)
		binary.LittleEndian.PutUint64(messages[i].ID[:], uint64(i)+1)
	}
	return vsrtest.SendBody(p.stream, p.topic, p.partition, messages...)
}

// send writes a body without copying it, and waits for the acknowledgement.
func (p *barePartition) send(body []byte) error {
	request := p.conn.Next(wiretest.SendMessages, nil)
	header := request.Bytes()
	binary.LittleEndian.PutUint32(header[vsrtest.SizeAt:], uint32(len(header)+len(body)))
	frame := net.Buffers{header, body}
	if _, err := frame.WriteTo(p.conn.Conn); err != nil {
		return err
	}
	return statusError(vsrtest.ReadReply(p.conn, request))
}

func (p *barePartition) close() {
	_ = p.conn.SetDeadline(time.Now().Add(retryTimeout))
	_, _ = p.conn.Call(wiretest.LogoutUser, nil) // otherwise the session expires
	_ = p.conn.Close()
}

// statusError returns an error unless a request has succeeded.
func statusError(reply vsrtest.Reply, err error) error {
	if err == nil && (reply.Status != 0 || reply.Evicted != 0) {
		return fmt.Errorf("the Iggy server responded with status %d, eviction %d", reply.Status, reply.Evicted)
	}
	return err
}
