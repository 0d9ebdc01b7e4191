package sim

import (
	"bytes"
	"context"
	"encoding/gob"
	"errors"
	"io"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"testing/iotest"

	"go.uber.org/zap"

	"github.com/iggykafka/gateway/internal/scaleout/peer"
	"github.com/iggykafka/gateway/internal/scaleout/peer/peertest"
	"github.com/iggykafka/gateway/internal/util/network"
)

// An Interceptor returns these to make a call fail.
var (
	// ErrRefused tells the caller that the call was not sent.
	ErrRefused = errors.New("sim: the call is refused")
	// ErrLost leaves the caller without a response, whether or not the call was delivered.
	ErrLost = errors.New("sim: the response is lost")
	// ErrNotServed is the response of a gateway that is stopping, or whose release lacks the method.
	ErrNotServed = errors.New("sim: the call is not served")
)

// Call is a call between two gateways, as it travels. Its name and encoding are the same in all releases.
type Call struct {
	From   *Gateway
	Method string
	// Request and Response are gob, in which strings appear as they are. An Interceptor may change them.
	Request, Response []byte

	request *http.Request
	next    http.RoundTripper
	status  int // 0 until it is delivered
}

// Interceptor runs on the caller's goroutine, with its context. If it returns nil, the call is
// delivered unless it has been already.
type Interceptor func(context.Context, *Call) error

// Intercept passes the calls whose names begin with a prefix to an interceptor, until remove is
// called. Of several that match, the latest gets the call. A gateway's calls to itself do not travel.
func (d *Deployment) Intercept(prefix string, i Interceptor) (remove func()) {
	return d.calls.add(&rule{prefix, i})
}

// Goes reports whether the call is addressed to a gateway.
func (c *Call) Goes(to *Gateway) bool {
	address, _ := netip.ParseAddrPort(c.request.URL.Host)
	return address.Addr() == to.IP
}

// Deliver sends the call now, and sets Response.
func (c *Call) Deliver(ctx context.Context) error {
	r := c.request.Clone(ctx)
	r.Body, r.ContentLength, r.GetBody = io.NopCloser(bytes.NewReader(c.Request)), int64(len(c.Request)), nil
	response, err := c.next.RoundTrip(r)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	c.status = response.StatusCode
	if c.Response, err = io.ReadAll(response.Body); err != nil {
		return ErrLost
	}
	return nil
}

// Replay delivers a copy of the call as if it had been in transit, even if its caller has exited.
// It returns the handler's error.
func (c *Call) Replay(ctx context.Context) error {
	node, err := peer.New([]byte(peertest.Secret), zap.NewNop())
	if err != nil {
		return err
	}
	defer node.Close()
	late := &courier{Network: c.From.deployment.Clients, call: Call{Request: c.Request, request: c.request}}
	node.Network = late
	_, err = peer.Method[peer.Empty, peer.Empty](c.Method).Call(ctx, node, c.request.URL.Host, peer.Empty{})
	if late.call.status != http.StatusOK {
		return err
	}
	var reply struct{ Err *peer.Error }
	if err := gob.NewDecoder(bytes.NewReader(late.call.Response)).Decode(&reply); err != nil {
		return err
	}
	return reply.Err.Err()
}

// courier sends its own call in place of any other.
type courier struct {
	network.Network
	call Call
}

func (c *courier) RoundTrip(next http.RoundTripper, r *http.Request) (*http.Response, error) {
	c.call.next = next
	return c.call.respond(c.call.Deliver(r.Context()))
}

// RoundTrip implements network.Interceptor.
func (p *process) RoundTrip(next http.RoundTripper, r *http.Request) (*http.Response, error) {
	method := strings.TrimPrefix(r.URL.Path, "/")
	intercept := p.gateway.deployment.calls.find(method)
	if intercept == nil || p.dead.Err() != nil {
		return next.RoundTrip(r)
	}
	defer r.Body.Close()
	body, err := io.ReadAll(r.Body)
	if err != nil {
		return nil, err
	}
	c := &Call{From: p.gateway, Method: method, Request: body, request: r, next: next}
	if err = intercept(r.Context(), c); err == nil && c.status == 0 {
		err = c.Deliver(r.Context())
	}
	return c.respond(err)
}

func (c *Call) respond(err error) (*http.Response, error) {
	switch {
	case err == nil:
		return &http.Response{StatusCode: c.status, Body: io.NopCloser(bytes.NewReader(c.Response))}, nil
	case errors.Is(err, ErrLost):
		return &http.Response{StatusCode: http.StatusOK, Body: io.NopCloser(iotest.ErrReader(err))}, nil
	case errors.Is(err, ErrNotServed):
		return &http.Response{StatusCode: http.StatusNotFound, Body: http.NoBody}, nil
	}
	return nil, err
}

type rule struct {
	prefix    string
	intercept Interceptor
}

// interceptors is safe for concurrent use.
type interceptors struct {
	mu    sync.Mutex
	rules []*rule
}

func (all *interceptors) add(r *rule) (remove func()) {
	all.mu.Lock()
	defer all.mu.Unlock()
	all.rules = append(all.rules, r)
	return func() {
		all.mu.Lock()
		defer all.mu.Unlock()
		all.rules = slices.DeleteFunc(all.rules, func(other *rule) bool { return other == r })
	}
}

func (all *interceptors) find(method string) Interceptor {
	all.mu.Lock()
	defer all.mu.Unlock()
	for _, r := range slices.Backward(all.rules) {
		if strings.HasPrefix(method, r.prefix) {
			return r.intercept
		}
	}
	return nil
}
