// Package admin is the gateway's HTTP listener for operators: metrics, health
// checks, profiles and the console. It binds to the loopback interface by
// default, and never shares a port with Kafka clients.
//
// Its routes are plugins: a module provides an [Out], and the listener serves its
// route.
//
// # What a route may rely on
//
// Only GET and HEAD requests arrive, except at the console's actions and the fault rules. On the
// loopback interface, the Host header must name the listener, which blocks DNS
// rebinding. Responses carry strict
// security headers, which a handler may override. A handler runs only after its
// module's dependencies have started. Before they stop, its request's context is
// canceled and it is waited for. A panic is logged and returns 500.
package admin

import (
	"net/http"

	"go.uber.org/fx"
)

// Route is a handler for an [http.ServeMux] pattern, such as "GET /metrics". A
// duplicate pattern fails the startup.
type Route struct {
	Pattern string
	Handler http.Handler
	// Always serves the route even during startup and shutdown, when the store and
	// the coordinator must not be called. Other routes return 503 then.
	Always bool
	// Audience is who may use the route if admin.basic_auth is on. Only a route for
	// [Everyone] is then served while the gateway starts and stops. Without that key,
	// a gateway that restricts Kafka clients serves the other routes only on loopback.
	Audience Audience
}

// Audience is the set of clients that may use a route.
type Audience int

const (
	// Operators are the authenticated users with ALTER on the cluster.
	Operators Audience = iota
	// Users are all authenticated users.
	Users
	// Everyone includes clients without a password, such as probes and scrapers.
	Everyone
)

// Out is what a module provides to have its route served.
type Out struct {
	fx.Out
	Route Route `group:"gateway.admin"`
}
