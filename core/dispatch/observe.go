package dispatch

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/internal/health/problem"
)

// This file shows each request and its final result to the observer, which lists requests that keep failing among the
// gateway's problems. The observer sees only requests and responses, so it works with any handler, middleware or
// backend.

// beginObserving reports the start of a request. It skips the requests that the gateway makes itself, because their
// senders report their own problems.
func (d *Dispatcher) beginObserving(from *Caller, req kmsg.Request) {
	if d.observer != nil && !from.Listener.Internal {
		from.stats.observed = true
		from.stats.ticket = d.observer.Begin(req)
	}
}

// endObserving reports a result. began is the request's start, measured from the package variable started.
func (d *Dispatcher) endObserving(ctx context.Context, from *Caller, req kmsg.Request, resp kmsg.Response, err error, began, took time.Duration) {
	if !from.stats.observed {
		return
	}
	e := problem.Exchange{
		Host: from.Host, ClientID: from.clientID, Request: req,
		Began: started.Add(began), Took: took, Waited: from.stats.waited,
	}
	if failed, ok := errors.AsType[*Error](err); ok {
		e.Err = failed.Err
		e.Refused = failed.Reason != HandlerFailed && failed.Reason != Panicked && failed.Reason != OverBudget
	} else {
		e.Response, e.Code = resp, from.stats.codes.first
	}
	d.observer.End(ctx, from.stats.ticket, e)
}
