// Package health serves the probes /livez (the process is responsive) and
// /readyz (it serves clients).
package health

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/server"
)

// checkTimeout limits the readiness checks.
const checkTimeout = 2 * time.Second

// Healthier is an optional interface for a backend or coordinator that may be
// running but unable to serve.
type Healthier interface {
	// Healthy returns nil, or a readable reason why the component cannot serve now.
	// It may be called before startup and after shutdown, and returns when ctx
	// ends.
	Healthy(ctx context.Context) error
}

// Standby is a backend that can wait to take over from another gateway.
type Standby interface {
	// Following reports whether it is a standby that keeps up with the active gateway.
	Following() bool
}

// Live returns 200 as long as the process is responsive.
func Live() http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		answer(w, http.StatusOK, "alive")
	})
}

// Ready returns 200 while clients are served, and otherwise 503 with a line for each
// failing component. With the query standby=ok, a following [Standby] gets 200 too.
func Ready(s *server.Server, b backend.Backend, c coordinator.Coordinator) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if standby, ok := backend.As[Standby](b); ok && r.URL.Query().Get("standby") == "ok" && standby.Following() {
			answer(w, http.StatusOK, "standby")
			return
		}
		if faults := check(r.Context(), s, b, c); len(faults) > 0 {
			answer(w, http.StatusServiceUnavailable, append([]string{"not ready"}, faults...)...)
			return
		}
		answer(w, http.StatusOK, "ready")
	})
}

// check returns one line for each failing component.
func check(ctx context.Context, s *server.Server, b backend.Backend, c coordinator.Coordinator) []string {
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	var faults []string
	note := func(part string, err error) {
		if err != nil {
			faults = append(faults, fmt.Sprintf("%s: %v", part, err))
		}
	}
	note("listener", s.Ready())
	note("store", backend.Healthy(ctx, b))
	if h, ok := coordinator.As[Healthier](c); ok {
		note("coordinator", h.Healthy(ctx))
	}
	return faults
}

func answer(w http.ResponseWriter, status int, lines ...string) {
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	w.WriteHeader(status)
	_, _ = fmt.Fprintln(w, strings.Join(lines, "\n"))
}
