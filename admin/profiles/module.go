// Package profiles serves Go runtime profiles under /debug/pprof/ for go tool
// pprof, if admin.pprof is on.
//
// This package is for programs that list their modules themselves, instead of gateway.Admin(). Only [Module] and the
// names that the manual shows are promised to stay.
package profiles

import (
	"net/http"
	"net/http/pprof" // #nosec G108 -- it registers with http.DefaultServeMux, which no listener of the gateway serves

	"go.uber.org/fx"

	"github.com/iggykafka/gateway/admin"
)

// Module provides the routes. It needs an admin.Config.
var Module = fx.Module("profiles", fx.Provide(
	route("GET /debug/pprof/", pprof.Index),
	route("GET /debug/pprof/cmdline", pprof.Cmdline),
	route("GET /debug/pprof/profile", pprof.Profile),
	route("GET /debug/pprof/symbol", pprof.Symbol),
	route("GET /debug/pprof/trace", pprof.Trace),
))

// route serves a profile even during startup and shutdown, so that a slow one
// can be profiled.
func route(pattern string, serve http.HandlerFunc) func(admin.Config) admin.Out {
	return func(c admin.Config) admin.Out {
		handler := serve // a copy, because a process may run several gateways
		if !c.Pprof {
			handler = off
		}
		return admin.Out{Route: admin.Route{Pattern: pattern, Handler: handler, Always: true}}
	}
}

// off reports that profiling is disabled.
func off(w http.ResponseWriter, _ *http.Request) {
	http.Error(w, "profiling is disabled; set admin.pprof to true", http.StatusNotFound)
}
