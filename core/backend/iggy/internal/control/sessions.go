package control

import (
	"sync"
	"time"

	"github.com/google/uuid"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/control/protocol"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/pairs"
)

// sessions is what the controller remembers of each incarnation, beyond the journal. A session
// outlives its member, to refuse delayed calls.
type sessions struct {
	mu  sync.Mutex
	all map[uuid.UUID]*session
}

type session struct {
	// sequence is that of the last ordered call.
	sequence uint64
	// granted is no earlier than the start of any lease of the incarnation.
	granted time.Time
	// heard is when it was last known to run and to reach Iggy.
	heard time.Time
	// ended is true if it gets no further lease and may be removed.
	ended bool
	// contested is when it first asked for the node id or an address of another member.
	contested time.Time
	// snapshot is being loaded by the member, or is nil.
	snapshot   *pairs.Map
	snapshotAt protocol.Position
}

// newSessions assumes that the previous controller has just granted all members a lease.
func newSessions(members []protocol.Member) *sessions {
	s := &sessions{all: map[uuid.UUID]*session{}}
	for _, m := range members {
		s.all[m.Incarnation] = &session{granted: time.Now(), heard: time.Now()}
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

// get returns a copy of a session.
func (s *sessions) get(incarnation uuid.UUID) session {
	s.mu.Lock()
	defer s.mu.Unlock()
	if found := s.all[incarnation]; found != nil {
		return *found
	}
	return session{}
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

// grant records a new lease, unless the session has ended. lag is protocol.RenewRequest.Lag.
func (s *sessions) grant(incarnation uuid.UUID, lag time.Duration) error {
	return s.with(incarnation, func(s *session) error {
		if s.ended {
			return protocol.ErrNotMember
		}
		s.granted, s.heard = time.Now(), time.Now().Add(-lag)
		return nil
	})
}

// end ends a session if it is due, and reports whether this call did.
func (s *sessions) end(incarnation uuid.UUID, due func(*session) bool) (ended bool) {
	_ = s.with(incarnation, func(s *session) error {
		if ended = !s.ended && due(s); ended {
			s.ended, s.snapshot = true, nil
		}
		return nil
	})
	return ended
}
