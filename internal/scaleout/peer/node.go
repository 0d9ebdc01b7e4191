// Package peer carries calls between the active gateways of one deployment.
//
// A connection is TLS 1.3 with a certificate that the listener makes for itself. Both sides then
// prove that they know the shared secret, for this connection only (handshake.go). After that,
// a call is an HTTP/2 request with gob bodies. Authenticated peers are trusted.
package peer

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/iggykafka/gateway/internal/util/network"
)

// MinSecret is the length of the shortest secret. Whoever poses as a listener gets one proof,
// and can guess at the secret offline.
const MinSecret = 32

// A connection that has been silent for pingAfter is closed unless it responds within pingTimeout.
const (
	pingAfter   = 2 * time.Second
	pingTimeout = 5 * time.Second
)

// Node is a gateway's end of all calls. It is safe for concurrent use.
type Node struct {
	// Network may be set before the first use.
	Network network.Network

	secrets   [][]byte
	log       *zap.Logger
	transport *http.Transport
	server    *http.Server
	address   atomic.Pointer[string]
	handlers  sync.Map // name of a method → handler

	live  context.Context
	close context.CancelFunc
	// mu orders the start of a task before the wait for all of them.
	mu    sync.Mutex
	tasks sync.WaitGroup
}

// New returns a node that can call others. Listen lets it accept calls. Two nodes can talk if
// they have any secret in common.
func New(secret []byte, log *zap.Logger, others ...[]byte) (*Node, error) {
	n := &Node{secrets: append([][]byte{secret}, others...), log: log}
	for _, secret := range n.secrets {
		if len(secret) < MinSecret {
			return nil, fmt.Errorf("the secret has %d bytes, and needs at least %d", len(secret), MinSecret)
		}
	}
	n.live, n.close = context.WithCancel(context.Background())
	// HTTP gets connections that are encrypted already.
	var protocols http.Protocols
	protocols.SetUnencryptedHTTP2(true)
	pings := &http.HTTP2Config{SendPingTimeout: pingAfter, PingTimeout: pingTimeout}
	n.transport = &http.Transport{
		Protocols: &protocols, HTTP2: pings, DialContext: n.dial, DisableCompression: true, IdleConnTimeout: time.Minute,
	}
	errorLog, err := zap.NewStdLogAt(log, zap.WarnLevel)
	n.server = &http.Server{
		Protocols: &protocols, HTTP2: pings, Handler: http.HandlerFunc(n.serve), ErrorLog: errorLog, ReadHeaderTimeout: handshakeTimeout,
	}
	return n, err
}

// Listen accepts calls at a host:port. advertise returns the address for other gateways, given
// the one that is bound. If it is nil, they are the same.
func (n *Node) Listen(address string, advertise func(*net.TCPAddr) string) error {
	certificate, err := newCertificate()
	if err != nil {
		return err
	}
	tcp, err := network.Listen(n.live, n.Network, new(net.ListenConfig), address)
	if err != nil {
		return err
	}
	advertised := tcp.Addr().String()
	if bound, ok := tcp.Addr().(*net.TCPAddr); ok && advertise != nil {
		advertised = advertise(bound)
	}
	n.address.Store(&advertised)
	l := &listener{
		Listener: tcp, node: n, authenticated: make(chan net.Conn),
		tls: &tls.Config{MinVersion: tls.VersionTLS13, Certificates: []tls.Certificate{certificate}, SessionTicketsDisabled: true},
	}
	if !n.begin() {
		return errors.Join(net.ErrClosed, tcp.Close())
	}
	defer n.tasks.Done()
	n.tasks.Go(l.acceptAll)
	n.tasks.Go(func() { _ = n.server.Serve(l) }) // it ends with Close
	return nil
}

// Address returns where other gateways reach this node, or "" before Listen.
func (n *Node) Address() string {
	if address := n.address.Load(); address != nil {
		return *address
	}
	return ""
}

// Close ends all connections and calls, and waits for the handlers.
func (n *Node) Close() {
	n.mu.Lock()
	n.close()
	n.mu.Unlock()
	_ = n.server.Close()
	n.tasks.Wait()
}

// begin adds a task that Close waits for, unless the node is closed.
func (n *Node) begin() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.live.Err() != nil {
		return false
	}
	n.tasks.Add(1)
	return true
}

// bind returns a context that also ends when the node is closed.
func (n *Node) bind(ctx context.Context) (context.Context, func()) {
	ctx, cancel := context.WithCancel(ctx)
	stop := context.AfterFunc(n.live, cancel)
	return ctx, func() {
		stop()
		cancel()
	}
}
