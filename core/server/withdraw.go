package server

import (
	"net"
	"sync"
	"time"

	"go.uber.org/zap"

	"github.com/iggykafka/gateway/internal/util/backoff"
)

// A store is stranded if it cannot work again without an operator. The gateway must then get rid of its clients: the
// volume may already have moved to a spare gateway, and a client looks up the address again only once it has lost its
// connection. The server therefore withdraws: it closes its connections and listening sockets, so that clients and
// load balancers are refused. The process keeps running to report the cause, and listens again if the store works
// after all.

// withdrawInterval is how often the server asks whether it must withdraw.
const withdrawInterval = time.Second

// watchForStranding makes the listening sockets pausable, and starts to poll the store's state. It must be called
// before the listeners accept.
func (s *Server) watchForStranding() {
	var sockets []*pausableListener
	for _, l := range s.listeners {
		listenAgain := func(address string) (net.Listener, error) {
			return listen(s.drain, s.with.network, l.cfg.Section+"listen", address)
		}
		socket := newPausableListener(l.ln, listenAgain)
		l.ln = socket
		sockets = append(sockets, socket)
		if l.ipv6 != nil {
			second := newPausableListener(l.ipv6, listenAgain)
			second.optional = true
			l.ipv6 = second
			sockets = append(sockets, second)
		}
	}
	s.running.Go(func() { s.withdrawWhileStranded(sockets) })
}

// withdrawWhileStranded runs until the shutdown. sockets are those of all listeners.
func (s *Server) withdrawWhileStranded(sockets []*pausableListener) {
	for backoff.Sleep(s.drain, withdrawInterval) == nil {
		if cause := s.with.stranded(); cause != nil {
			s.withdraw(sockets, cause)
		} else if s.withdrawn.Load() {
			s.resume(sockets)
		}
	}
}

// withdraw closes all sockets and connections. It runs at every poll while the store is stranded, so it also closes a
// connection that was just being accepted the last time.
func (s *Server) withdraw(sockets []*pausableListener, cause error) {
	if !s.withdrawn.Swap(true) {
		s.log.Error("closing all connections and listeners, so that clients look for another gateway", zap.Error(cause))
	}
	for _, socket := range sockets {
		socket.pause()
	}
	s.each(func(c *conn) {
		c.socket.Conn.Close()
		c.cancel()
	})
}

func (s *Server) resume(sockets []*pausableListener) {
	for _, socket := range sockets {
		if err := socket.resume(); err != nil && !socket.optional {
			s.noResumeLog.Do(func() { s.log.Error("cannot listen again; will retry", zap.Error(err)) })
			return
		}
	}
	s.withdrawn.Store(false)
	s.log.Info("accepting connections again")
}

// pausableListener is a socket that can be closed for a time. Accept waits meanwhile.
type pausableListener struct {
	addr   net.Addr
	listen func(address string) (net.Listener, error)
	// optional is set if the server can do without the socket.
	optional bool

	mu      sync.Mutex
	changed sync.Cond
	socket  net.Listener // nil while it is paused or closed
	closed  bool
}

func newPausableListener(socket net.Listener, listen func(address string) (net.Listener, error)) *pausableListener {
	l := &pausableListener{addr: socket.Addr(), listen: listen, socket: socket}
	l.changed.L = &l.mu
	return l
}

func (l *pausableListener) Addr() net.Addr { return l.addr }

func (l *pausableListener) Accept() (net.Conn, error) {
	for {
		socket := l.await()
		if socket == nil {
			return nil, net.ErrClosed
		}
		// If Accept has failed because pause closed the socket, wait for the next socket and try again.
		if nc, err := socket.Accept(); err == nil || l.await() == socket {
			return nc, err
		}
	}
}

// await returns the socket once there is one, or nil after Close.
func (l *pausableListener) await() net.Listener {
	l.mu.Lock()
	defer l.mu.Unlock()
	for l.socket == nil && !l.closed {
		l.changed.Wait()
	}
	return l.socket
}

func (l *pausableListener) pause() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.socket != nil {
		l.socket.Close()
		l.socket = nil
	}
}

func (l *pausableListener) resume() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.socket != nil || l.closed {
		return nil
	}
	socket, err := l.listen(l.addr.String())
	if err != nil {
		return err
	}
	l.socket = socket
	l.changed.Broadcast()
	return nil
}

func (l *pausableListener) Close() error {
	l.mu.Lock()
	l.closed = true
	l.mu.Unlock()
	l.pause()
	l.changed.Broadcast()
	return nil
}
