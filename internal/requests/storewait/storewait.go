// Package storewait keeps the time that a request spends in the store out of request_percentage,
// which is a quota for CPU time. On a slow disk or a distant Iggy, nearly all of that time is waiting.
//
// The time is not added to handler.Call.Waited. That is for the waits that a client has asked for,
// and the watchdog leaves them out when it judges whether requests are slow.
package storewait

import (
	"time"

	"github.com/iggykafka/gateway/core/handler"
)

// Account is the optional capability of a handler.Account that does not charge time in the store.
type Account interface {
	// ExcludeTime subtracts from the processing time for which the request is charged.
	ExcludeTime(time.Duration)
}

// started is the reference point of all times here. time.Since reads only the monotonic clock.
var started = time.Now()

// Wait is a period in which a handler calls the store.
type Wait struct {
	account Account // nil if the request is not charged
	waited  *time.Duration
	began   time.Duration
}

// Begin starts a period. It may contain concurrent calls of the store and whole waits of
// handler.Call.Park, but must not overlap another period, or lie within such a wait.
func Begin(call *handler.Call) Wait {
	account, charged := call.Account.(Account)
	if !charged {
		return Wait{}
	}
	w := Wait{account: account, waited: call.Waited}
	w.began = w.chargedClock()
	return w
}

// End excludes the period from the request's charge. A handler that fails need not call it.
func (w Wait) End() {
	if w.account != nil {
		w.account.ExcludeTime(w.chargedClock() - w.began)
	}
}

// chargedClock reads a clock that leaves out Call.Waited. The dispatcher already subtracts that, and
// subtracting it twice would refund quota.
func (w Wait) chargedClock() time.Duration {
	if w.waited == nil {
		return time.Since(started)
	}
	return time.Since(started) - *w.waited
}
