package admin

import (
	"net/http"
	"strings"

	"github.com/iggykafka/gateway/internal/program/httpserver"
)

// protect wraps all routes with security headers, request checks and panic recovery.
func (l *Listener) protect(next http.Handler, loopback bool) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		setHeaders(w.Header())
		switch action := l.isAction(r); {
		case loopback && !l.ours(r.Host, true):
			http.Error(w, "the Host header does not match the admin listener: use the address of admin.listen, or localhost, or add the name to admin.action_hosts", http.StatusMisdirectedRequest)
			return
		case action && !l.ours(r.Host, loopback):
			http.Error(w, "the Host header does not match the admin listener: add the name to admin.action_hosts", http.StatusMisdirectedRequest)
			return
		case !action && r.Method != http.MethodGet && r.Method != http.MethodHead:
			w.Header().Set("Allow", "GET, HEAD")
			http.Error(w, "this page is read-only: use GET or HEAD", http.StatusMethodNotAllowed)
			return
		}
		defer httpserver.Recover(r, l.log, "a page of the admin listener panicked", func() {
			http.Error(w, "internal error; see the gateway's log", http.StatusInternalServerError)
		})
		next.ServeHTTP(w, r)
	})
}

// actionsPattern is the route of the console's actions. The console checks their origin.
const actionsPattern = "POST /console/"

// isAction reports whether a request is for one of the few routes that may change something.
func (l *Listener) isAction(r *http.Request) bool {
	h, pattern := l.mux.Handler(r)
	_, marked := h.(httpserver.Action)
	return marked || l.cfg.Actions && r.Method == http.MethodPost && pattern == actionsPattern
}

// guardAction gives a route that changes something the same protection as the console's actions. It refuses
// cross-origin requests, and refuses all requests if the listener needs a login and has none.
func (l *Listener) guardAction(next http.Handler) http.Handler {
	return new(http.CrossOriginProtection).Handler(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if reasons := l.exposure.NeedsLogin(); len(reasons) > 0 {
			http.Error(w, "This route needs admin.basic_auth here. "+strings.Join(reasons, " "), http.StatusForbidden)
			return
		}
		next.ServeHTTP(w, r)
	}))
}

// unlessExposed refuses requests while a route would show to any machine what Kafka clients need a login or an ACL for.
// admin.sensitive_pages does not waive that, because it may date from before the gateway was secured.
func (l *Listener) unlessExposed(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if l.exposure.BypassesKafkaSecurity() {
			http.Error(w, `the gateway restricts Kafka clients, so this page needs a login: set "admin.basic_auth: true", or bind admin.listen to a loopback address`,
				http.StatusForbidden)
			return
		}
		next.ServeHTTP(w, r)
	})
}

// setHeaders restricts responses to this origin: no framing, no foreign scripts
// and no MIME sniffing. There is no CORS header, so other origins' scripts
// cannot read them.
func setHeaders(h http.Header) {
	h.Set("Content-Security-Policy", "default-src 'self'; object-src 'none'; base-uri 'none'; form-action 'self'; frame-ancestors 'none'")
	h.Set("Cross-Origin-Opener-Policy", "same-origin")
	h.Set("Cross-Origin-Resource-Policy", "same-origin")
	h.Set("Referrer-Policy", "no-referrer")
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("X-Frame-Options", "DENY")
	h.Set("Cache-Control", "no-store")
}

// ours reports whether a Host header names the listener.
func (l *Listener) ours(host string, loopback bool) bool {
	return httpserver.Hosts{Listen: l.cfg.Listen, Names: l.cfg.ActionHosts}.Match(host, loopback)
}

// whileUsable serves a route only while its dependencies are running.
func (l *Listener) whileUsable(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		ctx, leave, ok := l.gate.Enter(r.Context())
		if !ok {
			w.Header().Set("Retry-After", "1")
			http.Error(w, "the gateway is starting or stopping; see /readyz", http.StatusServiceUnavailable)
			return
		}
		defer leave()
		next.ServeHTTP(w, r.WithContext(ctx))
	})
}
