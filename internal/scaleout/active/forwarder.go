package active

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/dispatch"
	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/internal/scaleout"
	"github.com/iggykafka/gateway/internal/scaleout/peer"
)

const (
	// controllerWait is how long a request waits for a controller. It covers a graceful failover,
	// and ends before clients give up on the connection.
	controllerWait = 5 * time.Second
	// forwardTimeout is what the controller gets beyond the request's own timeout.
	forwardTimeout = time.Minute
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

// forwarder sends the admin requests that change something to the controller. They pass through middleware only there.
// Because one process applies them all, a change that reads a value and then writes it does not race with another
// gateway.
type forwarder struct {
	router   scaleout.Router
	accounts *accounts
	// specs has the APIs whose role is handler.Controller.
	specs map[int16]handler.Spec
}

func newForwarder(r scaleout.Roles, peers *peer.Node, table *dispatch.Table) *forwarder {
	f := &forwarder{scaleout.Router{Roles: r, Peers: peers, Timeout: forwardTimeout, Wait: controllerWait}, newAccounts(peers), map[int16]handler.Spec{}}
	for _, spec := range table.Specs() {
		if spec.Role == handler.Controller {
			f.specs[spec.Key] = spec
		}
	}
	return f
}

// Forwards implements dispatch.Forwarder.
func (f *forwarder) Forwards(key int16) bool { return f.specs[key].Role == handler.Controller }

func (f *forwarder) fail(ctx context.Context, call handler.Call, req kmsg.Request, code *kerr.Error, message string) (kmsg.Response, error) {
	return f.specs[req.Key()].Fail(ctx, call, req, handler.Failure{Code: code.Code, Message: &message})
}

// Forward implements dispatch.Forwarder. It returns nil, nil if this gateway is the controller, and so must handle the
// request itself.
func (f *forwarder) Forward(ctx context.Context, call handler.Call, req kmsg.Request, raw dispatch.Forwarded) (kmsg.Response, error) {
	if f.router.Roles.Coordinating() {
		return nil, nil
	}
	if err := call.Reserve(ctx, int64(len(raw.Body))); err != nil { // for its copy in the call
		return nil, err
	}
	switch r, err := f.send(ctx, call, raw, timeoutOf(req)); {
	case errors.Is(err, errPromoted):
		return nil, nil
	case scaleout.Refused(err):
		return f.fail(ctx, call, req, kerr.NotController, "No controller is available; nothing was changed.")
	case err != nil:
		return f.fail(ctx, call, req, kerr.RequestTimedOut, "The controller did not respond; the change may or may not have been made.")
	default:
		return f.respond(ctx, call, req, r)
	}
}

// errPromoted means that this gateway has become the controller, or has confirmed its lease, while a request waited.
var errPromoted = errors.New("this gateway is the controller")

// send calls the controller. timeout is that of the request, or 0.
func (f *forwarder) send(ctx context.Context, call handler.Call, raw dispatch.Forwarded, timeout time.Duration) (r result, err error) {
	route := f.router
	route.Timeout += timeout
	if timeout > 0 {
		route.Wait = min(route.Wait, timeout)
	}
	account, release := f.accounts.share(call.Account)
	defer release()
	attempt := func() (err error) {
		if route.Roles.AwaitCoordinating(ctx) {
			return errPromoted
		}
		r, err = scaleout.Send(ctx, route, route.Roles.Membership().Controller, forward, envelope{raw, account})
		return err
	}
	if err = attempt(); scaleout.Refused(err) {
		waiting, end := call.Park(ctx) // a shutdown ends the wait between attempts, but cancels no attempt
		defer end()
		err = route.Retry(waiting, attempt)
	}
	return r, err
}

// respond returns the controller's response once this gateway has the change.
func (f *forwarder) respond(ctx context.Context, call handler.Call, req kmsg.Request, r result) (kmsg.Response, error) {
	switch r.Reason {
	case "":
	case dispatch.UnknownKey, dispatch.UnsupportedVersion:
		return f.fail(ctx, call, req, kerr.UnsupportedVersion, "The controller does not support this request; nothing was changed.")
	case dispatch.Refused:
		return nil, &handler.Refusal{Err: errors.New("on the controller: " + r.Failure)}
	default:
		return nil, errors.New("on the controller: " + r.Failure)
	}
	f.router.CatchUp(ctx)
	if err := call.Reserve(ctx, decodedSize*int64(len(r.Response))); err != nil {
		return nil, err
	}
	resp := req.ResponseKind()
	if err := resp.ReadFrom(r.Response); err != nil {
		return nil, fmt.Errorf("decode the controller's response: %w", err)
	}
	return resp, nil
}

// timeoutOf returns the timeout in a request, or 0.
func timeoutOf(req kmsg.Request) time.Duration {
	if r, ok := req.(kmsg.TimeoutRequest); ok {
		return time.Duration(max(r.Timeout(), 0)) * time.Millisecond
	}
	return 0
}
