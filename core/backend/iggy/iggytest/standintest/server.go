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

// Options say how a server is.
type Options struct {
	// Username and Password are those of the root user.
	Username, Password string
	// TLS has the server speak TLS when it is set.
	TLS *tls.Config
	// SegmentSize is the least size of a topic that has one, in bytes; 0 is
	// Iggy's default of 1 GiB.
	SegmentSize uint64
	// LoseOnKill is how many messages each partition loses when the server is
	// killed, as a server does that does not save every message.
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
	// ReadErrors makes server 0.10 refuse a poll that starts at a corrupt batch, with status
	// 4011. Otherwise that poll is empty.
	ReadErrors bool
	// Network replaces the operating system's.
	Network network.Network
}

const defaultSegmentSize = 1 << 30

// Server is a stand-in. Its methods are safe for concurrent use.
type Server struct {
	options  Options
	port     porttest.Reservation
	handlers map[uint32]handler

	// lives is held while the server starts or ends.
	lives sync.Mutex

	// mu also guards the parts below, except the faults, so that each request is atomic. Their
	// exported methods take it, and the others need it.
	mu     sync.Mutex
	starts uint32        // lives that have begun
	life   *life         // nil while it does not run
	gate   chan struct{} // not nil while it is paused; closed when it goes on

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

// New returns a server that does not run yet. Close ends it.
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
	s.accounts = &accounts{options: o, tokens: map[string]token{}}
	s.accounts.users.add(&user{id: rootUser, name: o.Username, password: o.Password, status: active, permissions: rootPermissions, created: stamp().now})
	s.cluster = &cluster{mu: &s.mu, options: o, address: s.Address(), disk: s.disk, changes: s.changes}
	s.catalog = &catalog{mu: &s.mu, options: o, disk: s.disk, cluster: s.cluster, accounts: s.accounts}
	s.sessions = &sessions{
		mu: &s.mu, options: o, accounts: s.accounts, cluster: s.cluster, disk: s.disk, rules: s.rules, changes: s.changes, clients: map[uint32]*conn{},
		sessionTable: sessionTable{timeout: cmp.Or(o.SessionTimeout, 36*time.Second), byClient: map[[16]byte]*session{}},
	}
	s.logs = &logs{options: o, disk: s.disk, cluster: s.cluster, sessions: s.sessions, rules: s.rules, changes: s.changes, hang: s.pause}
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

// Address is host:port, the same in every life.
func (s *Server) Address() string { return s.port.String() }

// Start has the server accept connections, over the state that it had.
func (s *Server) Start() error {
	s.lives.Lock()
	defer s.lives.Unlock()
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

// Kill ends the server where it stands: connections are cut, and what was not
// executed never is. It returns when nothing of the server runs.
func (s *Server) Kill() {
	s.lives.Lock()
	defer s.lives.Unlock()
	if s.end() == nil {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.disk.ended(true)
}

// Stop ends the server in order: clients are told that they are disconnected.
func (s *Server) Stop() {
	s.lives.Lock()
	defer s.lives.Unlock()
	s.Resume()
	if l := s.current(); l != nil && !s.options.Build.is09() {
		l.disconnect()
	}
	s.end()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.disk.ended(false)
}

// Close ends the server for good.
func (s *Server) Close() {
	s.Kill()
	s.port.Release()
}

// end ends the life that runs, if any, and waits for its goroutines.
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

// Pause stops the server where it stands: connections stay open and silent, and
// new ones are taken by the kernel. Nothing is executed after it has returned.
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

// Resume lets a paused server go on.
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

// awake waits while the server is paused, and says whether l still lives.
func (s *Server) awake(l *life) bool {
	if !s.lock(l) {
		return false
	}
	s.mu.Unlock()
	return true
}

// lock takes mu when the server is not paused; false, without mu, when l is
// over.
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
