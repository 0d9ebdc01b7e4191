package scaleout

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/dispatch"
	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/internal/common/peer"
	"github.com/iggykafka/gateway/internal/common/roles"
)

const (
	// controllerWait is how long a request waits for a controller. It covers a graceful failover,
	// and ends before clients give up on the connection.
	controllerWait = 5 * time.Second
	controllerPoll = 50 * time.Millisecond
	// forwardTimeout is what the controller gets beyond the request's own timeout.
	forwardTimeout = time.Minute
	syncTimeout    = 5 * time.Second
	// decodedSize estimates the memory for each byte of a response that is decoded and encoded again.
	decodedSize = 8
)

const forward peer.Method[envelope, result] = "scaleout.Forward"

// envelope is a request on its way to the controller.
type envelope struct {
	Request dispatch.Forwarded
	Account accountRef
}

// result is what the controller's dispatcher has made of a request.
type result struct {
	Response []byte
	// Failure is why the connection has to close instead, and Reason classifies it.
	Failure string
	Reason  dispatch.Reason
}

// forwarder sends the admin requests that change something to the controller. There they pass
// through middleware once, and one process reads and then writes what they change.
type forwarder struct {
	roles    roles.Roles
	peers    *peer.Node
	accounts *accounts
	wait     time.Duration // for a controller
}

func newForwarder(r roles.Roles, peers *peer.Node) *forwarder {
	return &forwarder{roles: r, peers: peers, accounts: newAccounts(peers), wait: controllerWait}
}

// Forwards implements dispatch.Forwarder.
func (*forwarder) Forwards(key int16) bool { return failures[kmsg.Key(key)] != nil }

// Forward implements dispatch.Forwarder.
func (f *forwarder) Forward(ctx context.Context, call handler.Call, req kmsg.Request, raw dispatch.Forwarded) (kmsg.Response, error) {
	deadline := time.Now().Add(f.wait)
	if timeout := timeoutOf(req); timeout > 0 && timeout < f.wait {
		deadline = time.Now().Add(timeout)
	}
	for first := true; ; first = false {
		m := f.roles.Membership()
		if m.Controller == m.Self {
			return nil, nil
		}
		if first {
			if err := call.Reserve(ctx, int64(len(raw.Body))); err != nil { // for its copy in the call
				return nil, err
			}
		}
		r, err := f.send(ctx, m.Controller, call, req, raw)
		switch {
		case err == nil:
			return f.respond(ctx, call, req, r)
		case !errors.Is(err, peer.ErrNotSent) && !errors.Is(err, backend.ErrNotController):
			return fail(ctx, call, req, kerr.RequestTimedOut, "The controller did not respond; the change may or may not have been made.")
		case time.Now().After(deadline) || !pause(ctx, call):
			return fail(ctx, call, req, kerr.NotController, "No controller is available; nothing was changed.")
		}
	}
}

func (f *forwarder) send(ctx context.Context, controller int32, call handler.Call, req kmsg.Request, raw dispatch.Forwarded) (result, error) {
	if controller == backend.NoGateway {
		return result{}, backend.ErrNotController
	}
	account, release := f.accounts.share(call.Account)
	defer release()
	ctx, cancel := context.WithTimeout(ctx, timeoutOf(req)+forwardTimeout)
	defer cancel()
	return forward.Call(ctx, f.peers, f.roles.PeerAddress(controller), envelope{raw, account})
}

// respond returns the controller's response once this gateway has the change. If the controller
// is lost meanwhile, the response still holds.
func (f *forwarder) respond(ctx context.Context, call handler.Call, req kmsg.Request, r result) (kmsg.Response, error) {
	switch r.Reason {
	case "":
	case dispatch.UnknownKey, dispatch.UnsupportedVersion:
		return fail(ctx, call, req, kerr.UnsupportedVersion, "The controller does not support this request; nothing was changed.")
	case dispatch.Refused:
		return nil, &handler.Refusal{Err: errors.New("on the controller: " + r.Failure)}
	default:
		return nil, errors.New("on the controller: " + r.Failure)
	}
	syncing, cancel := context.WithTimeout(ctx, syncTimeout)
	defer cancel()
	_ = f.roles.Sync(syncing)
	if err := call.Reserve(ctx, decodedSize*int64(len(r.Response))); err != nil {
		return nil, err
	}
	resp := req.ResponseKind()
	if err := resp.ReadFrom(r.Response); err != nil {
		return nil, fmt.Errorf("decode the controller's response: %w", err)
	}
	return resp, nil
}

// pause waits before the next attempt. It returns false if the client or the gateway is going away.
func pause(ctx context.Context, call handler.Call) bool {
	ctx, end := call.Park(ctx)
	defer end()
	select {
	case <-time.After(controllerPoll):
		return true
	case <-ctx.Done():
		return false
	}
}

// timeoutOf returns the timeout in a request, or 0.
func timeoutOf(req kmsg.Request) time.Duration {
	if r, ok := req.(kmsg.TimeoutRequest); ok {
		return time.Duration(max(r.Timeout(), 0)) * time.Millisecond
	}
	return 0
}
