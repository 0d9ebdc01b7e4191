// Package httpserver has what the gateway's HTTP listeners share: the server with its limits, the
// handling of PROXY and Host headers, and the passwords of Kafka users.
package httpserver

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"net/http"
	"runtime/debug"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/iggykafka/gateway/internal/util/network"
	"github.com/iggykafka/gateway/internal/util/proxyheader"
)

const (
	// headerTimeout limits reading a request's headers.
	headerTimeout = 5 * time.Second
	// writeTimeout limits a response, counted from the end of the request's headers. A handler can
	// extend it with http.ResponseController.
	writeTimeout   = time.Minute
	maxHeaderBytes = 16 << 10
	// closeGrace is how long requests may take to finish during shutdown.
	closeGrace = 2 * time.Second
)

// Site is what a Server serves, and how.
type Site struct {
	Handler http.Handler
	TLS     *tls.Config // nil for plain HTTP

	Log     *zap.Logger
	Proxies proxyheader.Networks
	// Wrap, if set, returns the listener to serve instead of the socket.
	Wrap func(socket net.Listener) net.Listener
	// MaxConnections is the number at which a new connection evicts another.
	MaxConnections int
	// ReadTimeout limits reading a whole request, and IdleTimeout the wait for the next one.
	ReadTimeout, IdleTimeout time.Duration
}

// Server is a socket and its HTTP server. It can outlive an fx graph, and then serves the site of
// the stopped graph until the next one starts. The zero value is ready to use. Its methods must not
// be called concurrently.
type Server struct {
	socket net.Listener
	site   atomic.Pointer[Site]

	http   *http.Server // nil unless it is serving
	cancel context.CancelFunc
	done   chan struct{} // closed when serving has stopped
}

// Bind opens the socket unless it is open, and returns its address. on may be nil.
func (s *Server) Bind(ctx context.Context, on network.Network, address string) (*net.TCPAddr, error) {
	if s.socket == nil {
		socket, err := network.Listen(ctx, on, new(net.ListenConfig), address)
		if err != nil {
			return nil, err
		}
		s.socket = socket
	}
	return s.socket.Addr().(*net.TCPAddr), nil
}

// Serving reports whether Serve has been called since the socket was opened.
func (s *Server) Serving() bool { return s.http != nil }

// Serve serves a site on the open socket, in the background. A server that is already serving takes
// only the site's Handler and TLS.
func (s *Server) Serve(site Site) {
	s.site.Store(&site)
	if s.Serving() {
		return
	}
	if site.Wrap != nil {
		s.socket = site.Wrap(s.socket)
	}
	requests, cancel := context.WithCancel(context.Background())
	s.cancel = cancel
	s.done = make(chan struct{})
	// Most of net/http's messages are about clients that have disconnected.
	httpLog, _ := zap.NewStdLogAt(site.Log, zap.DebugLevel) // the level is valid
	s.http = &http.Server{
		Handler:           http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { s.site.Load().Handler.ServeHTTP(w, r) }),
		ReadHeaderTimeout: headerTimeout,
		ReadTimeout:       site.ReadTimeout,
		WriteTimeout:      writeTimeout,
		IdleTimeout:       site.IdleTimeout,
		MaxHeaderBytes:    maxHeaderBytes,
		ConnState:         limitConnections(site.MaxConnections),
		BaseContext:       func(net.Listener) context.Context { return requests },
		ErrorLog:          httpLog,
	}
	go func() {
		defer close(s.done)
		err := s.http.Serve(currentTLS{skipProxyHeaders(s.socket, site.Proxies), &s.site})
		if !errors.Is(err, http.ErrServerClosed) {
			site.Log.Error("the HTTP listener stopped unexpectedly", zap.Error(err))
		}
	}()
}

// CancelRequests cancels the contexts of all requests, so that Close need not wait for long ones.
func (s *Server) CancelRequests() {
	if s.Serving() {
		s.cancel()
	}
}

// Close closes the socket and its connections. The server can then be bound again.
func (s *Server) Close(ctx context.Context) (err error) {
	if s.Serving() {
		err = s.shutDown(ctx)
	} else if s.socket != nil {
		err = s.socket.Close()
	}
	s.socket, s.http = nil, nil
	return err
}

func (s *Server) shutDown(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, closeGrace)
	defer cancel()
	err := s.http.Shutdown(ctx)
	if ctx.Err() != nil {
		err = s.http.Close() // a slow client must not delay the shutdown
	}
	s.cancel()
	<-s.done
	return err
}

// currentTLS uses the certificate of the current site, since only that one is reloaded.
type currentTLS struct {
	net.Listener
	site *atomic.Pointer[Site]
}

func (l currentTLS) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if config := l.site.Load().TLS; err == nil && config != nil {
		return tls.Server(conn, config), nil
	}
	return conn, err
}

// URL returns the URL of a listener, without a path. secure is nil for plain HTTP.
func URL(addr *net.TCPAddr, secure *tls.Config) string {
	if secure != nil {
		return "https://" + addr.String()
	}
	return "http://" + addr.String()
}

// Recover must be deferred by a handler. It logs a panic with the message, and calls respond.
func Recover(r *http.Request, log *zap.Logger, message string, respond func()) {
	cause := recover()
	if cause == nil {
		return
	}
	if cause == http.ErrAbortHandler {
		panic(cause) // net/http handles it silently
	}
	log.Error(message, zap.String("path", r.URL.Path), zap.Any("panic", cause), zap.ByteString("stack", debug.Stack()))
	respond()
}
