package problem

import (
	"context"
	"net/netip"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// The observers are how the dispatcher and the server report what clients experience. Package
// watchdog implements them, and decides what is a problem.

// RequestObserver sees every request. For one that succeeds, it neither allocates nor blocks.
type RequestObserver interface {
	// Begin is called before the handler and its middleware.
	Begin(kmsg.Request) Ticket
	// End is called with the connection's context, also after a panic.
	End(context.Context, Ticket, Exchange)
}

// Ticket is the observer's state for one request.
type Ticket struct {
	Tick  int64 // the observer's own time
	Timed bool  // it will notice if the request never ends
}

// Exchange is a request with its result. It is valid only during the call.
type Exchange struct {
	Host, ClientID string
	Request        kmsg.Request
	// Response is nil if there is none, and Code is its first error code.
	Response kmsg.Response
	Code     int16
	// Err is why the connection closes. Refused is true if that is a reaction to the request's content.
	Err     error
	Refused bool

	Began time.Time
	// Took includes Waited, the time for which the handler waited on purpose.
	Took, Waited time.Duration
}

// AwaitsEarlierBatch is the message for a produced batch that must be retried only because of an
// earlier one, whose result has been observed already.
const AwaitsEarlierBatch = "An earlier batch was not stored, and must be sent again first."

// ConnectionObserver sees how attempts to connect end.
type ConnectionObserver interface {
	// Admitted reports a client that has authenticated, or has sent its first request.
	Admitted(listener string, client netip.Addr)
	// TurnedAway reports a connection that the gateway could not serve.
	TurnedAway(listener string, client netip.Addr, why error)
	// WatchCertificates registers a listener's certificates. Failed handshakes prove nothing,
	// because any client with the wrong trust store causes them.
	WatchCertificates(listener string, c Certificates)
}

// Certificates is an optional interface of a listener's transport.
type Certificates interface {
	// CheckValidity returns an error if no correct client can complete a handshake at a time.
	CheckValidity(now time.Time) error
}
