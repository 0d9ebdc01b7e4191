package control

import (
	"sync"
	"time"

	"github.com/google/uuid"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/control/protocol"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/lease"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/pairs"
)

// sessions has what the controller keeps in memory about each incarnation that has called it. A session stays after its
// member has been removed, so that the member's delayed calls can still be refused. Nothing bounds a call's delay, so
// sessions last as long as the controller. That costs a few hundred bytes for each start of a gateway.
type sessions struct {
	mu  sync.Mutex
	all map[uuid.UUID]*session
}

type session struct {
	lease.Monitor
	// connections are the member's connections to Iggy, as of its last renewal. failure is the error of the last probe.
	connections []string
	failure     error
	// reachableNodes is from its last renewal too. fewerSince is when another member began to reach more, or zero.
	reachableNodes int
	fewerSince     time.Time
	// sequence is the sequence number of the last ordered call that was accepted.
	sequence uint64
	// contested is when the incarnation first asked for another member's node ID or address; see Controller.outlives.
	contested time.Time
	// snapshot is the content that the member is loading page by page, or nil. snapshotAt is its position.
	snapshot   *pairs.Map
	snapshotAt protocol.Position
}

// newSessions assumes that the previous controller has just granted all members a lease.
func newSessions(members []protocol.Member) *sessions {
	s := &sessions{all: map[uuid.UUID]*session{}}
	for _, m := range members {
		s.all[m.Incarnation] = &session{Monitor: lease.NewMonitor(time.Now())}
	}
	return s
}

// with calls f with exclusive access to an incarnation's session, and returns its error.
func (s *sessions) with(incarnation uuid.UUID, f func(*session) error) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.all[incarnation] == nil {
		s.all[incarnation] = &session{}
	}
	return f(s.all[incarnation])
}

// update is with for a change that cannot fail. It returns a copy of the session.
func (s *sessions) update(incarnation uuid.UUID, change func(*session)) (changed session) {
	_ = s.with(incarnation, func(s *session) error {
		change(s)
		changed = *s
		return nil
	})
	return changed
}

// get returns a copy of a session.
func (s *sessions) get(incarnation uuid.UUID) session {
	s.mu.Lock()
	defer s.mu.Unlock()
	if found := s.all[incarnation]; found != nil {
		return *found
	}
	return session{}
}

// ended reports whether an incarnation gets no further lease, and may be removed.
func (s *sessions) ended(incarnation uuid.UUID) bool {
	found := s.get(incarnation)
	return found.Ended()
}

// order accepts an ordered call, unless a later one has been accepted.
func (s *sessions) order(h protocol.Header) error {
	return s.with(h.Incarnation, func(s *session) error {
		if h.Sequence <= s.sequence {
			return protocol.ErrOvertaken
		}
		s.sequence = h.Sequence
		return nil
	})
}

// grant records a new lease, unless the session has ended.
func (s *sessions) grant(r protocol.RenewRequest) error {
	return s.with(r.Incarnation, func(s *session) error {
		if !s.Renew(time.Now(), r.Lag) {
			return protocol.ErrNotMember
		}
		s.connections, s.reachableNodes = r.Connections, r.ReachableNodes
		return nil
	})
}
