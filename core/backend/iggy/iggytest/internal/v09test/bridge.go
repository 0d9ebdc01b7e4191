package v09test

import (
	"io"
	"maps"
	"net"
	"slices"

	"github.com/iggykafka/gateway/core/backend/iggy/iggytest/wiretest"
)

// Statuses that the bridge gives itself.
const (
	statusInvalidCommand     = 3
	statusUnavailableFeature = 5
	statusUnauthenticated    = 40
	statusInvalidCredentials = 42
)

// Bridge serves a client that speaks server 0.8's protocol from a connection to server
// 0.9, until either fails. It expects well-formed requests. Topics are created with the
// given options in addition to the client's settings.
func Bridge(client net.Conn, server *Conn, topicOptions Options) error {
	b := bridge{server, topicOptions}
	for {
		var header [8]byte
		if _, err := io.ReadFull(client, header[:]); err != nil {
			return err
		}
		body := make([]byte, le.Uint32(header[:])-4)
		if _, err := io.ReadFull(client, body); err != nil {
			return err
		}
		code := le.Uint32(header[4:])
		reply, err := b.forward(code, body)
		if err != nil {
			return err
		}
		switch {
		case reply.Evicted == NoSession:
			reply.Status = statusUnauthenticated
		case reply.Evicted != 0:
			reply.Status = statusInvalidCredentials
		case reply.Status == 0 && len(reply.Body) > 0:
			if reply.Body, err = replyBody(code, reply.Body); err != nil {
				return err
			}
		}
		out := le.AppendUint32(le.AppendUint32(nil, reply.Status), uint32(len(reply.Body)))
		if _, err := client.Write(append(out, reply.Body...)); err != nil {
			return err
		}
	}
}

type bridge struct {
	server       *Conn
	topicOptions Options
}

// cursor consumes a well-formed body.
type cursor []byte

func (c *cursor) take(n int) []byte {
	taken := (*c)[:n:n]
	*c = (*c)[n:]
	return taken
}

// name and id return a field with its prefix, and block returns one without.
func (c *cursor) name() []byte  { return c.take(1 + int((*c)[0])) }
func (c *cursor) id() []byte    { return c.take(2 + int((*c)[1])) }
func (c *cursor) block() []byte { return c.take(int(le.Uint32(c.take(4)))) }

func (b bridge) forward(code uint32, body []byte) (Reply, error) {
	c := cursor(body)
	switch code {
	case wiretest.GetClusterMetadata:
		// The SDK would follow the answer to the server's own address.
		return Reply{Status: statusUnavailableFeature}, nil
	case wiretest.LoginUser:
		return b.server.Register(Protocol, string(c.name()[1:]), string(c.name()[1:]))
	case wiretest.LoginWithToken:
		return b.server.Register(Protocol, string(c.name()[1:]))
	case wiretest.CreateTopic:
		target, options := slices.Concat(c.id(), c.take(4)), c.settings()
		maps.Copy(options, b.topicOptions)
		body = options.Append(append(target, c.name()...))
	case wiretest.UpdateTopic:
		target, options := slices.Concat(c.id(), c.id()), c.settings()
		body = options.Append(append(target, c.name()...))
	case wiretest.SendMessages:
		routing := c.take(4 + int(le.Uint32(c)))
		c.take(16 * int(le.Uint32(routing[len(routing)-4:]))) // indexes
		messages := wiretest.Messages(c)
		if len(messages) == 0 {
			return Reply{Status: statusInvalidCommand}, nil
		}
		messages[0].Offset, messages[0].Timestamp = 0, 0
		body = AppendBatch(routing, messages)
	}
	return b.server.Call(code, body)
}

func (c *cursor) settings() Options {
	const gzip = 2
	options := Options{Compression: Text("none")}
	if c.take(1)[0] == gzip {
		options[Compression] = Text("gzip")
	}
	options[Expiry], options[MaxSize] = Uint64(le.Uint64(c.take(8))), Uint64(le.Uint64(c.take(8)))
	c.take(1) // replication factor
	return options
}

// replyBody converts a body to the layout of server 0.8.
func replyBody(code uint32, body []byte) (out []byte, err error) {
	c := cursor(body)
	switch code {
	case wiretest.LoginUser, wiretest.LoginWithToken:
		return body[:4], nil
	case wiretest.SendMessages:
		return nil, nil
	case wiretest.PollMessages:
		out = c.take(16)
		messages, err := ParseBatches(c)
		for _, m := range messages {
			out = m.Append(out)
		}
		return out, err
	case wiretest.GetStream, wiretest.CreateStream:
		return c.each(c.named(32), c.topic), nil
	case wiretest.GetStreams:
		return c.each(nil, func() []byte { return c.named(32) }), nil
	case wiretest.GetTopics:
		c.take(4)
		return c.each(nil, c.topic), nil
	case wiretest.GetTopic, wiretest.CreateTopic:
		out = c.topic()
		return append(out, c...), nil
	case wiretest.GetUser, wiretest.CreateUser:
		out = c.named(13)
		return append(out, c...), nil
	case wiretest.GetUsers:
		return c.each(nil, func() []byte { return c.named(13) }), nil
	}
	return body, nil
}

// each appends elements until the body is consumed.
func (c *cursor) each(out []byte, element func() []byte) []byte {
	for len(*c) > 0 {
		out = append(out, element()...)
	}
	return out
}

// named returns fixed fields and a name, and drops the options after them.
func (c *cursor) named(fixed int) []byte {
	out := slices.Concat(c.take(fixed), c.name())
	c.block()
	return out
}

func (c *cursor) topic() []byte {
	const replicationFactor = 1
	out := slices.Concat(c.take(33), []byte{replicationFactor}, c.named(16))
	c.block()
	return out
}
