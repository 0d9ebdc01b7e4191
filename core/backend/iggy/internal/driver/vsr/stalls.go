package vsr

import (
	"errors"
	"sync"
	"time"

	ierror "github.com/apache/iggy/foreign/go/errors"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
)

// A partition of a cluster can stop committing while all nodes respond, as after an election that a returning node has
// forced. No client can start another election, so an operator has to restart the partition's primary. That need not be
// the metadata leader. The driver can name it, because only the primary accepts writes.

const (
	// stallLogInterval is the least time between two log lines about one node.
	stallLogInterval = time.Minute
	// stallExpiry is the pause between two uncommitted writes after which the second begins a new stall. Callers keep
	// retrying during a stall. So a long pause means that the partition was idle, or that another gateway has led it.
	stallExpiry = 15 * time.Minute
)

// stall is a period in which one node has accepted a partition's writes, and committed none of them.
type stall struct {
	mu            sync.Mutex
	node          string    // its address, or "" if there is no stall
	since, latest time.Time // the times of the first and the last uncommitted write
}

// extend records an uncommitted write, and returns how long the stall has lasted.
func (s *stall) extend(node string, now time.Time) time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.node != node || now.Sub(s.latest) >= stallExpiry {
		s.node, s.since = node, now
	}
	s.latest = now
	return now.Sub(s.since)
}

// end records a commit.
func (s *stall) end() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.node = ""
}

// stallReporter logs the nodes whose stalls outlast an election. It is safe for concurrent use.
type stallReporter struct {
	log      *zap.Logger
	election time.Duration

	mu       sync.Mutex
	loggedAt map[string]time.Time // by node
}

func newStallReporter(log *zap.Logger, election time.Duration) *stallReporter {
	return &stallReporter{log: log, election: election, loggedAt: map[string]time.Time{}}
}

// observe records the result of a write to a partition at a node, and logs an error if a stall has lasted too long.
func (r *stallReporter) observe(p partition, s *stall, node string, result error) {
	if result == nil {
		s.end()
		return
	}
	if !isUncommitted(result) {
		return
	}
	now := time.Now()
	lasted := s.extend(node, now)
	if lasted < r.election || !r.allow(node, now) {
		return
	}
	r.log.Error("an Iggy node accepts a partition's writes, but does not commit them; see \"Restart a stalled Iggy node\" in docs/troubleshooting/recovery.md",
		zap.String("address", node), zap.String("stream", p.topic.Stream), zap.String("topic", p.topic.Name), zap.Uint32("partition", p.id),
		zap.Duration("for", lasted.Round(time.Second)))
}

// allow limits the log lines about a node, which can have thousands of stalled partitions.
func (r *stallReporter) allow(node string, now time.Time) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if now.Sub(r.loggedAt[node]) < stallLogInterval {
		return false
	}
	r.loggedAt[node] = now
	return true
}

// isUncommitted reports whether the driver or the node has given up waiting for the commit of a write.
func isUncommitted(err error) bool {
	u := driver.AsUnanswered(err)
	return u != nil && (errors.Is(u.Cause, driver.ErrTimeout) || driver.Code(u.Cause) == ierror.TransientNotCommittedCode)
}
