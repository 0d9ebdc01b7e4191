package watchdog

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/errcode"
	"github.com/iggykafka/gateway/internal/common/problem"
)

const (
	// overdue is the age from which a call counts as failing, whatever its client's timeout.
	overdue ticks = 5
	// grace is how long something must keep failing to be a problem.
	grace ticks = 30
	// quiet is how long no write may fail before a dry run ends a problem.
	quiet ticks = 20
	// probeInterval is the pause before each probe of a suspect.
	probeInterval ticks = 5
)

var (
	errOverdue  = errors.New("the backend does not respond")
	errPanicked = errors.New("the backend has panicked")
	// errInconclusive is the result of a call that has neither failed nor reached the storage.
	errInconclusive = errors.New("inconclusive")
)

// failureCodes are those that clients get from a backend that does not work.
var failureCodes = []int16{kerr.NotLeaderForPartition.Code, kerr.RequestTimedOut.Code, kerr.KafkaStorageError.Code, kerr.UnknownServerError.Code}

// refusal reports whether an error is one with which a working backend, or a plugin, answers a request.
func refusal(err error) bool {
	return isAny(err, errInconclusive, backend.ErrNotController) || !slices.Contains(failureCodes, errcode.ForPartition(err))
}

// storageErrors are those that certainly are no refusals.
var storageErrors = []error{backend.ErrUnavailable, backend.ErrOutcomeUnknown, backend.ErrStorage, errOverdue}

func isAny(err error, targets ...error) bool {
	return slices.ContainsFunc(targets, func(target error) bool { return errors.Is(err, target) })
}

// suspect is a subject that has had no success since a call failed or was abandoned.
type suspect struct {
	call
	// err is the latest failure, or nil if calls were only abandoned. It happened at last, and the
	// first one at first and since.
	err         error
	first, last ticks
	since       time.Time

	probing  bool
	probedAt ticks
	passed   bool // by the latest probe
	passedAt ticks
	blind    bool // the probe misses what the calls meet
	// calledAt is when the latest call that failed began. explainedAt is when the list last had
	// another problem that covers this one, and excusedAt also when the whole backend was last down.
	calledAt, explainedAt, excusedAt ticks
}

// needsWrite reports whether no probe can end the problem. One can, if the calls have failed only
// while there was another reason for it.
func (s *suspect) needsWrite() bool { return s.blind && s.calledAt > s.excusedAt+sampleInterval }

// lasts reports whether the suspect has failed for long enough to be a problem.
func (s *suspect) lasts() bool { return s.last-s.first >= grace }

// suspects decides which subjects keep failing. It does no I/O.
type suspects struct {
	now atomic.Int64
	// hints counts the suspects by a hash of their partition, so that a success rarely takes mu.
	hints [256]atomic.Int32

	mu  sync.Mutex
	all map[subject]*suspect
}

func (s *suspects) hint(p backend.Partition) *atomic.Int32 {
	return &s.hints[(int32(p.Topic[15])+p.Index)&0xff]
}

// observe takes the result of a call.
func (s *suspects) observe(ctx context.Context, c *call, err error) {
	switch {
	case err == nil && s.hint(c.partition).Load() == 0:
	case err == nil:
		s.succeeded(c)
	case refusal(err):
	case ctx.Err() == nil:
		s.failed(c, err)
	case s.now.Load()-c.began > overdue:
		s.failed(c, errOverdue)
	default:
		s.failed(c, nil)
	}
}

// succeeded ends a suspect. A consumer at another offset says nothing about the one that is stuck.
func (s *suspects) succeeded(c *call) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if known := s.all[c.subject]; known != nil && known.offset == c.offset {
		s.remove(known)
	}
}

// failed notes a call that has failed or, if err is nil, was abandoned.
func (s *suspects) failed(c *call, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	known, now := s.all[c.subject], s.now.Load()
	if known != nil && known.err == nil && err != nil && known.offset != c.offset { // the probe must repeat the read that has failed
		s.remove(known)
		known = nil
	}
	if known == nil {
		known = &suspect{call: *c, first: now, last: now, probedAt: now, explainedAt: -grace, excusedAt: -grace}
		s.all[c.subject] = known
		s.hint(c.partition).Add(1)
	}
	if err != nil {
		s.blame(known, c.began, err)
		known.blind = known.blind || known.passed && c.began > known.passedAt
		known.calledAt = max(known.calledAt, c.began)
	}
}

// blame notes a failure; mu is held.
func (s *suspects) blame(known *suspect, began ticks, err error) {
	now := s.now.Load()
	if known.err == nil {
		known.first = max(began, now-overdue) // other calls may have succeeded before that
		known.since = time.Now().Add(-time.Duration(now-known.first) * tick)
	}
	known.err, known.last = err, now
}

// remove forgets a suspect; mu is held.
func (s *suspects) remove(known *suspect) {
	delete(s.all, known.subject)
	s.hint(known.partition).Add(-1)
}

// review forgets the suspects that are over, and returns those to probe. Each must be passed to
// probed. ours reports whether a partition is still this gateway's to serve.
func (s *suspects) review(ours func(backend.Partition) bool) (due []*suspect) {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := s.now.Load()
	for _, known := range s.all {
		switch {
		case !ours(known.partition):
			s.remove(known)
		case known.probing:
		case !known.lasts() && now-known.last > grace, known.lasts() && now-known.last > quiet && known.passed && !known.needsWrite():
			s.remove(known)
		case now-known.probedAt >= probeInterval && now-known.explainedAt > sampleInterval:
			known.probing, due = true, append(due, known)
		}
	}
	return due
}

// probed takes the result of a probe that began at a time.
func (s *suspects) probed(known *suspect, began ticks, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	untested := errors.Is(err, problem.ErrUntested)
	now, passed := s.now.Load(), err == nil || untested || refusal(err)
	known.probing, known.probedAt, known.passed = false, now, passed
	switch {
	case s.all[known.subject] != known: // a call has succeeded meanwhile
	case isAny(err, backend.ErrUnknownTopic, backend.ErrUnknownPartition), passed && (known.op.repeatable() || known.err == nil):
		s.remove(known)
	case passed:
		known.passedAt, known.blind = now, known.blind || untested
		if known.lasts() && errors.Is(err, problem.ErrOnlyWritesFail) {
			known.excusedAt, known.last = -grace, now
		}
	case known.op.repeatable() || isAny(err, storageErrors...): // a plugin may just dislike the dry run
		s.blame(known, began, err)
	}
}

// explain hides the suspects that another problem covers, until they fail after it has ended.
// down is true while the backend fails its health check, which need not be a problem yet.
func (s *suspects) explain(covered func(backend.Partition) bool, down bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, known := range s.all {
		switch now := s.now.Load(); {
		case covered(known.partition):
			known.explainedAt, known.excusedAt, known.passed = now, now, false
		case down:
			known.excusedAt = now
		}
	}
}

// problems returns the suspects that are problems.
func (s *suspects) problems() (found []finding) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, known := range s.all {
		if known.lasts() && known.last-known.explainedAt > sampleInterval {
			found = append(found, known.finding())
		}
	}
	return found
}

// activities name the operations in a message.
var activities = map[operation]string{
	opAppend: "writes", opGuardAppend: "transactional writes", opWriteMarkers: "writes of transaction markers",
	opCommitOffsets: "offset commits", opChangeEntries: "writes of metadata", opNewProducerID: "requests for producer IDs",
	opTopics: "lookups of topics", opRead: "reads", opAvailable: "reads", opBounds: "lookups of offsets", opStable: "lookups of offsets",
}

func (s *suspect) finding() finding {
	f := finding{Cause: failingWrites, partition: s.partition, since: s.since}
	if s.op.reads() {
		f.Cause = failingReads
	}
	if s.needsWrite() {
		f.Remedy += "; no probe detects this error, so it is listed until such a write succeeds"
	}
	f.Message = fmt.Sprintf("its %s keep failing: %v", activities[s.op], s.err)
	return f
}
