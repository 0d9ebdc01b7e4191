package admin

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"reflect"
	"runtime"
	"slices"
	"sync/atomic"
	"syscall"
	"time"

	"go.uber.org/zap"

	"github.com/iggykafka/gateway/admin/internal/exposure"
	"github.com/iggykafka/gateway/internal/plugins/wiring"
	"github.com/iggykafka/gateway/internal/program/httpserver"
	"github.com/iggykafka/gateway/internal/util/network"
	"github.com/iggykafka/gateway/internal/util/oserr"
	"github.com/iggykafka/gateway/internal/util/proxyheader"
	"github.com/iggykafka/gateway/internal/util/tasks"
)

const (
	// readTimeout limits reading a request, headers and body together.
	readTimeout = 5 * time.Second
	// idleTimeout closes a connection without requests.
	idleTimeout = time.Minute
	// MaxConnections limits the listener's connections, to leave file descriptors for Kafka clients.
	// At the limit, a new connection evicts another.
	MaxConnections = 128
)

// Listener serves the routes of all modules on an address of its own.
type Listener struct {
	cfg  Config
	log  *zap.Logger
	mux  *http.ServeMux
	gate tasks.Gate
	// Module sets these. Each is nil if it is not configured.
	tls     *tls.Config
	auth    *basicAuth
	network network.Network
	proxies proxyheader.Networks
	dev     bool // development mode is on
	// exposure decides whether an action needs a login. With the zero value, it does.
	exposure exposure.Facts

	addr     atomic.Pointer[net.TCPAddr]
	endpoint *Endpoint
	shared   bool // the endpoint outlives the listener
}

// New returns a listener that is not started.
func New(cfg Config, log *zap.Logger) *Listener {
	return &Listener{cfg: cfg, log: log.Named("admin"), mux: http.NewServeMux(), endpoint: new(Endpoint)}
}

// Mount adds the routes. Call it once, before Start. The error names every
// duplicate pattern and its handlers.
func (l *Listener) Mount(routes []Route) error {
	if l.cfg.BasicAuth && l.auth == nil {
		return errNoPasswords
	}
	slices.SortFunc(routes, func(a, b Route) int { // fx provides them in random order
		return cmp.Or(cmp.Compare(a.Pattern, b.Pattern), cmp.Compare(nameOf(a.Handler), nameOf(b.Handler)))
	})
	var errs []error
	for i, r := range routes {
		switch {
		case i > 0 && r.Pattern == routes[i-1].Pattern:
			err := fmt.Errorf("two routes of the admin listener have the pattern %q: %s and %s",
				r.Pattern, nameOf(routes[i-1].Handler), nameOf(r.Handler))
			errs = append(errs, wiring.Clash(err, wiring.Group{Name: "gateway.admin", What: "added routes"}))
		case r.Handler == nil:
			errs = append(errs, fmt.Errorf("the route %q of the admin listener has no handler", r.Pattern))
		default:
			errs = append(errs, l.handle(r))
		}
	}
	return errors.Join(errs...)
}

// handle adds one route. If the mux panics on an invalid or conflicting
// pattern, it returns that as an error.
func (l *Listener) handle(r Route) (err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("the route %q of the admin listener (%s): %v", r.Pattern, nameOf(r.Handler), p)
		}
	}()
	h, guarded := r.Handler, l.cfg.BasicAuth && r.Audience != Everyone
	if guarded {
		h = l.auth.guard(r.Audience, h)
	} else if r.Audience != Everyone {
		h = l.unlessExposed(h)
	}
	if guarded || !r.Always { // users and ACLs are in the store
		h = l.whileUsable(h)
	}
	if _, ok := r.Handler.(httpserver.Action); ok {
		h = httpserver.Action{Handler: l.guardAction(h)}
	}
	l.mux.Handle(r.Pattern, h)
	return nil
}

// nameOf names a handler for messages: its function, or its type.
func nameOf(h http.Handler) string {
	if v := reflect.ValueOf(h); v.Kind() == reflect.Func {
		return runtime.FuncForPC(v.Pointer()).Name()
	}
	return fmt.Sprintf("%T", h)
}

// Start listens and serves the routes marked Always. Without an address it does
// nothing.
func (l *Listener) Start(ctx context.Context) error {
	if l.cfg.Listen == "" {
		return nil
	}
	if l.cfg.Certificate != "" && l.tls == nil {
		return errors.New("admin.certificate: this gateway was built without TLS")
	}
	server := &l.endpoint.server
	addr, err := server.Bind(ctx, l.network, l.cfg.Listen)
	if err != nil {
		return explain(l.cfg.Listen, err)
	}
	l.addr.Store(addr)
	if !server.Serving() {
		l.announce(addr)
	}
	server.Serve(httpserver.Site{
		Handler: l.protect(l.checkEveryHost(l.mux), addr.IP.IsLoopback()), TLS: l.tls, Log: l.log, Proxies: l.proxies,
		MaxConnections: MaxConnections, ReadTimeout: readTimeout, IdleTimeout: idleTimeout,
	})
	return nil
}

// announce logs the listener's address, and warns if it is exposed.
func (l *Listener) announce(addr *net.TCPAddr) {
	switch {
	case addr.IP.IsLoopback():
	case l.exposure.BypassesKafkaSecurity():
		l.log.Info("the admin listener serves only probes and metrics, because the gateway restricts Kafka clients: "+
			"set admin.basic_auth for the console", zap.Stringer("address", addr))
	case !l.cfg.BasicAuth:
		l.log.Warn("the admin listener has no authentication and is not bound to the loopback interface: "+
			"set admin.basic_auth, or restrict access with a firewall or a network policy", zap.Stringer("address", addr))
	case l.tls == nil:
		l.log.Warn("browsers send passwords to the admin listener in plaintext: set admin.certificate", zap.Stringer("address", addr))
	}
	l.log.Info("admin listener started", zap.String("url", l.URL()))
}

// Usable enables the other routes, once their dependencies have started.
func (l *Listener) Usable() { l.gate.Open() }

// Unusable disables them, and waits for in-flight requests.
func (l *Listener) Unusable(ctx context.Context) error { return l.gate.Shut(ctx) }

// Stop closes the listener and its connections, unless the program has supplied an [Endpoint].
func (l *Listener) Stop(ctx context.Context) error {
	if l.shared {
		return nil
	}
	return l.endpoint.Close(ctx)
}

// Addr returns the bound address, or nil before Start or if the listener is
// disabled.
func (l *Listener) Addr() net.Addr {
	if addr := l.addr.Load(); addr != nil {
		return addr
	}
	return nil
}

// URL returns the address as a URL without a path, "http://127.0.0.1:9644"; ""
// where Addr is nil.
func (l *Listener) URL() string {
	addr := l.addr.Load()
	if addr == nil {
		return ""
	}
	return httpserver.URL(addr, l.tls)
}

// explain adds a suggested fix to a listen error.
func explain(addr string, err error) error {
	const none = ` (port 0 picks a free one, "" means none)`
	switch {
	case oserr.Is(err, syscall.EADDRINUSE):
		return fmt.Errorf("admin.listen: %s is in use, maybe by another gateway: set admin.listen to another port%s: %w", addr, none, err)
	case oserr.Is(err, syscall.EACCES):
		return fmt.Errorf("admin.listen: no permission to listen on %s: set admin.listen to %s%s: %w", addr, oserr.PermittedPort(runtime.GOOS), none, err)
	}
	return fmt.Errorf("admin.listen: %w; set it to an address of this machine%s", err, none)
}
