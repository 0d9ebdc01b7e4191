package dispatch

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/internal/health/problem"
)

// This file shows each request and its final result to the observer, which lists the gateway's
// problems. Like the counts of traffic, that works with any handler, middleware or backend.

// beginObserving leaves out the gateway's own requests, whose senders report their own problems.
func (d *Dispatcher) beginObserving(from *Caller, req kmsg.Request) {
	if d.observer != nil && !from.Listener.Internal {
		from.stats.observed = true
		from.stats.ticket = d.observer.Begin(req)
	}
}

// endObserving reports a result. began is the time since started.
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
