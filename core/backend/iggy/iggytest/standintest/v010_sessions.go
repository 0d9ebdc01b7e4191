package standintest

import (
	"slices"
	"time"

	"github.com/iggykafka/gateway/core/backend/iggy/iggytest/internal/vsrtest"
)

// session outlives its connections, and restarts of the server.
type session struct {
	client   [16]byte
	epoch    uint64 // the position of its registration in the metadata log
	secret   string
	user     *user
	lastSeen time.Time
	ended    bool
	receipts receipts // of metadata writes
	waiting  int      // polls
}

// sessions holds the sessions that have not ended.
type sessions struct {
	timeout  time.Duration
	byClient map[[16]byte]*session
	// retiring counts the ended sessions that still take capacity. They are retired one at a time.
	retiring      int
	retiringSince time.Time
}

// live reports whether there is a session, and ends it if it has timed out.
func (t *sessions) live(s *session) bool {
	if s != nil && !s.ended && time.Since(s.lastSeen) > t.timeout {
		t.end(s)
	}
	return s != nil && !s.ended
}

// touch is live for a session from which a request has come.
func (t *sessions) touch(s *session) bool {
	if !t.live(s) {
		return false
	}
	s.lastSeen = time.Now()
	return true
}

func (t *sessions) end(s *session) {
	if t.retiring++; t.retiring == 1 {
		t.retiringSince = time.Now()
	}
	s.ended = true
	delete(t.byClient, s.client)
}

const (
	// maxSessions includes the ended ones that are not retired yet.
	maxSessions = 8192
	// retireTime is how long one partition takes to retire one session.
	retireTime = time.Second / 1300
)

// full reports whether there is no capacity for another session.
func (t *sessions) full(partitions int) bool {
	for now, each := time.Now(), time.Duration(partitions)*retireTime; t.retiring > 0 && now.Sub(t.retiringSince) >= each; t.retiring-- {
		t.retiringSince = t.retiringSince.Add(each)
	}
	return len(t.byClient)+t.retiring >= maxSessions
}

// restarted gives all clients the whole timeout to come back.
func (t *sessions) restarted() {
	for _, s := range t.byClient {
		s.lastSeen = time.Now()
	}
}

// Sessions returns the number of sessions that server 0.10 holds.
func (s *Server) Sessions() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, session := range s.sessions.byClient {
		s.sessions.live(session)
	}
	return len(s.sessions.byClient)
}

// ExpireSessions makes all sessions of server 0.10 time out.
func (s *Server) ExpireSessions() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, session := range s.sessions.byClient {
		s.sessions.end(session)
		s.notify()
	}
}

func (s *Server) endSessionsOfLockedOutUsers() {
	for _, session := range s.sessions.byClient {
		if u := session.user; u.status == inactive || s.users.get(u.id) != u {
			s.sessions.end(session)
		}
	}
}

const secretSize = 32

// openSession handles a registration or a bind.
func (s *Server) openSession(c *conn, r *request) *vsrtest.Reply {
	body := &reader{rest: r.body}
	if refusal := s.checkVersion(body); refusal.Evicted != 0 {
		return &refusal
	}
	if refusal := s.checkHeader(r); refusal != nil {
		return refusal
	}
	find := s.register010
	if r.code == vsrtest.BindSession {
		find = s.bind
	}
	session, refusal := find(c, r, body)
	if refusal != nil {
		return refusal
	}
	c.session, c.user, session.lastSeen = session, session.user.id, time.Now()
	return &vsrtest.Reply{Body: s.describeSession(c.user, session.epoch), Final: r.code == vsrtest.Register, Commit: session.epoch}
}

// register010 finds the same session for a repeated registration.
func (s *Server) register010(c *conn, r *request, body *reader) (*session, *vsrtest.Reply) {
	secret := string(body.take(secretSize))
	if body.failed != 0 {
		return nil, eviction(vsrtest.MalformedLogin)
	}
	u, reason := s.authenticate(body)
	known := s.sessions.byClient[r.frame.Client]
	switch {
	case reason != 0:
		return nil, eviction(reason)
	case !s.reachesLeader(c):
		return nil, refusal(errNotAccepted)
	case !s.sessions.live(known) && s.sessions.full(len(slices.Collect(s.partitions))):
		return nil, refusal(errNotAccepted)
	case !s.sessions.live(known):
		known = &session{client: r.frame.Client, epoch: s.log.commit(c.node), secret: secret, user: u}
		s.sessions.byClient[known.client] = known
	case known.secret != secret || known.user != u:
		return nil, refusal(errUnauthenticated)
	}
	return known, nil
}

// bind accepts the session number 0 from a client whose registration got no reply.
func (s *Server) bind(c *conn, r *request, body *reader) (*session, *vsrtest.Reply) {
	client, epoch, position, secret := body.take(16), body.u64(), body.u64(), string(body.take(secretSize))
	if body.failed != 0 {
		return nil, s.violation(r, "truncated body")
	}
	known := s.sessions.byClient[[16]byte(client)]
	switch {
	case !s.sessions.live(known), known.secret != secret, epoch != 0 && epoch != known.epoch:
		return nil, refusal(errUnauthenticated)
	case !s.catchUp(c, max(position, known.epoch)):
		return nil, refusal(errNotAccepted)
	}
	return known, nil
}

func (s *Server) logout010(c *conn) *vsrtest.Reply {
	if !s.reachesLeader(c) {
		return refusal(errNotAccepted)
	}
	s.sessions.end(c.session)
	c.session, c.user = nil, noUser
	s.notify()
	return &vsrtest.Reply{Final: true, Commit: s.log.commit(c.node)}
}

// keptReceipts is the number of replies that the server keeps for a session in each log.
const keptReceipts = 5

// receipts are the replies to a session's last writes to one log, oldest first.
type receipts []receipt

type receipt struct {
	number uint64
	code   uint32
	reply  vsrtest.Reply
}

// lookUp returns the reply to a request that must not be executed, or nil for a new one.
// The body does not matter: a reused number gets the earlier result.
func (all receipts) lookUp(r *request) *vsrtest.Reply {
	if len(all) == 0 || r.frame.Number > all[len(all)-1].number {
		return nil
	}
	for _, earlier := range all {
		switch {
		case earlier.number != r.frame.Number:
		case earlier.code != r.code:
			return refusal(errInvalidCommand)
		default:
			return &earlier.reply
		}
	}
	return refusal(errRequestTooOld)
}

func (all *receipts) add(r *request, reply vsrtest.Reply) {
	*all = append((*all)[max(0, len(*all)-keptReceipts+1):], receipt{r.frame.Number, r.code, reply})
}
