package replica

import (
	"bytes"
	"context"
	"encoding/binary"
	"io"
	"net"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/dispatch"
	"github.com/iggykafka/gateway/core/guard"
	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/core/security"
	"github.com/iggykafka/gateway/core/wire"
	"github.com/iggykafka/gateway/internal/common/mirror"
	"github.com/iggykafka/gateway/internal/common/peer"
	"github.com/iggykafka/gateway/internal/common/router"
	"github.com/iggykafka/gateway/internal/util/tasks"
)

// principal is the replica's name in the audit log. It grants nothing: the internal listener does.
var principal = security.Principal{Type: "Gateway", Name: "replica"}

const (
	// selfHost and selfPort are the address at which the replica's clients find their own gateway.
	selfHost, selfPort = "gateway.invalid", 9092
	localhost          = "127.0.0.1"
	// freeMemory is what a request holds without being charged, as on a client's connection.
	freeMemory = 64 << 10
	// idleCallers is above the number of requests that a run has in flight.
	idleCallers = 32
	stopGrace   = 2 * time.Second
)

// exchange carries a request's frame, without its size, to another gateway, and returns the whole response.
const exchange peer.Method[[]byte, []byte] = "replica.Exchange"

// connector connects Kafka clients to the gateways of its own deployment, without a socket or credentials.
type connector struct {
	dispatcher *dispatch.Dispatcher
	budget     *guard.Budget
	listener   handler.Listener
	router     router.Router // without Roles if this is the only active gateway
	running    *tasks.Group

	pool wire.Pool
	// callers are reused, so that each is a connection to the audit log, which has a line for the first import into a topic.
	callers chan *dispatch.Caller
}

// client returns a client that has not connected yet.
func (c *connector) client() (*kgo.Client, error) {
	return kgo.NewClient(kgo.SeedBrokers(address(selfHost, selfPort)), kgo.Dialer(c.dial), kgo.ClientID(mirror.Software),
		kgo.MetadataMinAge(100*time.Millisecond), kgo.RetryTimeout(5*time.Second))
}

func address(host string, port int32) string { return net.JoinHostPort(host, strconv.Itoa(int(port))) }

// pipe is a client's end of a connection. Closing it cancels the request in flight.
type pipe struct {
	net.Conn
	cancel context.CancelFunc
}

func (p pipe) Close() error {
	p.cancel()
	return p.Conn.Close()
}

func (c *connector) dial(_ context.Context, _, to string) (net.Conn, error) {
	client, server := net.Pipe()
	ctx, cancel := context.WithCancel(c.running.Context())
	context.AfterFunc(ctx, func() { _ = server.Close() })
	c.running.Go(func(context.Context) {
		defer cancel() // after any error, the client sees the connection close, and retries
		for c.serveOne(ctx, server, to) == nil {
		}
	})
	return pipe{client, cancel}, nil
}

func (c *connector) serveOne(ctx context.Context, conn net.Conn, to string) error {
	var size uint32
	if err := binary.Read(conn, binary.BigEndian, &size); err != nil {
		return err
	}
	request := make([]byte, size)
	if _, err := io.ReadFull(conn, request); err != nil {
		return err
	}
	response, err := c.send(ctx, to, request)
	if err == nil {
		_, err = conn.Write(response)
	}
	return err
}

// send passes a request to the gateway that advertises an address.
func (c *connector) send(ctx context.Context, to string, request []byte) ([]byte, error) {
	if c.router.Roles == nil || to == address(selfHost, selfPort) {
		return c.handle(ctx, request)
	}
	for _, g := range c.router.Roles.Membership().Gateways {
		for _, e := range g.Endpoints {
			if address(e.Host, e.Port) == to {
				return exchange.Call(ctx, c.router.Peers, c.router.Roles.PeerAddress(g.ID), request)
			}
		}
	}
	return nil, backend.ErrUnavailable
}

// handle serves a request on this gateway, which waits for it before it stops.
func (c *connector) handle(ctx context.Context, request []byte) (response []byte, err error) {
	err = c.running.Do(func(live context.Context) error {
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		defer context.AfterFunc(live, cancel)()
		caller, lease := c.takeCaller(), c.budget.LeaseAbove(freeMemory)
		defer c.keepCaller(caller)
		defer lease.Release()
		encoded, err := c.dispatcher.Dispatch(ctx, caller, request, &lease, &c.pool)
		if encoded != nil {
			response = bytes.Join(encoded.Pieces(), nil)
			encoded.Release()
		}
		return err
	})
	return response, err
}

// stop cancels the requests in flight, and waits for them only briefly. A Produce outlives its context
// while the backend is unreachable, and would leave no time to close the store.
func (c *connector) stop() {
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		c.running.Stop()
	}()
	select {
	case <-ended:
	case <-time.After(stopGrace):
	}
}

func (c *connector) takeCaller() *dispatch.Caller {
	select {
	case caller := <-c.callers:
		return caller
	default:
		return &dispatch.Caller{Host: "/" + localhost, Peer: new(handler.Peer), Listener: c.listener, Principal: principal}
	}
}

func (c *connector) keepCaller(caller *dispatch.Caller) {
	select {
	case c.callers <- caller:
	default:
	}
}
