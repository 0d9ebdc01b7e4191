package registry

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"net/http"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/iggykafka/gateway/internal/health/problem"
	"github.com/iggykafka/gateway/internal/program/httpserver"
	"github.com/iggykafka/gateway/internal/schemas/registry/catalog"
	"github.com/iggykafka/gateway/internal/schemas/registry/rest"
	"github.com/iggykafka/gateway/internal/schemas/registryaddress"
	"github.com/iggykafka/gateway/internal/standby/relay"
	"github.com/iggykafka/gateway/internal/util/network"
	"github.com/iggykafka/gateway/internal/util/proxyheader"
)

const (
	// MaxConnections limits the listener's connections. At the limit, a new one evicts another.
	MaxConnections = 256
	idleTimeout    = 2 * time.Minute
)

// Listener serves the registry of one fx graph.
type Listener struct {
	endpoint *Endpoint
	hosts    httpserver.Hosts
	log      *zap.Logger
	network  network.Network
	relay    *relay.Relay // may be nil
	proxies  proxyheader.Networks
	metrics  *metrics
	// dev makes the listener check the Host header on any interface.
	dev bool
	// stranded returns an error while the backend cannot be expected to work again without an operator. It may be nil.
	stranded problem.Stranded

	url atomic.Pointer[string]
}

// URL returns the registry's address, or "" if it is not listening.
func (l *Listener) URL() string {
	if url := l.url.Load(); url != nil {
		return *url
	}
	return ""
}

// bind opens the socket, unless it is open.
func (l *Listener) bind(ctx context.Context) (*net.TCPAddr, error) {
	addr, err := l.endpoint.own().Bind(ctx, l.network, l.hosts.Listen)
	if err != nil {
		return nil, fmt.Errorf(`registry.listen: %w; set another port or address, or "" for no schema registry`, err)
	}
	return addr, nil
}

// start serves the API. secure is nil for plain HTTP.
func (l *Listener) start(ctx context.Context, api *rest.API, p policy, secure *tls.Config) error {
	addr, err := l.bind(ctx)
	if err != nil {
		return err
	}
	url := httpserver.URL(addr, secure)
	switch {
	case addr.IP.IsLoopback():
	case !p.authenticates():
		l.log.Warn("the schema registry has no authentication and is not bound to the loopback interface", zap.String("url", url))
	case secure == nil:
		l.log.Warn("clients send credentials to the schema registry in plaintext: set registry.certificate", zap.String("url", url))
	}
	handler := l.letGo(l.protect(p.guard(api), addr.IP.IsLoopback()))
	l.endpoint.own().Serve(httpserver.Site{
		Handler: l.metrics.measure(identify(handler, api.ClusterID), api.Route), TLS: secure, Log: l.log, Proxies: l.proxies,
		MaxConnections: MaxConnections, ReadTimeout: rest.Timeout, IdleTimeout: idleTimeout,
		Wrap: func(socket net.Listener) net.Listener { return l.relay.Attach(listenKey, socket) },
	})
	l.url.Store(&url)
	l.log.Info("schema registry started", zap.String("url", url))
	return nil
}

// identify adds the header by which commands recognize their cluster's registry.
func identify(next http.Handler, clusterID string) http.Handler {
	digest := registryaddress.Digest(clusterID)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set(registryaddress.Header, digest)
		next.ServeHTTP(w, r)
	})
}

// letGo closes each connection after its response while the store is stranded. The client then resolves the registry's
// address again for its next request, and so finds the spare gateway.
func (l *Listener) letGo(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if l.stranded != nil && l.stranded() != nil {
			w.Header().Set("Connection", "close")
		}
		next.ServeHTTP(w, r)
	})
}

// protect refuses a request with a foreign Host header, if the listener is on the loopback interface or in development
// mode. It also turns a panic into an error response.
func (l *Listener) protect(next http.Handler, loopback bool) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if (loopback || l.dev) && !l.hosts.Match(r.Host, loopback) {
			rest.WriteError(w, catalog.Errorf(http.StatusMisdirectedRequest,
				"The Host header must be localhost, the address of registry.listen or a name in admin.action_hosts."))
			return
		}
		defer httpserver.Recover(r, l.log, "a request to the schema registry panicked", func() {
			rest.WriteError(w, catalog.Errorf(http.StatusInternalServerError, "Internal error; see the gateway's log."))
		})
		next.ServeHTTP(w, r)
	})
}
