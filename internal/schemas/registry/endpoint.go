package registry

import (
	"context"
	"time"

	"github.com/iggykafka/gateway/internal/program/httpserver"
	"github.com/iggykafka/gateway/internal/util/tasks"
)

// Endpoint is the socket and the HTTP server behind a Listener. In an outage of Iggy, a gateway with
// a lease loses it, and replaces its fx graph. The program supplies the same Endpoint to each graph
// and closes it at the end, so that the stopped graph serves known IDs meanwhile. The zero value is
// ready to use.
type Endpoint struct {
	server httpserver.Server
	// unwatch ends the goroutine of closeOnStandby, which owns the server until then. It may be nil.
	unwatch func()
}

// own returns the server, once nothing else uses it.
func (e *Endpoint) own() *httpserver.Server {
	if e.unwatch != nil {
		e.unwatch()
		e.unwatch = nil
	}
	return &e.server
}

// closeOnStandby ends the service of a stopped graph as soon as the gateway follows another one.
// Clients reach that one only if their connection is refused, or if the relay gets the port.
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
