package coordinators

import (
	"context"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/internal/common/roles"
)

// gate responds to the coordinators' APIs on a gateway that is not the controller. It stands
// before the handlers, because some of them go straight to the backend, which would reach the
// controller's offsets without the checks of its coordinators.
//
// The code is NOT_COORDINATOR also while the coordinators start. FindCoordinator does not name
// the gateway yet, and clients do not expect COORDINATOR_LOAD_IN_PROGRESS from every API.
type gate struct {
	roles    roles.Roles
	promoted *atomic.Bool
}

func newGate(r roles.Roles) gate { return gate{r, promoted(r)} }

// wrap returns next itself for an API that every gateway serves.
func (g gate) wrap(next handler.Handler) handler.Handler {
	if new(refusal).response(next.NewRequest()) == nil {
		return next
	}
	return &gated{next, g}
}

type gated struct {
	handler.Handler
	gate
}

func (g *gated) Handle(ctx context.Context, call handler.Call, req kmsg.Request) (kmsg.Response, error) {
	m := g.roles.Membership()
	if m.Controller == m.Self && g.promoted.Load() || idempotentOnly(req) {
		return g.Handler.Handle(ctx, call, req)
	}
	r := refusal{code: kerr.NotCoordinator.Code, reserve: func(bytes int64) error { return call.Reserve(ctx, bytes) }}
	// Clients merge the lists of all brokers. An empty one is right only if another has it all.
	if m.Controller == backend.NoGateway || m.Controller == m.Self {
		r.listCode = kerr.CoordinatorLoadInProgress.Code
	}
	resp := r.response(req)
	if r.err != nil {
		return nil, r.err
	}
	return resp, nil
}

// idempotentOnly reports whether a request asks for a producer ID that needs no coordinator.
func idempotentOnly(req kmsg.Request) bool {
	r, ok := req.(*kmsg.InitProducerIDRequest)
	return ok && r.TransactionalID == nil
}
