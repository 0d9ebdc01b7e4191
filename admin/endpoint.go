package admin

import (
	"context"
	"crypto/tls"
	"errors"
	stdlog "log"
	"net"
	"net/http"
	"sync/atomic"

	"go.uber.org/zap"

	"github.com/iggykafka/gateway/internal/common/httpserver"
)

// Endpoint is the socket and the HTTP server behind a [Listener]. A program that replaces its fx
// graph, as a gateway does when it rejoins, supplies the same Endpoint to each graph and closes
// it at the end. Probes and scrapes are then answered by the stopped graph until the next one
// starts. The zero value is ready to use.
type Endpoint struct {
	current atomic.Pointer[Listener]

	addr   *net.TCPAddr // nil until serve
	server *http.Server
	end    context.CancelFunc // cancels all requests
	done   chan struct{}      // closed when serving has stopped
}

// serve serves the routes of the current Listener on ln, until Close.
func (e *Endpoint) serve(ln net.Listener, log *zap.Logger, httpLog *stdlog.Logger) {
	base, end := context.WithCancel(context.Background())
	e.addr, e.end, e.done = ln.Addr().(*net.TCPAddr), end, make(chan struct{})
	e.server = &http.Server{
		Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			l := e.current.Load()
			l.protect(l.checkEveryHost(l.mux), e.addr.IP.IsLoopback()).ServeHTTP(w, r)
		}),
		ReadHeaderTimeout: headerTimeout,
		ReadTimeout:       headerTimeout,
		WriteTimeout:      writeTimeout,
		IdleTimeout:       idleTimeout,
		MaxHeaderBytes:    maxHeader,
		ConnState:         httpserver.LimitConnections(MaxConnections),
		BaseContext:       func(net.Listener) context.Context { return base },
		ErrorLog:          httpLog,
	}
	go func() {
		defer close(e.done)
		if err := e.server.Serve(currentTLS{ln, e}); !errors.Is(err, http.ErrServerClosed) {
			log.Error("admin listener stopped unexpectedly", zap.Error(err))
		}
	}()
}

// Close closes the socket and its connections.
func (e *Endpoint) Close(ctx context.Context) error {
	if e.server == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, endGrace)
	defer cancel()
	e.end()
	err := e.server.Shutdown(ctx)
	if errors.Is(err, context.DeadlineExceeded) {
		err = e.server.Close() // a slow reader must not delay the shutdown
	}
	<-e.done
	return err
}

// currentTLS uses the certificate of the current Listener, since only that one is reloaded.
type currentTLS struct {
	net.Listener
	endpoint *Endpoint
}

func (l currentTLS) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if config := l.endpoint.current.Load().tls; err == nil && config != nil {
		return tls.Server(conn, config), nil
	}
	return conn, err
}
