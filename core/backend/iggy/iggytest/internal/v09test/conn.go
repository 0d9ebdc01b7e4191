package v09test

import (
	"crypto/rand"
	"fmt"
	"net"

	"github.com/iggykafka/gateway/core/backend/iggy/iggytest/wiretest"
)

// Conn is a client connection. It is not safe for concurrent use.
type Conn struct {
	net.Conn
	// Last is the last request. Its number is incremented for the next one.
	Last Request
}

// NewConn wraps a socket.
func NewConn(socket net.Conn) *Conn {
	c := &Conn{Conn: socket}
	_, _ = rand.Read(c.Last.Client[:])
	return c
}

// Call sends a request and reads the reply.
func (c *Conn) Call(code uint32, body []byte) (Reply, error) {
	c.Last.Number++
	c.Last.Code, c.Last.Body = code, body
	return c.Exchange(c.Last)
}

// Exchange sends a request as it is, and reads the reply.
func (c *Conn) Exchange(r Request) (Reply, error) {
	if _, err := c.Write(r.Bytes()); err != nil {
		return Reply{}, err
	}
	return ReadReply(c, r)
}

// Register opens a session with a username and a password, or with a token.
func (c *Conn) Register(protocol uint32, credentials ...string) (Reply, error) {
	body := le.AppendUint32(nil, protocol)
	for _, s := range append([]string{"iggytest", "1"}, credentials...) {
		body = wiretest.String8(body, s)
	}
	_, _ = rand.Read(c.Last.Client[:])
	reply, err := c.Exchange(Request{Client: c.Last.Client, Code: Register, Body: le.AppendUint32(body, 0)})
	if len(reply.Body) >= 12 {
		c.Last.Session = le.Uint64(reply.Body[4:])
	}
	return reply, err
}

// Login is Register with an error for a refusal.
func (c *Conn) Login(username, password string) error {
	reply, err := c.Register(Protocol, username, password)
	if err == nil && (reply.Status != 0 || reply.Evicted != 0) {
		err = fmt.Errorf("status %d, eviction %d", reply.Status, reply.Evicted)
	}
	return err
}
