package handler

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Role determines which of several active gateways handles an API. It has no effect on a gateway
// that is the only active one.
//
// A handler that declares no role gets that of Kafka's API: Controller for the admin APIs that
// change something, Coordinator for those of groups and transactions, and AnyGateway for the rest.
type Role int

const (
	// AnyGateway handles a request on the gateway that received it.
	AnyGateway Role = iota + 1
	// Controller forwards a request to the controller, whose middleware and handler serve it. The
	// client gets NOT_CONTROLLER if there is none, and REQUEST_TIMED_OUT if it does not respond.
	Controller
	// Coordinator handles a request only on the controller, which FindCoordinator names. The other
	// gateways respond with NOT_COORDINATOR.
	Coordinator
)

// RunsOn declares the handler's role.
func RunsOn(role Role) Option { return func(s *Spec) { s.Role = role } }

// Failure is an error that concerns a whole request.
type Failure struct {
	Code int16
	// Message may be nil.
	Message *string
}

// FailsWith sets the function that builds the error response when the gateway for the handler's [Role] cannot handle
// a request; see [Spec.Fail].
func FailsWith[Q kmsg.Request, R kmsg.Response](fail func(context.Context, Call, Q, Failure) (R, error)) Option {
	return func(s *Spec) {
		s.Fail = func(ctx context.Context, call Call, req kmsg.Request, f Failure) (kmsg.Response, error) {
			resp, err := fail(ctx, call, req.(Q), f)
			if err != nil {
				return nil, err
			}
			return resp, nil
		}
	}
}
