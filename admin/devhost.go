package admin

import "net/http"

// checkEveryHost rejects requests whose Host header does not name the listener, in development mode without a login.
// In that mode the console needs no login on any interface, so a web page could otherwise read records through DNS
// rebinding. /readyz and /livez are exempt: they show no data, and other containers request them by the service's
// name.
func (l *Listener) checkEveryHost(next http.Handler) http.Handler {
	if !l.dev || l.cfg.BasicAuth {
		return next
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		probe := r.URL.EscapedPath() == "/readyz" || r.URL.EscapedPath() == "/livez"
		if !probe && !l.ours(r.Host, false) {
			http.Error(w, "the Host header does not match the admin listener: use localhost or an IP address, or add the name to admin.action_hosts",
				http.StatusMisdirectedRequest)
			return
		}
		next.ServeHTTP(w, r)
	})
}
