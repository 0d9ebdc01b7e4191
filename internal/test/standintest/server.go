package standintest

import (
	"cmp"
	"crypto/tls"
	"errors"
	"sync"
	"time"

	"github.com/iggykafka/gateway/internal/test/porttest"
	"github.com/iggykafka/gateway/internal/util/network"
)

// Options configures a fake server.
type Options struct {
	// Username and Password are those of the root user.
	Username, Password string
	// TLS, if not nil, makes the server accept only TLS connections.
	TLS *tls.Config
	// SegmentSize is the size of a segment in bytes, which is also the lowest size limit that a topic may
	// have. 0 means Iggy's default of 1 GiB.
	SegmentSize uint64
	// Proxied makes the server report its clients under the IP address of a proxy.
	Proxied bool
	// LoseOnKill is the number of messages that each partition loses from its end when the server is killed.
	// It imitates a server that buffers messages before it saves them.
	LoseOnKill int
	// Build is the server to imitate. Server 0.9 ignores SegmentSize, which is a topic
	// option there.
	Build Build
	// Clustered makes server 0.9.0 or 0.10 hold the state of a cluster. It skips no offsets, and a
	// kill, which stands for that of all nodes, loses the last send to each topic whose
	// durability is not "persisted".
	Clustered bool
	// Protocol, unless it is 0, replaces the version that server 0.9 or 0.10 accepts:
	// major<<20 | minor<<10 | patch.
	Protocol uint32
	// OldestProtocol, unless it is 0, makes it accept all versions from there up to Protocol.
	OldestProtocol uint32
	// SessionTimeout is how long a session of server 0.10 lasts without a request; 0 is
	// Iggy's default of 36 s.
	SessionTimeout time.Duration
	// PartitionLimit, unless it is 0, is the number of partitions that server 0.10 allows in all.
	PartitionLimit int
	// Network, if not nil, replaces the operating system's network, for example with a simulated one.
	Network network.Network
}

const defaultSegmentSize = 1 << 30

// Server is a fake Iggy server that runs inside the test's process. Its methods are safe for concurrent use.
type Server struct {
	options  Options
	port     porttest.Reservation
	handlers map[uint32]handler

	// startStop serializes Start, Stop and Kill.
	startStop sync.Mutex

	// mu guards the next three fields. It also guards the embedded parts, except faults, hashing and slowDisk, so
	// that each request is atomic. Their exported methods lock it, and the others expect it to be held.
	mu     sync.Mutex
	starts uint32        // how often the server has been started
	life   *life         // the current run, or nil while the server is stopped
	gate   chan struct{} // not nil while the server is paused; closed when it resumes

	*disk
	*sessions
	*cluster
	*catalog
	*rules
	faults
	hashing
	slowDisk
	accounts *accounts
	logs     *logs
	changes  *changes
}

// New reserves a port, and returns a server that is not running yet. Call [Server.Start] to run it, and
// [Server.Close] to free the port.
func New(o Options) (*Server, error) {
	if o.SegmentSize == 0 {
		o.SegmentSize = defaultSegmentSize
	}
	port, err := porttest.ReserveOn(o.Network)
	if err != nil {
		return nil, err
	}
	s := &Server{options: o, port: port, changes: &changes{next: make(chan struct{})}}
	s.disk = &disk{mu: &s.mu, options: o}
	s.rules = &rules{mu: &s.mu}
	s.accounts = &accounts{options: o, disk: s.disk, tokens: map[string]token{}}
	s.accounts.users.add(&user{id: rootUser, name: o.Username, password: o.Password, status: active, permissions: rootPermissions, created: stamp().now})
	s.cluster = &cluster{mu: &s.mu, options: o, address: s.Address(), disk: s.disk, changes: s.changes}
	s.catalog = &catalog{mu: &s.mu, options: o, disk: s.disk, cluster: s.cluster, accounts: s.accounts}
	s.sessions = &sessions{
		mu: &s.mu, options: o, accounts: s.accounts, cluster: s.cluster, disk: s.disk, rules: s.rules, changes: s.changes, clients: map[uint32]*conn{},
		sessionTable: sessionTable{timeout: cmp.Or(o.SessionTimeout, 36*time.Second), byClient: map[[16]byte]*session{}},
	}
	s.logs = &logs{options: o, disk: s.disk, cluster: s.cluster, sessions: s.sessions, rules: s.rules, changes: s.changes, exit: s.exit}
	switch {
	case o.Build.is010():
		s.handlers = s.handlers010()
	case o.Build.is09():
		s.handlers = s.handlers09()
	default:
		s.handlers = s.handlers08()
	}
	return s, nil
}

// Address returns the server's host:port, which stays the same across restarts.
func (s *Server) Address() string { return s.port.String() }

// Start makes the server accept connections. After Stop or Kill, it continues with the data that survived. It
// fails if the server is already running.
func (s *Server) Start() error {
	s.startStop.Lock()
	defer s.startStop.Unlock()
	if s.current() != nil {
		return errors.New("standintest: the server runs already")
	}
	listener, err := s.port.Listen()
	if err != nil {
		return err
	}
	if s.options.TLS != nil {
		listener = tls.NewListener(listener, s.options.TLS)
	}
	l := newLife(s, listener)
	s.mu.Lock()
	s.accounts.dropExpiredTokens()
	if !s.options.Build.is09() {
		s.disk.restore()
	}
	s.disk.reopen()
	s.sessions.restarted()
	s.starts++
	s.life = l
	s.mu.Unlock()
	l.wg.Go(l.accept)
	return nil
}

func (s *Server) current() *life {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.life
}

// Kill simulates a crash. It closes all connections, drops the requests that have not been executed, and waits
// for the server's goroutines.
func (s *Server) Kill() {
	s.startStop.Lock()
	defer s.startStop.Unlock()
	if s.end() == nil {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.disk.ended(true)
}

// Stop shuts the server down gracefully, so no data is lost. Server 0.8 first tells its clients that they are
// disconnected.
func (s *Server) Stop() {
	s.startStop.Lock()
	defer s.startStop.Unlock()
	s.Resume()
	if l := s.current(); l != nil && !s.options.Build.is09() {
		l.disconnect()
	}
	s.end()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.disk.ended(false)
}

// Close kills the server and frees its port. The server must not be started again.
func (s *Server) Close() {
	s.Kill()
	s.port.Release()
}

// end ends the current run, waits for its goroutines and returns it. It returns nil if the server is not
// running.
func (s *Server) end() *life {
	s.mu.Lock()
	l := s.life
	s.life = nil
	s.open()
	s.mu.Unlock()
	if l != nil {
		l.end()
	}
	return l
}

// Pause freezes the server, as SIGSTOP does. Clients can still connect and their connections stay open, but no
// request is executed until [Server.Resume].
func (s *Server) Pause() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.pause()
}

func (s *Server) pause() {
	if s.gate == nil {
		s.gate = make(chan struct{})
	}
}

// exit imitates the end of server 0.9 or 0.10 after a write to a full disk. As with a real server, the test has to call
// Kill before Start.
func (s *Server) exit() {
	s.pause()
	_ = s.life.listener.Close()
	for _, c := range s.life.all() {
		_ = c.Close()
	}
}

// Resume lets a paused server continue.
func (s *Server) Resume() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.open()
}

func (s *Server) open() {
	if s.gate != nil {
		close(s.gate)
		s.gate = nil
	}
}

// awake waits while the server is paused, and reports whether l is still the current run.
func (s *Server) awake(l *life) bool {
	if !s.lock(l) {
		return false
	}
	s.mu.Unlock()
	return true
}

// lock waits while the server is paused, and then locks mu. If the run l has ended, it returns false without
// the lock.
func (s *Server) lock(l *life) bool {
	for {
		s.mu.Lock()
		if s.life != l {
			s.mu.Unlock()
			return false
		}
		gate := s.gate
		if gate == nil {
			return true
		}
		s.mu.Unlock()
		select {
		case <-gate:
		case <-l.done:
		}
	}
}
