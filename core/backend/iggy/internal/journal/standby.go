package journal

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"sync/atomic"
	"time"

	"github.com/google/uuid"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/lease"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/pairs"
	"github.com/iggykafka/gateway/internal/util/tasks"
)

// This file is how Open waits for the lease in the modes Standby and Controller. Such a gateway, a standby, keeps
// reading the log, and lease.Standby decides from the owner's silence when to claim it. Meanwhile a Follower shows the
// rest of the gateway what has been read.

// errResync makes a standby read the journal from the start.
var errResync = errors.New("the standby has to read the journal again")

// Deployment connects a standby of the journal with the other active gateways. With several active gateways,
// the controller owns the journal, and each of the others is a standby for it.
type Deployment interface {
	// Gone reports whether the owner with a Journal.Holder and a peer address seems dead.
	Gone(ctx context.Context, holder uuid.UUID, peerAddress string) bool
	// Observe receives the content after a poll. It includes every change that was stored before at.
	Observe(content View, at time.Time)
}

// yielder is a Deployment that can let other gateways claim the journal first.
type yielder interface {
	// Yields reports whether the content lists a gateway that would be a better owner than this one.
	Yields(content View) bool
}

// Follower reports the progress of a standby while Open waits. The zero value is ready to
// use, and it is safe for concurrent use.
type Follower struct {
	last     atomic.Pointer[sighting]  // nil until the journal has been read to its end
	polled   atomic.Pointer[time.Time] // when the server last responded; see Lag
	replaced tasks.Signal              // notified when the journal has a new owner
}

// sighting is what a standby knew after it had read the journal to its end.
type sighting struct {
	holder  uuid.UUID
	owner   Lease
	at      time.Time
	content *live
}

// Owner returns the active gateway. ok is false unless the standby has read the journal to
// its end within the given time.
func (f *Follower) Owner(within time.Duration) (owner Lease, ok bool) {
	last := f.last.Load()
	if last == nil || time.Since(last.at) > within {
		return Lease{}, false
	}
	return last.owner, true
}

// Lag returns the time since the server last responded to a poll of the standby, or 0 before the
// first response. The polls that replay a new generation count too.
func (f *Follower) Lag() time.Duration {
	if polled := f.polled.Load(); polled != nil {
		return time.Since(*polled)
	}
	return 0
}

// responded resets Lag. f may be nil.
func (f *Follower) responded() {
	if f != nil {
		f.polled.Store(new(time.Now()))
	}
}

// claimed records that the standby has made a valid claim. That proves that its content was complete at
// the time at, when it sent the claim.
func (f *Follower) claimed(content *live, at time.Time) {
	if last := f.last.Load(); last != nil {
		f.last.Store(&sighting{last.holder, last.owner, at, content})
	}
}

// Scan returns the pairs with a prefix, and a time up to which they include every change. That
// time is zero before the standby has read the journal.
func (f *Follower) Scan(prefix string) (iter.Seq2[string, []byte], time.Time) {
	if last := f.last.Load(); last != nil && last.content != nil {
		return last.content.snapshot().Scan(prefix), last.at
	}
	return pairs.New().Scan(prefix), time.Time{}
}

// Holder returns the Journal.Holder and the peer address of the last owner that the standby has
// seen, or zero values. replaced is closed when it has seen another.
func (f *Follower) Holder() (id uuid.UUID, peerAddress string, replaced <-chan struct{}) {
	replaced = f.replaced.Next()
	if last := f.last.Load(); last != nil {
		return last.holder, last.owner.PeerAddress, replaced
	}
	return uuid.Nil, "", replaced
}

// standBy is how a standby waits for the lease. It polls the log, passes each result to the state machine
// lease.Standby, and returns nil when that decides to claim. It returns errResync if the log has to be replayed.
func (a *acquirer) standBy(ctx context.Context, l *topicLog) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	s := l.state
	skips := l.skips
	polled := time.Now() // when a poll last succeeded
	if err := a.admit(s, uuid.Nil); err != nil {
		return err
	}
	checks := make(chan ownerCheck)
	action := a.standby.Replayed(polled, a.owner(s))
	for action != lease.Claim {
		a.noteOwner(s, polled)
		if action == lease.Check {
			a.checkOwner(ctx, s, checks)
		}
		before, began := s.last, time.Now()
		if err := a.awaitPoll(ctx, checks); err != nil {
			return err
		}
		err := a.poll(ctx, l)
		action = a.standby.Polled(time.Now(), began, a.owner(s), pollResult(err))
		switch {
		case errors.Is(err, backend.ErrStorage):
			return err
		case s.successor != 0, l.skips != skips: // a skipped record may only have been slow to appear
			return errResync
		case err == nil:
			polled = time.Now()
		case errors.Is(err, errStale) && time.Since(polled) > a.opts.LeaseTime, !driver.IsUnreachable(err):
			// An outage is waited out. After any other error, or polls that lag for a whole lease, begin again.
			return fmt.Errorf("%w: %w", errResync, err)
		}
		// The owner has just written a record, so it is known to run.
		if s.last != before && !s.released {
			if err := a.admit(s, s.owner); err != nil {
				return err
			}
		}
	}
	if s.last != none {
		a.opts.Log.Info("taking over from the active gateway", zap.String("host", s.lease.Host), zap.Int("pid", s.lease.PID),
			zap.Bool("lease_released", s.released), zap.Duration("silent_for", a.standby.Silence()))
	}
	return a.stream.awaitSaved(ctx, l, driver.FailedSend{})
}

// owner describes the owner of a log to lease.Standby.
func (a *acquirer) owner(s *state) lease.Owner {
	stopped := s.last == none || s.released || a.opts.Predecessors.Has(s.owner)
	o := lease.Owner{Last: s.last, Stopped: stopped, Duration: a.expiry(s.lease)}
	if t, ok := s.terms(); ok {
		o.Grace = t.Grace
	}
	if deployment, ok := a.opts.Deployment.(yielder); ok {
		o.Yield = deployment.Yields(s.content)
	}
	return o
}

func pollResult(err error) lease.PollResult {
	switch {
	case err == nil:
		return lease.Complete
	case errors.Is(err, errShort):
		return lease.Truncated
	}
	return lease.Failed
}

// ownerCheck is the result of checkOwner.
type ownerCheck struct {
	last  uint64 // the owner's last record when the check began
	found lease.Finding
}

// checkOwner finds out in the background whether the owner seems dead.
func (a *acquirer) checkOwner(ctx context.Context, s *state, results chan<- ownerCheck) {
	t, _ := s.terms()
	result, address := ownerCheck{s.last, lease.Silent}, s.lease.PeerAddress
	go func() {
		checking, cancel := context.WithTimeout(ctx, t.Grace)
		defer cancel()
		if a.opts.Mode != Controller || address == "" {
			if departed(checking, a.stream.caps.Peers, t.Connections) {
				result.found = lease.Disconnected
			}
		} else if a.opts.Deployment.Gone(checking, t.Owner, address) {
			result.found = lease.Dead
		}
		select {
		case results <- result:
		case <-ctx.Done():
		}
	}()
}

// awaitPoll waits until the next poll is due, and passes on the results of checks.
func (a *acquirer) awaitPoll(ctx context.Context, checks <-chan ownerCheck) error {
	for due := time.After(lease.PollInterval); ; {
		select {
		case c := <-checks:
			if a.standby.Checked(c.last, c.found) {
				return nil
			}
		case <-due:
			return nil
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// poll reads the new records. In mode Controller, it passes the content to Options.Deployment if that content is
// certainly current and complete. On a cluster, polls can lag, so that certainty takes a barrier. The barrier's
// cost is accepted only while the owner is silent.
//
// If the barrier fails, so does the poll. A primary that is cut off from the other nodes still answers polls, but the
// owner cannot write to it, so its silence proves nothing.
func (a *acquirer) poll(ctx context.Context, l *topicLog) error {
	began := time.Now()
	current := !l.stale
	var unsynced error
	if l.stale && a.standby.Silence() > a.opts.Renew {
		unsynced = a.stream.sync(ctx, l)
		current = unsynced == nil
	}
	err := l.follow(ctx)
	if err == nil && unsynced != nil {
		return driver.Unavailable(unsynced)
	}
	// The content may be incomplete if a later generation exists, or if offsets were skipped.
	if a.opts.Mode == Controller && current && err == nil && l.state.successor == 0 && l.skips == 0 {
		a.opts.Deployment.Observe(l.state.content, began)
	}
	return err
}

// noteOwner records a successful poll, and logs a new owner.
func (a *acquirer) noteOwner(s *state, at time.Time) {
	holder, owner := s.owner, s.lease
	last := a.opts.Follower.last.Swap(&sighting{holder, owner, at, s.content})
	if last != nil && last.holder == holder {
		return
	}
	a.opts.Follower.replaced.Notify()
	if a.opts.Mode == Controller && owner.PeerAddress != "" {
		a.opts.Log.Info("found the controller", zap.String("host", owner.Host), zap.Int("pid", owner.PID), zap.String("address", owner.PeerAddress))
	} else if last == nil || last.owner.PeerAddress != "" || last.owner.Host != owner.Host || last.owner.PID != owner.PID {
		a.opts.Log.Info("standing by: another gateway is active", zap.String("host", owner.Host), zap.Int("pid", owner.PID),
			zap.Duration("lease_time", a.expiry(owner)))
	}
}

// follow is catchUp for a standby, which polls often. An idle log costs one request.
func (l *topicLog) follow(ctx context.Context) error {
	if end, err := l.end(ctx); err != nil || end == l.next {
		return err
	}
	return l.catchUp(ctx, nil, false)
}
