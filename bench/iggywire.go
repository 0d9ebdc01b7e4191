package main

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"time"

	iggcon "github.com/apache/iggy/foreign/go/contracts"
)

// The prepared client has its own implementation of Iggy's protocols, so that the gateway is
// not compared with its own driver.

var le = binary.LittleEndian

// iggyCommand is a request type. Iggy 0.9 identifies writes by an operation instead of a code.
type iggyCommand struct {
	code      uint32
	operation byte
}

var (
	iggyPing         = iggyCommand{1, iggyRead}
	iggyLogin        = iggyCommand{38, 1}
	iggyPoll         = iggyCommand{100, iggyRead}
	iggySend         = iggyCommand{101, 160}
	iggyCreateStream = iggyCommand{202, 128}
	iggyCreateTopic  = iggyCommand{302, 132}
	iggyDeleteTopic  = iggyCommand{303, 134}
)

// iggyRead is the operation of all requests that change nothing.
const iggyRead = 2

// iggyStatus is an error code of the server.
type iggyStatus uint32

const (
	// errIggyNotAccepted means that the request had no effect, and can be sent again.
	errIggyNotAccepted  iggyStatus = 58
	errIggyStreamExists iggyStatus = 1012
)

func (s iggyStatus) Error() string {
	return fmt.Sprintf("the Iggy server returned error code %d", uint32(s))
}

// iggyProtocol is what differs between server versions. A value belongs to one connection.
type iggyProtocol interface {
	// header returns what precedes a request body of that size.
	header(c iggyCommand, size int) []byte
	// receive returns the body of the next response. It is valid until the next call.
	receive(c *iggyConn, to iggyCommand) ([]byte, error)
	login(c *iggyConn, user, password string) error
	// newTopic returns the body of iggyCreateTopic.
	newTopic(name string, partitions uint32) []byte
	// messages returns n copies of a message, as they follow the destination in a send.
	messages(n int, payload []byte) []byte
}

// detect sends a ping that both protocols accept. Only Iggy 0.8 responds with just 8 bytes.
func (s *iggyServer) detect() (func() iggyProtocol, error) {
	c, err := s.open()
	if err != nil {
		return nil, err
	}
	defer c.Close()
	ping := newIggy09().header(iggyPing, 0)
	copy(ping, iggy08{}.header(iggyPing, len(ping)-iggy08Header))
	n, err := c.Write(ping)
	if err == nil {
		n, err = io.ReadAtLeast(c, ping, iggy08Header)
	}
	switch {
	case err != nil:
		return nil, fmt.Errorf("no response from an Iggy server at %s: %w", s.addr, err)
	case n == iggy08Header:
		return func() iggyProtocol { return iggy08{} }, nil
	}
	return newIggy09, nil
}

// open returns a connection that fails unless it is used within connectTimeout.
func (s *iggyServer) open() (net.Conn, error) {
	c, err := net.DialTimeout("tcp", s.addr, connectTimeout)
	if err != nil {
		return nil, err
	}
	if err := c.SetDeadline(time.Now().Add(connectTimeout)); err != nil {
		return nil, errors.Join(err, c.Close())
	}
	return c, nil
}

// iggyConn is an authenticated connection to an Iggy server.
type iggyConn struct {
	net.Conn
	protocol iggyProtocol
	buffer   receiveBuffer
}

func (s *iggyServer) connect(bufferSize int) (*iggyConn, error) {
	protocol, err := s.detect()
	if err != nil {
		return nil, err
	}
	nc, err := s.open()
	if err != nil {
		return nil, err
	}
	c := &iggyConn{Conn: nc, protocol: protocol(), buffer: newReceiveBuffer(bufferSize)}
	if err := c.protocol.login(c, s.user, s.password); err != nil {
		return nil, errors.Join(fmt.Errorf("authenticate to Iggy: %w", err), c.Close())
	}
	return c, nil
}

// call sends a request whose body consists of parts, and returns the body of its response.
func (c *iggyConn) call(command iggyCommand, parts ...[]byte) ([]byte, error) {
	if err := c.SetDeadline(time.Now().Add(retryTimeout)); err != nil {
		return nil, err
	}
	size := 0
	for _, part := range parts {
		size += len(part)
	}
	frame := append(net.Buffers{c.protocol.header(command, size)}, parts...)
	if _, err := frame.WriteTo(c.Conn); err != nil {
		return nil, err
	}
	return c.protocol.receive(c, command)
}

func appendIggyName(b []byte, name string) []byte { return append(append(b, byte(len(name))), name...) }

func appendIggyID(b []byte, name string) []byte {
	return appendIggyName(append(b, byte(iggcon.StringId)), name)
}

// appendIggyTopic appends the identifiers of the stream and of a topic.
func appendIggyTopic(b []byte, topic string) []byte {
	return appendIggyID(appendIggyID(b, iggyStream), topic)
}
