package registry

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"runtime/debug"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/iggykafka/gateway/internal/common/httpserver"
	"github.com/iggykafka/gateway/internal/feature/registry/catalog"
	"github.com/iggykafka/gateway/internal/feature/registry/rest"
	"github.com/iggykafka/gateway/internal/util/network"
	"github.com/iggykafka/gateway/internal/util/proxyheader"
	"github.com/iggykafka/gateway/internal/util/tasks"
)

const (
	// MaxConnections limits the listener's connections. At the limit, a new one evicts another.
	MaxConnections = 256
	// stopGrace is how long requests may take to finish during shutdown.
	stopGrace = 2 * time.Second
)

// Listener is the registry's socket and HTTP server.
type Listener struct {
	address string
	log     *zap.Logger
	network network.Network
	proxies proxyheader.Networks
	// dev makes the listener check the Host header on any interface, where it also accepts devHosts.
	dev      bool
	devHosts []string

	socket  net.Listener
	url     atomic.Pointer[string]
	server  *http.Server
	running *tasks.Group
}

// URL returns the registry's address, or "" if it is not listening.
func (l *Listener) URL() string {
	if url := l.url.Load(); url != nil {
		return *url
	}
	return ""
}

// bind opens the socket, unless it is open.
func (l *Listener) bind(ctx context.Context) (err error) {
	if l.socket != nil {
		return nil
	}
	if l.socket, err = network.Listen(ctx, l.network, new(net.ListenConfig), l.address); err != nil {
		return fmt.Errorf(`registry.listen: %w; set another address, or "" for no schema registry`, err)
	}
	return nil
}

// start serves the API. secure is nil for plain HTTP.
func (l *Listener) start(ctx context.Context, api http.Handler, p policy, secure *tls.Config) error {
	if err := l.bind(ctx); err != nil {
		return err
	}
	ln := l.socket
	url, loopback := "http://"+ln.Addr().String(), ln.Addr().(*net.TCPAddr).IP.IsLoopback()
	if ln = httpserver.SkipProxyHeaders(ln, l.proxies); secure != nil {
		ln, url = tls.NewListener(ln, secure), "https://"+ln.Addr().String()
	}
	switch {
	case loopback:
	case !p.authenticates():
		l.log.Warn("the schema registry has no authentication and is not bound to the loopback interface", zap.String("url", url))
	case secure == nil:
		l.log.Warn("clients send credentials to the schema registry in plaintext: set registry.certificate", zap.String("url", url))
	}
	httpLog, _ := zap.NewStdLogAt(l.log, zap.DebugLevel) // the level is valid
	l.running = tasks.New()
	l.server = &http.Server{
		Handler:           l.protect(p.guard(api), loopback),
		ReadHeaderTimeout: 5 * time.Second,
		ReadTimeout:       rest.Timeout,
		WriteTimeout:      time.Minute,
		IdleTimeout:       2 * time.Minute,
		MaxHeaderBytes:    16 << 10,
		ConnState:         httpserver.LimitConnections(MaxConnections),
		BaseContext:       func(net.Listener) context.Context { return l.running.Context() },
		ErrorLog:          httpLog,
	}
	l.running.Go(func(context.Context) {
		if err := l.server.Serve(ln); !errors.Is(err, http.ErrServerClosed) {
			l.log.Error("the schema registry's listener stopped unexpectedly", zap.Error(err))
		}
	})
	l.url.Store(&url)
	l.log.Info("schema registry started", zap.String("url", url))
	return nil
}

// stop returns when no request uses the store any more.
func (l *Listener) stop(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, stopGrace)
	defer cancel()
	if l.server.Shutdown(ctx) != nil {
		_ = l.server.Close() // a slow client must not delay the shutdown
	}
	l.running.Stop()
}

// ours reports whether a Host header may name the listener. Any other could be a DNS rebinding attack.
func (l *Listener) ours(header string, loopback bool) bool {
	host := (&url.URL{Host: header}).Hostname()
	configured, _, _ := net.SplitHostPort(l.address)
	is := func(name string) bool { return host != "" && strings.EqualFold(host, strings.TrimSpace(name)) }
	return network.Loopback(host) || is(configured) || !loopback && (!l.dev || net.ParseIP(host) != nil || slices.ContainsFunc(l.devHosts, is))
}

// protect checks the Host header, and survives a panic.
func (l *Listener) protect(next http.Handler, loopback bool) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !l.ours(r.Host, loopback) {
			rest.WriteError(w, catalog.Errorf(http.StatusMisdirectedRequest,
				"The Host header must be localhost or the address of registry.listen. With --dev on another interface, it may also be in admin.action_hosts."))
			return
		}
		_ = l.running.Do(func(context.Context) error { // it fails only after the connection is closed
			defer func() {
				if cause := recover(); cause != nil {
					l.log.Error("a request to the schema registry panicked", zap.Any("panic", cause), zap.ByteString("stack", debug.Stack()))
					rest.WriteError(w, catalog.Errorf(http.StatusInternalServerError, "Internal error; see the gateway's log."))
				}
			}()
			next.ServeHTTP(w, r)
			return nil
		})
	})
}
