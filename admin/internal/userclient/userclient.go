// Package userclient sends Kafka requests for a user of the console, through package inprocess. ACLs and
// quotas apply to them as to those of any client.
package userclient

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/admin/internal/viewer"
	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/dispatch"
	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/core/security"
	"github.com/iggykafka/gateway/internal/requests/inprocess"
	"github.com/iggykafka/gateway/internal/scaleout"
	"github.com/iggykafka/gateway/internal/scaleout/peer"
)

// Timeout is how long a request may take.
const Timeout = 30 * time.Second

// Client is a kmsg.Requestor for the [viewer.Viewer] of a context, which must have one.
type Client struct {
	local   *inprocess.Client
	specs   []handler.Spec
	log     *zap.Logger
	leaders *scaleout.Router // nil if this gateway is the only active one

	mu sync.Mutex
	// mutedUntil has the time until which each throttled user's requests are refused. It takes the place of the
	// server's muting of a throttled connection.
	mutedUntil map[security.Principal]time.Time
}

// New returns a client of a gateway that serves the APIs of specs.
func New(local *inprocess.Client, specs []handler.Spec, log *zap.Logger) *Client {
	return &Client{local: local, specs: specs, log: log, mutedUntil: map[security.Principal]time.Time{}}
}

// request and response can travel between gateways.
type (
	request struct {
		Who     security.Requester
		Payload []byte
	}
	response struct {
		Frame    []byte // nil if a client's connection would have closed
		Throttle time.Duration
	}
)

// remoteRequest has another gateway dispatch a request.
const remoteRequest peer.Method[request, response] = "console.Request"

// Join connects the client to the other active gateways. It then sends the requests of a [ToLeaderOf] context to the
// partition's leader, and serves such requests from other gateways. No other request needs routing: the dispatcher
// itself forwards topic changes, and only the controller's console shows groups.
func (c *Client) Join(r scaleout.Roles, peers *peer.Node) {
	remoteRequest.Handle(peers, func(ctx context.Context, req request) (response, error) { return c.serve(ctx, req), nil })
	c.leaders = &scaleout.Router{Roles: r, Peers: peers, Timeout: Timeout, Wait: scaleout.MoveTime}
}

type partitionKey struct{}

// ToLeaderOf returns a context whose requests go to the leader of a partition.
func ToLeaderOf(ctx context.Context, p backend.Partition) context.Context {
	return context.WithValue(ctx, partitionKey{}, p)
}

// Request sends req at its version, or at the nearest that the gateway serves. An error that matches
// backend.ErrOutcomeUnknown, or that of ctx, leaves open whether the request took effect.
func (c *Client) Request(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	who := viewer.From(ctx).Who
	at := slices.IndexFunc(c.specs, func(s handler.Spec) bool { return s.Key == req.Key() })
	if at < 0 {
		return nil, fmt.Errorf("this gateway does not serve %s", kmsg.NameForKey(req.Key()))
	}
	if wait := c.mute(who.Principal, 0); wait > 0 {
		return nil, fmt.Errorf("%w Try again in %v", kerr.ThrottlingQuotaExceeded, wait.Truncate(time.Second)+time.Second)
	}
	req.SetVersion(max(c.specs[at].Min, min(req.GetVersion(), c.specs[at].Max)))
	sent := request{who, inprocess.Encode(req, who.ClientID)}
	var got response
	if p, ok := ctx.Value(partitionKey{}).(backend.Partition); ok && c.leaders != nil {
		var err error
		if got, err = scaleout.ToLeader(ctx, *c.leaders, p, remoteRequest, sent); err != nil {
			return nil, fmt.Errorf("the partition's leader is unavailable: %w", err)
		}
	} else {
		got = c.serve(ctx, sent)
	}
	c.mute(who.Principal, got.Throttle)
	resp, ok := inprocess.Decode(req, got.Frame)
	if !ok {
		return nil, fmt.Errorf("%w: the handler or one of its plugins failed; see the gateway's log", backend.ErrOutcomeUnknown)
	}
	return resp, nil
}

func (c *Client) serve(ctx context.Context, req request) response {
	from := &dispatch.Caller{
		Host: "/" + req.Who.Host, Principal: req.Who.Principal, Listener: handler.Listener{Name: req.Who.Listener, Protocol: "PLAINTEXT"},
	}
	frame, err := c.local.Exchange(ctx, from, req.Payload)
	if failure, ok := errors.AsType[*dispatch.Error](err); ok {
		c.log.Warn("an action of the console failed", zap.Stringer("principal", req.Who.Principal), zap.Error(err), zap.ByteString("stack", failure.Stack))
	}
	if frame == nil {
		return response{}
	}
	return response{frame, from.Throttled()}
}

// mute refuses a user's requests for at least d from now, and returns the time that remains. With 0, it only asks.
func (c *Client) mute(user security.Principal, d time.Duration) time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := time.Now()
	maps.DeleteFunc(c.mutedUntil, func(_ security.Principal, until time.Time) bool { return !until.After(now) })
	d = max(d, c.mutedUntil[user].Sub(now))
	c.mutedUntil[user] = now.Add(d)
	return d
}
