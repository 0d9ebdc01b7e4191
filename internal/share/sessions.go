package share

import (
	"context"
	"math"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/iggykafka/gateway/core/backend"
)

// The session epochs that open and close a share session.
const (
	OpenEpoch  = 0
	CloseEpoch = -1
)

const (
	maxSessions = 10_000
	// maxSessionBytes bounds the names and partitions of all sessions.
	maxSessionBytes = 64 << 20
	partitionBytes  = 20
)

// Sessions holds the share sessions. A session remembers which partitions a member fetches, and
// orders its requests. The errors are *kerr.Error.
type Sessions struct {
	closed func(Member)

	mu    sync.Mutex
	open  map[Member]*session
	bytes int
}

type session struct {
	epoch int32 // of the next request
	// partitions is replaced, never modified.
	partitions []backend.Partition
	// unbind stops watching the connection.
	unbind func() bool
}

func newSessions(closed func(Member)) *Sessions {
	return &Sessions{closed: closed, open: map[Member]*session{}}
}

func sessionBytes(m Member, partitions int) int {
	return len(m.Group) + len(m.ID) + partitionBytes*partitions
}

// Open starts a session that is closed when conn ends, and returns its partitions. It replaces an
// earlier session of the member, whose locks it keeps.
func (s *Sessions) Open(conn context.Context, m Member, partitions []backend.Partition) ([]backend.Partition, error) {
	opened := &session{epoch: 1, partitions: merge(nil, partitions, nil)}
	size := sessionBytes(m, len(opened.partitions))
	s.mu.Lock()
	defer s.mu.Unlock()
	s.remove(m)
	if len(s.open) >= maxSessions || s.bytes+size > maxSessionBytes {
		return nil, kerr.ShareSessionLimitReached
	}
	s.open[m], s.bytes = opened, s.bytes+size
	opened.unbind = context.AfterFunc(conn, func() { s.closeIf(m, func(present *session) bool { return present == opened }) })
	return opened.partitions, nil
}

// Continue admits a later request of a session, and returns the session's partitions after its
// changes. After a request with CloseEpoch, the caller calls Close.
func (s *Sessions) Continue(m Member, epoch int32, add, forget []backend.Partition) ([]backend.Partition, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	present := s.open[m]
	switch {
	case epoch == OpenEpoch:
		return nil, kerr.InvalidShareSessionEpoch
	case present == nil:
		return nil, kerr.ShareSessionNotFound
	case epoch == CloseEpoch:
		return nil, nil
	case epoch != present.epoch:
		return nil, kerr.InvalidShareSessionEpoch
	}
	partitions := merge(present.partitions, add, forget)
	growth := partitionBytes * (len(partitions) - len(present.partitions))
	if s.bytes+growth > maxSessionBytes {
		return nil, kerr.ShareSessionLimitReached
	}
	present.partitions, present.epoch, s.bytes = partitions, epoch%math.MaxInt32+1, s.bytes+growth
	return partitions, nil
}

// Close ends a member's session.
func (s *Sessions) Close(m Member) { s.closeIf(m, func(*session) bool { return true }) }

func (s *Sessions) closeIf(m Member, matches func(*session) bool) {
	s.mu.Lock()
	defer s.mu.Unlock() // a new session of the member must not lose its locks
	if present := s.open[m]; present != nil && matches(present) {
		s.remove(m)
		s.closed(m)
	}
}

func (s *Sessions) remove(m Member) {
	if present := s.open[m]; present != nil {
		present.unbind()
		s.bytes -= sessionBytes(m, len(present.partitions))
		delete(s.open, m)
	}
}

// merge returns the distinct partitions of present and add that are not in forget, in order.
func merge(present, add, forget []backend.Partition) []backend.Partition {
	if len(add)+len(forget) == 0 {
		return present
	}
	seen := make(map[backend.Partition]bool, len(present))
	for _, p := range forget {
		seen[p] = true
	}
	return slices.Clone(slices.DeleteFunc(slices.Concat(present, add), func(p backend.Partition) bool {
		drop := seen[p]
		seen[p] = true
		return drop
	}))
}
