package admin

import (
	"context"

	"github.com/iggykafka/gateway/internal/program/httpserver"
)

// Endpoint is the socket and the HTTP server behind a [Listener]. A program that replaces its fx
// graph, as a gateway does when it rejoins, supplies the same Endpoint to each graph and closes
// it at the end. Probes and scrapes are then answered by the stopped graph until the next one
// starts. The zero value is ready to use.
type Endpoint struct{ server httpserver.Server }

// Close closes the socket and its connections.
func (e *Endpoint) Close(ctx context.Context) error {
	e.server.CancelRequests()
	return e.server.Close(ctx)
}
