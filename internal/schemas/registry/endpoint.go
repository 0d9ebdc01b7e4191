package registry

import (
	"context"
	"time"

	"github.com/iggykafka/gateway/internal/program/httpserver"
	"github.com/iggykafka/gateway/internal/util/tasks"
)

// Endpoint is the socket and the HTTP server behind a Listener. It can outlive the Listener, so that clients still get
// known schema IDs during an outage of Iggy.
//
// In such an outage, a gateway with a lease loses it. The program then stops its fx graph and builds a new one, which
// cannot start until Iggy is back. The program supplies the same Endpoint to each graph, and closes it only at the end.
// So the handler of the stopped graph keeps serving meanwhile. The zero value is ready to use.
type Endpoint struct {
	server httpserver.Server
	// unwatch ends the goroutine of closeOnStandby, which owns the server until then. It may be nil.
	unwatch func()
}

// own stops the goroutine of closeOnStandby, if there is one, and returns the server for the caller's sole use.
func (e *Endpoint) own() *httpserver.Server {
	if e.unwatch != nil {
		e.unwatch()
		e.unwatch = nil
	}
	return &e.server
}

// closeOnStandby closes the server of a stopped graph as soon as this gateway has become the standby of another.
// Clients move to the active gateway only if their connection here is refused, or if the relay gets the port.
func (e *Endpoint) closeOnStandby(following func() bool) {
	server := e.own()
	if !server.Serving() {
		return
	}
	e.unwatch = tasks.Repeat(250*time.Millisecond, func() {
		if following() {
			_ = server.Close(context.Background()) // nothing is lost if that fails
		}
	})
}

// Close closes the socket and its connections.
func (e *Endpoint) Close(ctx context.Context) error { return e.own().Close(ctx) }
