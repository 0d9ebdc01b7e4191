// Package relay lets a standby pass its clients' connections on to the active gateway, so that an
// address that all gateways share always leads to the one that serves.
//
// Each gateway listens on a port of its own for this. The active one stores its contact, which is
// that port's address and a random key, where the standbys can read it. A standby connects, names a
// listener and the client's address, and proves that it has the key. From then on it only copies
// bytes. TLS, authentication, ACLs and limits therefore work as if the client had connected itself.
//
// Many clients try the next address of a name only if their connection is refused. So a standby opens a listener's
// port only while it can deliver connections. To know that, it first makes a watch connection, which has no client.
// The active gateway keeps the watch connection open for as long as that listener is open.
package relay

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"net"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/internal/util/backoff"
	"github.com/iggykafka/gateway/internal/util/metric"
	"github.com/iggykafka/gateway/internal/util/tasks"
)

const (
	// maxHandshakes limits the connections that have not yet proved that they come from a standby.
	maxHandshakes = 64
	// acceptPause follows a failed accept, as when the process has too many open files.
	acceptPause = 100 * time.Millisecond
)

// Config says where a gateway meets the others, and what it relays.
type Config struct {
	// Listen is the address for connections from standbys, and Host the name by which they reach it.
	Listen, Host string
	// Reserved has the addresses of the gateway's listeners, whose ports the relay must leave free.
	Reserved []string
	// Listeners has the addresses of the listeners to relay, by configuration key.
	Listeners map[string]string
	// Takeover is how long the active gateway may be unreachable before a standby reports that.
	Takeover time.Duration
}

// Relay is both the active gateway's side and the standby's, because a gateway changes its role while it runs. The
// program builds a new fx application whenever the gateway stands by again, and gives each the same Relay.
type Relay struct {
	addresses map[string]string
	own       contact
	takeover  time.Duration
	metrics   metric.Set
	failing   *prometheus.GaugeVec
	log       *zap.Logger
	tasks     *tasks.Group
	socket    net.Listener
	settled   atomic.Bool // see Settled

	mu       sync.Mutex
	attached map[string]*listener
}

// Open starts to accept connections from standbys.
func Open(ctx context.Context, c Config, log *zap.Logger) (*Relay, error) {
	socket, err := listen(ctx, c, log)
	if err != nil {
		return nil, err
	}
	port := strconv.Itoa(portOf(socket))
	r := &Relay{
		addresses: c.Listeners, own: contact{Address: net.JoinHostPort(c.Host, port), Key: rand.Text()},
		takeover: c.Takeover, log: log, tasks: tasks.New(), socket: socket, attached: map[string]*listener{},
	}
	r.failing = r.metrics.Gauges("relay_failing",
		"1 if this standby refuses a listener's connections, because it has been unable to relay them to the active gateway for longer than a takeover lasts.", "listener")
	for key := range r.addresses {
		r.failing.WithLabelValues(key).Set(0)
	}
	permits := make(chan struct{}, maxHandshakes)
	r.tasks.Go(func(ctx context.Context) {
		acceptAll(ctx, socket, permits, func(conn *net.TCPConn) bool {
			return r.tasks.Go(func(ctx context.Context) {
				asked, err := readRequest(ctx, conn, r.own.Key)
				<-permits
				if err != nil || !r.deliver(ctx, conn, asked) {
					_ = conn.Close()
				}
			})
		})
	})
	return r, nil
}

// RegisterMetrics adds the relay's metrics to the registry of one of the gateway's fx applications.
func (r *Relay) RegisterMetrics(reg prometheus.Registerer) error { return r.metrics.Register(reg) }

// Close ends the relay. Call it after the listeners of Attach are closed.
func (r *Relay) Close() {
	_ = r.socket.Close()
	r.tasks.Stop()
}

// Contact returns what the active gateway must store for its standbys. It contains a secret.
func (r *Relay) Contact() []byte {
	encoded, _ := json.Marshal(r.own) // two strings
	return encoded
}

// Attach returns a listener that accepts the connections of socket, and those that standbys relay
// for a configuration key. It returns socket itself if r is nil or does not relay that key.
func (r *Relay) Attach(key string, socket net.Listener) net.Listener {
	if r == nil || r.addresses[key] == "" {
		return socket
	}
	l := newListener(socket)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.attached[key] = l
	return l
}

// deliver serves a standby's request, and reports whether a listener has taken the connection.
func (r *Relay) deliver(ctx context.Context, conn *net.TCPConn, asked request) bool {
	r.mu.Lock()
	l := r.attached[asked.Listener]
	r.mu.Unlock()
	if l == nil || l.open.Err() != nil || confirm(conn) != nil {
		return false
	}
	isWatch := !asked.Client.IsValid() // a watch connection has no client, and stays open as long as the listener does
	if isWatch {
		defer closeAfter(l.open, conn)()
		hold(ctx, conn)
		return false
	}
	return l.offer(relayed{conn, net.TCPAddrFromAddrPort(asked.Client)}, nil)
}

// acceptAll passes connections to take until the socket is closed, or until take declines one. Each needs
// a permit, which take must release. Meanwhile, others wait in the kernel's backlog.
func acceptAll(ctx context.Context, socket net.Listener, permits chan struct{}, take func(*net.TCPConn) bool) {
	for {
		select {
		case permits <- struct{}{}:
		case <-ctx.Done():
			return
		}
		conn, err := socket.Accept()
		switch {
		case errors.Is(err, net.ErrClosed):
			return
		case err != nil:
			<-permits
			if backoff.Sleep(ctx, acceptPause) != nil {
				return
			}
		case !take(conn.(*net.TCPConn)):
			_ = conn.Close()
			return
		}
	}
}

// hold blocks until ctx ends or a watch connection is closed. Nothing is ever sent on such a connection.
func hold(ctx context.Context, conn net.Conn) {
	defer closeAfter(ctx, conn)()
	_, _ = conn.Read(make([]byte, 1))
}

// closeAfter closes a connection when ctx ends, unless stop is called first.
func closeAfter(ctx context.Context, conn net.Conn) (stop func() bool) {
	return context.AfterFunc(ctx, func() { _ = conn.Close() })
}
