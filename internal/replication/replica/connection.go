package replica

import (
	"context"
	"net"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/dispatch"
	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/core/security"
	"github.com/iggykafka/gateway/internal/replication/mirror"
	"github.com/iggykafka/gateway/internal/requests/inprocess"
	"github.com/iggykafka/gateway/internal/scaleout"
	"github.com/iggykafka/gateway/internal/scaleout/peer"
)

// principal is the replica's name in the audit log. It grants nothing: the replica's requests are allowed because they
// come from an internal listener.
var principal = security.Principal{Type: "Gateway", Name: "replica"}

const (
	// selfHost and selfPort are the address at which the replica's clients find their own gateway.
	selfHost, selfPort = "gateway.invalid", 9092
	localhost          = "127.0.0.1"
	// idleCallers is the capacity of connector.callers. It is above the number of requests that a run has in flight.
	idleCallers = 32
)

// exchange carries a request's frame, without its size, to another gateway, and returns the whole response.
const exchange peer.Method[[]byte, []byte] = "replica.Exchange"

// connector connects Kafka clients to the gateways of its own deployment, without a socket or credentials.
type connector struct {
	local    *inprocess.Client
	listener handler.Listener
	router   scaleout.Router // without Roles if this is the only active gateway
	// callers are the idle callers. The audit log takes each for a connection, and has a line for a connection's first
	// import into a topic. So they are reused, or every import would be logged.
	callers chan *dispatch.Caller
}

// client returns a client that has not connected yet.
func (c *connector) client() (*kgo.Client, error) {
	return kgo.NewClient(kgo.SeedBrokers(address(selfHost, selfPort)), kgo.Dialer(c.dial), kgo.ClientID(mirror.Software),
		kgo.MetadataMinAge(100*time.Millisecond), kgo.RetryTimeout(5*time.Second))
}

func address(host string, port int32) string { return net.JoinHostPort(host, strconv.Itoa(int(port))) }

func (c *connector) dial(_ context.Context, _, to string) (net.Conn, error) {
	return c.local.Dial(func(ctx context.Context, request []byte) ([]byte, error) { return c.send(ctx, to, request) }), nil
}

// send hands a request to the gateway that advertises an address.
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

// handle serves a request on this gateway.
func (c *connector) handle(ctx context.Context, request []byte) ([]byte, error) {
	caller := c.takeCaller()
	defer c.keepCaller(caller)
	return c.local.Exchange(ctx, caller, request)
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
