package coordinators

import (
	"context"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/internal/scaleout"
)

// gate refuses the requests of the coordinators' APIs on a gateway that is not the controller. It wraps the handlers
// and not the coordinators, because some handlers call the backend directly. The backend would forward such a call to
// the controller, and so reach the committed offsets without the checks of the controller's coordinators.
//
// While the coordinators are starting, the error is NOT_COORDINATOR too: FindCoordinator does not name the gateway yet,
// and clients do not expect COORDINATOR_LOAD_IN_PROGRESS from every API. On a controller whose lease is not confirmed,
// requests wait for the confirmation.
type gate struct {
	roles    scaleout.Roles
	promoted *atomic.Bool
}

func newGate(r scaleout.Roles) gate { return gate{r, promoted(r)} }

// wrap returns next itself for an API that every gateway serves.
func (g gate) wrap(next handler.Handler) handler.Handler {
	if spec := next.Spec(); spec.Role == handler.Coordinator {
		return &gated{next, g, spec}
	}
	return next
}

// await reports whether the coordinators serve. It parks a request that has to wait for that.
func (g gate) await(ctx context.Context, call handler.Call) bool {
	if g.roles.Coordinating() {
		return true
	}
	ctx, end := call.Park(ctx)
	defer end()
	return g.roles.AwaitCoordinating(ctx)
}

// gated is a handler behind the gate.
type gated struct {
	handler.Handler
	gate
	spec handler.Spec
}

func (g *gated) Handle(ctx context.Context, call handler.Call, req kmsg.Request) (kmsg.Response, error) {
	initProducer, _ := req.(*kmsg.InitProducerIDRequest)
	needsNoCoordinator := initProducer != nil && initProducer.TransactionalID == nil
	if needsNoCoordinator || g.promoted.Load() && g.await(ctx, call) {
		return g.Handler.Handle(ctx, call, req)
	}
	code := kerr.NotCoordinator.Code
	m := g.roles.Membership()
	switch req.(type) {
	case *kmsg.ListGroupsRequest, *kmsg.ListTransactionsRequest:
		// Clients merge the lists of all brokers. So this gateway may return an empty list without an error, but only
		// if another gateway is the controller and returns the whole list.
		code = 0
		if m.Controller == backend.NoGateway || m.Controller == m.Self {
			code = kerr.CoordinatorLoadInProgress.Code
		}
	}
	return g.spec.Fail(ctx, call, req, handler.Failure{Code: code})
}
