package member

import (
	"context"
	"sync/atomic"

	"github.com/google/uuid"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/control/protocol"
	leases "github.com/iggykafka/gateway/core/backend/iggy/internal/lease"
	"github.com/iggykafka/gateway/internal/util/backoff"
	"github.com/iggykafka/gateway/internal/util/tasks"
)

// controllerWatch notices a controller that answers no calls, as after the loss of its machine. If that machine had
// the journal's primary too, the controller's silence in the journal counts only from the end of Iggy's election. The
// watch does not depend on Iggy, so its wait overlaps the election instead of following it.
//
// It only decides whether a takeover is worth its cost. A claim still needs a grace of silence; see lease.Standby.
type controllerWatch struct {
	client *client
	// unresponsive is the controller that has stayed silent, or nil.
	unresponsive atomic.Pointer[controller]
}

// run probes the controller whenever a grant is overdue, until the member is promoted.
func (w *controllerWatch) run(ctx context.Context) {
	l := w.client.lease
	tasks.Every(ctx, l.grace/leases.RenewalsPerGrace, func() bool {
		to := w.client.locator.current()
		if to != nil && !l.GrantedWithin(l.grace/2) && w.staysSilent(ctx, to) {
			w.unresponsive.Store(to)
		} else {
			w.unresponsive.Store(nil)
		}
		return !l.promoted()
	})
}

// staysSilent probes a controller until it responds. It returns true if that takes too long, or another one replaces it.
func (w *controllerWatch) staysSilent(ctx context.Context, to *controller) bool {
	ctx, cancel := context.WithTimeout(ctx, leases.SuspectAfter(w.client.lease.duration))
	defer cancel()
	defer context.AfterFunc(to.live, cancel)()
	for range (backoff.Policy{First: retryInterval, Max: probeInterval}).Attempts(ctx) {
		if _, err := protocol.Probe.Call(ctx, w.client.peers, to.address, to.id); err == nil {
			return false
		}
	}
	return true
}

// hasVanished reports whether a controller has neither answered a probe nor granted a lease for a long time.
func (w *controllerWatch) hasVanished(id uuid.UUID) bool {
	l, to := w.client.lease, w.unresponsive.Load()
	return to != nil && to.id == id && !l.GrantedWithin(leases.SuspectAfter(l.duration))
}
