package standintest

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/iggykafka/gateway/core/backend/iggy/iggytest/internal/vsrtest"
	"github.com/iggykafka/gateway/core/backend/iggy/iggytest/wiretest"
)

// state010 is the part of a server's state that only server 0.10 has.
type state010 struct {
	sessions sessions
	log      metadataLog
	// cluster returns the nodes. It is nil on a single server.
	cluster func() []Node
	// placed counts the partitions that have got members, and so spreads their primaries.
	placed int
	// changed is closed and replaced at every write, to end waiting polls.
	changed    chan struct{}
	violations []string
}

func newState010(o Options) state010 {
	return state010{
		sessions: sessions{timeout: cmp.Or(o.SessionTimeout, 36*time.Second), byClient: map[[16]byte]*session{}},
		changed:  make(chan struct{}),
	}
}

func (s *state010) notify() {
	close(s.changed)
	s.changed = make(chan struct{})
}

// conn010 is the part of a connection that only server 0.10 has.
type conn010 struct {
	node int // index in the cluster, or anyNode
	// The server's mu guards the next three.
	session *session
	applied uint64 // the node's position in the metadata log, for the current request
	evicted bool

	waits   waits
	sending sync.Mutex // held while a reply is written
}

// handlers010 are those of server 0.9, except where the behavior has changed. Requests for
// sessions and for a partition's log need their frames, and have no handlers.
func handlers010() map[uint32]handler {
	all := handlers09()
	for _, code := range retired {
		delete(all, code)
	}
	maps.Copy(all, map[uint32]handler{
		vsrtest.DescribeOptions:     {false, (*Server).describeOptions010},
		vsrtest.UpdateResource:      {false, (*Server).updateResource},
		vsrtest.CreateGroup:         {false, (*Server).createGroup},
		vsrtest.GetGroups:           {false, (*Server).getGroups},
		vsrtest.GetRoute:            {false, (*Server).getRoute},
		wiretest.GetClusterMetadata: {false, (*Server).getClusterMetadata010},
		wiretest.GetTopic:           {false, (*Server).getTopic010},
		wiretest.CreateTopic:        {false, (*Server).createTopic010},
		wiretest.CreatePartitions:   {false, resizing((*Server).createPartitions)},
		wiretest.DeletePartitions:   {false, resizing((*Server).deletePartitions)},
		wiretest.DeleteToken:        {false, (*Server).deleteToken},
	})
	return all
}

// retired are the requests that UpdateResource has replaced, in the order of its scopes.
var retired = []uint32{wiretest.UpdateTopic, wiretest.UpdateStream, wiretest.UpdateUser}

// formerCode is the code with which server 0.9 does what a request does.
func (r *request) formerCode() uint32 {
	switch {
	case r.polls != nil:
		return wiretest.PollMessages
	case r.code == vsrtest.UpdateResource && len(r.body) > 0 && r.body[0] >= scopeTopic && r.body[0] <= scopeUser:
		return retired[r.body[0]-scopeTopic]
	}
	return r.code
}

// Violations describes the requests that broke a rule of protocol 0.12. The server has
// dropped them, or refused them with status 3.
func (s *Server) Violations() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.violations)
}

// violation records a broken rule, and returns the refusal.
func (s *Server) violation(r *request, rule string) *vsrtest.Reply {
	if v := fmt.Sprintf("code %d: %s", r.code, rule); !slices.Contains(s.violations, v) {
		s.violations = append(s.violations, v)
	}
	return refusal(errInvalidCommand)
}

func refusal(status uint32) *vsrtest.Reply { return &vsrtest.Reply{Status: status} }
func eviction(reason uint8) *vsrtest.Reply { return &vsrtest.Reply{Evicted: reason} }

// respond010 is respond09 for server 0.10.
func (s *Server) respond010(c *conn, r *request, hit *Injected) []byte {
	reply := &vsrtest.Reply{}
	switch {
	case hit.status() == errLifecycleBusy && isMetadataWrite(r.code):
		// This refusal is committed: the same request gets it again.
		r.status = errLifecycleBusy
		reply, hit = s.execute010(c, r, nil), nil
	case hit.executes():
		reply = s.execute010(c, r, hit)
	}
	if reply == nil {
		return nil
	}
	c.evicted = reply.Evicted != 0 && r.code != vsrtest.Register // a refused login can be tried again
	if !reply.Final {
		reply.Commit = c.applied
	}
	return hit.encode(*reply, r)
}

func isMetadataWrite(code uint32) bool {
	return vsrtest.IsWrite(code) && !vsrtest.IsPartitionWrite(code) && code != vsrtest.Register && code != wiretest.LogoutUser
}

// execute010 returns nil if the client gets no reply.
func (s *Server) execute010(c *conn, r *request, hit *Injected) *vsrtest.Reply {
	f, write := r.frame, vsrtest.IsWrite(r.code)
	numbered := write && r.code != vsrtest.Register
	if f.Client == [16]byte{} || write && ((f.Session != 0) != numbered || (f.Number != 0) != numbered) {
		s.violation(r, "no client id, or a session or request number that the operation does not allow")
		return nil
	}
	switch {
	case r.code == wiretest.Ping:
		s.sessions.touch(c.session)
		return &vsrtest.Reply{}
	case r.code == wiretest.LoginUser, r.code == wiretest.LoginWithToken:
		return eviction(vsrtest.MalformedLogin)
	case slices.Contains(retired, r.code):
		return eviction(vsrtest.InvalidOperation)
	case r.code == vsrtest.Register, r.code == vsrtest.BindSession:
		return s.openSession(c, r)
	}
	if refusal := s.admit(c, r); refusal != nil {
		return refusal
	}
	switch {
	case r.code == wiretest.LogoutUser:
		return s.logout010(c)
	case isMetadataWrite(r.code):
		return s.writeMetadata(c, r)
	case !s.permits(c, r):
		return refusal(errUnauthorized)
	case write:
		return s.writePartition(c, r)
	case r.polls != nil:
		return s.poll010(c, r, hit)
	case r.code == vsrtest.GetConsumerOffset:
		return s.getConsumerOffset(c, r)
	}
	status, body := s.execute(c, r)
	return &vsrtest.Reply{Status: status, Body: body}
}

// checkHeader returns the refusal of a header that the manual does not allow.
func (s *Server) checkHeader(r *request) *vsrtest.Reply {
	if stamped := vsrtest.IsWrite(r.code) && !vsrtest.IsPartitionWrite(r.code); stamped == (r.frame.Stamp == [16]byte{}) {
		return s.violation(r, "exactly the session and metadata writes have a stamp")
	}
	if !r.frame.Canonical() {
		return s.violation(r, "wrong operation, or reserved header bytes that are not zero")
	}
	return nil
}

// admit returns the refusal of a request that needs a session, or nil.
func (s *Server) admit(c *conn, r *request) *vsrtest.Reply {
	write := vsrtest.IsWrite(r.code)
	switch live := s.sessions.touch(c.session); {
	case !live && write:
		return eviction(vsrtest.NoSession)
	case !live:
		return refusal(errUnauthenticated)
	case write && (r.frame.Client != c.session.client || r.frame.Session != c.session.epoch):
		return s.violation(r, "the header does not name the connection's session")
	case !s.catchUp(c, r.frame.MetadataOp):
		return refusal(errNotAccepted)
	}
	return s.checkHeader(r)
}

// rewritten holds the operations with which the server confirms some writes.
var rewritten = map[uint32]uint8{
	wiretest.CreateTopic: 64, wiretest.CreatePartitions: 65, vsrtest.DeleteSegments: 68,
	wiretest.UpdateStream: 72, wiretest.UpdateTopic: 73, wiretest.UpdateUser: 74,
}

// deletions take two steps. Only a repetition of the request gets the result.
var deletions = []uint32{wiretest.DeleteStream, wiretest.DeleteTopic, wiretest.DeletePartitions}

func (s *Server) writeMetadata(c *conn, r *request) *vsrtest.Reply {
	nodes := s.nodes()
	switch {
	case c.node != anyNode && !nodes[c.node].Leads:
		return &vsrtest.Reply{Status: errNotPrimary, Committed: true}
	case !canCommit(nodes, c.node, everyNode(nodes)):
		return nil
	}
	if earlier := c.session.receipts.lookUp(r); earlier != nil {
		return earlier
	}
	c.applied = s.log.commit(c.node)
	reply := vsrtest.Reply{Status: errUnauthorized, Commit: c.applied}
	if s.permits(c, r) {
		reply.Status, reply.Body = s.execute(c, r)
	}
	if checkedBeforeCommit(reply.Status) {
		return &reply
	}
	reply.Committed, reply.Final, reply.Operation = true, true, rewritten[r.formerCode()]
	receipt := reply
	if r.code == wiretest.CreateToken && reply.Status == 0 {
		receipt.Status, receipt.Body = errTokenAlreadyExists, nil // the server does not keep the token itself
	}
	c.session.receipts.add(r, receipt)
	s.endSessionsOfLockedOutUsers()
	s.notify()
	if reply.Status == 0 && slices.Contains(deletions, r.code) {
		return &vsrtest.Reply{Status: errNotCommitted, Committed: true}
	}
	return &reply
}
