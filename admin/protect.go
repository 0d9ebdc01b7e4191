package admin

import (
	"net"
	"net/http"
	"net/netip"
	"runtime/debug"
	"strings"

	"go.uber.org/zap"
)

// protect wraps all routes with security headers, request checks and panic recovery.
func (l *Listener) protect(next http.Handler, loopback bool) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		setHeaders(w.Header())
		switch {
		case loopback && !l.ours(r.Host):
			http.Error(w, "the Host header does not match the admin listener: use the address of admin.listen, or localhost", http.StatusMisdirectedRequest)
			return
		case r.Method != http.MethodGet && r.Method != http.MethodHead:
			w.Header().Set("Allow", "GET, HEAD")
			http.Error(w, "the admin listener is read-only: use GET or HEAD", http.StatusMethodNotAllowed)
			return
		}
		defer l.survive(w, r)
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

// ours reports whether a Host header names a loopback listener: localhost, a
// loopback address, or the name in admin.listen. Any other name could be a DNS
// rebinding attack.
func (l *Listener) ours(host string) bool {
	if name, _, err := net.SplitHostPort(host); err == nil {
		host = name
	}
	host = strings.Trim(host, "[]")
	if ip, err := netip.ParseAddr(host); err == nil {
		return ip.Unmap().IsLoopback()
	}
	configured, _, _ := net.SplitHostPort(l.cfg.Listen)
	return strings.EqualFold(host, "localhost") || strings.EqualFold(host, configured)
}

// survive recovers from a handler's panic and returns 500.
func (l *Listener) survive(w http.ResponseWriter, r *http.Request) {
	p := recover()
	if p == nil {
		return
	}
	if p == http.ErrAbortHandler {
		panic(p) // net/http handles it silently
	}
	l.log.Error("a page of the admin listener panicked", zap.String("path", r.URL.Path), zap.Any("panic", p), zap.ByteString("stack", debug.Stack()))
	http.Error(w, "internal error; see the gateway's log", http.StatusInternalServerError)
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
