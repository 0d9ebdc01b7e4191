package standintest

import (
	"crypto/tls"
	"net"
	"sync"
	"time"
)

// life is one run of the server, from Start to Stop or Kill. It owns the listener and the connections.
type life struct {
	server   *Server
	listener net.Listener
	done     chan struct{} // closed when it is over
	wg       sync.WaitGroup

	mu    sync.Mutex
	over  bool
	conns map[*conn]struct{}
}

func newLife(s *Server, listener net.Listener) *life {
	return &life{server: s, listener: listener, done: make(chan struct{}), conns: map[*conn]struct{}{}}
}

func (l *life) accept() {
	for {
		socket, err := l.listener.Accept()
		if err != nil {
			return
		}
		if !l.serve(&conn{Conn: socket, life: l, server: l.server, conn010: conn010{node: anyNode}}) {
			_ = socket.Close()
		}
	}
}

// serve starts the goroutine of a connection, or returns false if the life is over. A paused server does not list or
// read the connection until it resumes.
func (l *life) serve(c *conn) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.over {
		return false
	}
	l.conns[c] = struct{}{}
	l.wg.Go(func() {
		defer l.forget(c)
		if l.server.awake(l) {
			c.run()
		}
	})
	return true
}

func (l *life) forget(c *conn) {
	_ = c.Close()
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.conns, c)
}

func (l *life) all() []*conn {
	l.mu.Lock()
	defer l.mu.Unlock()
	all := make([]*conn, 0, len(l.conns))
	for c := range l.conns {
		all = append(all, c)
	}
	return all
}

// end closes the listener and all connections, and waits for their goroutines.
func (l *life) end() {
	l.mu.Lock()
	l.over = true
	l.mu.Unlock()
	close(l.done)
	_ = l.listener.Close()
	for _, c := range l.all() {
		_ = c.Close()
	}
	l.wg.Wait()
}

// farewell limits two waits in disconnect: for the requests in progress, and for the write to each client.
const farewell = 100 * time.Millisecond

// disconnect sends the error "disconnected" to every idle client, as server 0.8 does at a graceful shutdown. A client
// may already have its response while its connection still counts as busy, so disconnect waits briefly for busy ones.
func (l *life) disconnect() {
	by := time.Now().Add(farewell)
	for _, c := range l.all() {
		for c.isBusy() && time.Now().Before(by) {
			time.Sleep(time.Millisecond)
		}
		c.stateMu.Lock()
		_ = c.SetWriteDeadline(time.Now().Add(farewell))
		if !c.busy {
			c.dismissed = true
			_, _ = c.Write(frame(errDisconnected, nil))
		}
		c.stateMu.Unlock()
	}
}

// Serve takes over a connection that a node has accepted.
func (s *Server) Serve(socket net.Conn, node int) {
	if s.options.TLS != nil {
		socket = tls.Server(socket, s.options.TLS)
	}
	if l := s.current(); l == nil || !l.serve(&conn{Conn: socket, life: l, server: s, conn010: conn010{node: node}}) {
		_ = socket.Close()
	}
}

// join adds a new connection to the list of clients. It returns false if the server has stopped.
func (s *Server) join(c *conn) bool {
	if !s.lock(c.life) {
		return false
	}
	defer s.mu.Unlock()
	s.sessions.lastClient++
	c.id, c.user = s.sessions.lastClient, noUser
	s.sessions.clients[c.id] = c
	return true
}

// leave removes a connection from that list, after the server has finished with all its requests.
func (s *Server) leave(c *conn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.sessions.clients, c.id)
}
