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
	"github.com/iggykafka/gateway/core/backend/iggy/internal/notify"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/pairs"
	"github.com/iggykafka/gateway/internal/util/backoff"
)

const (
	// followInterval is the time between two polls of a standby.
	followInterval = 100 * time.Millisecond
	// A slow poll adds at most this fraction of the lease time to the owner's silence, because the
	// owner has probably waited for the server too.
	maxPollShare = 20
)

// errResync makes a standby read the journal from the start.
var errResync = errors.New("the standby has to read the journal again")

// Deployment is the several active gateways that a standby belongs to.
type Deployment interface {
	// Gone reports whether the owner with a Journal.Holder and a peer address seems dead.
	Gone(ctx context.Context, holder uuid.UUID, peerAddress string) bool
	// Observe receives the content, with every change that was stored before a time.
	Observe(content View, at time.Time)
}

// Follower reports the progress of a standby while Open waits. The zero value is ready to
// use, and it is safe for concurrent use.
type Follower struct {
	last     atomic.Pointer[sighting]
	polled   atomic.Pointer[time.Time]
	replaced notify.Signal
}

// sighting is a successful poll of the journal.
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

// Lag returns the time since the server last responded to a poll of the standby, which may be
// replaying a new generation. It is 0 before the first.
func (f *Follower) Lag() time.Duration {
	if polled := f.polled.Load(); polled != nil {
		return time.Since(*polled)
	}
	return 0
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

// standBy follows the log until its lease is vacant. The owner's silence counts from when its last
// record was read, which is after the owner sent it.
func (j *Journal) standBy(ctx context.Context, l *topicLog) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	s, skips := l.state, l.skips
	if err := j.admit(s, uuid.Nil); err != nil {
		return err
	}
	var quiet silence
	for polled := time.Now(); !j.vacant(ctx, s, &quiet) || polled.Before(j.leasedUntil); {
		j.noteOwner(s, polled)
		before, began := s.last, time.Now()
		select {
		case quiet.gone = <-quiet.verdict:
			if quiet.verdict = nil; !quiet.gone && backoff.Sleep(ctx, followInterval-time.Since(began)) != nil {
				return ctx.Err()
			}
		case <-time.After(followInterval):
		case <-ctx.Done():
			return ctx.Err()
		}
		err := j.poll(ctx, l, quiet.length)
		switch {
		case s.last != before:
			quiet, j.leasedUntil = silence{}, time.Time{}
		case err == nil:
			quiet.length += min(time.Since(began), j.expiry(s.lease)/maxPollShare+followInterval)
		default:
			quiet.outage = true
		}
		if errors.Is(err, errShort) && !s.released {
			j.leasedUntil = time.Now().Add(j.expiry(s.lease))
		}
		switch {
		case errors.Is(err, backend.ErrStorage):
			return err
		case s.sealed != 0, l.skips != skips: // a skipped record may only have been slow to appear
			return errResync
		case err == nil:
			polled = time.Now()
		case errors.Is(err, errStale) && time.Since(polled) > j.opts.LeaseTime, !driver.IsUnreachable(err):
			return fmt.Errorf("%w: %v", errResync, err)
		}
		if s.last != before && !s.released {
			if err := j.admit(s, s.owner); err != nil {
				return err
			}
		}
	}
	if s.last != none {
		j.opts.Log.Info("taking over from the active gateway", zap.String("host", s.lease.Host), zap.Int("pid", s.lease.PID),
			zap.Bool("lease_released", s.released), zap.Duration("silent_for", quiet.length))
	}
	return j.awaitSaved(ctx, l, driver.FailedSend{})
}

// poll reads the new records, and shows the content to Options.Deployment if it is certainly
// current and complete. On a cluster that takes a barrier, which is worth it only while the owner
// is silent.
func (j *Journal) poll(ctx context.Context, l *topicLog, silent time.Duration) error {
	began := time.Now()
	current := j.opts.Deployment != nil && (!l.stale || silent > j.opts.Renew && j.sync(ctx, l) == nil)
	err := l.follow(ctx)
	if current && err == nil && l.state.sealed == 0 && l.skips == 0 {
		j.opts.Deployment.Observe(l.state.content, began)
	}
	return err
}

// noteOwner records a successful poll, and logs a new owner.
func (j *Journal) noteOwner(s *state, at time.Time) {
	holder, owner := s.owner, s.lease
	last := j.opts.Follower.last.Swap(&sighting{holder, owner, at, s.content})
	if last != nil && last.holder == holder {
		return
	}
	j.opts.Follower.replaced.Notify()
	if j.opts.PeerAddress != "" && owner.PeerAddress != "" {
		j.opts.Log.Info("found the controller", zap.String("host", owner.Host), zap.Int("pid", owner.PID), zap.String("address", owner.PeerAddress))
	} else if last == nil || last.owner.PeerAddress != "" || last.owner.Host != owner.Host || last.owner.PID != owner.PID {
		j.opts.Log.Info("standing by: another gateway is active", zap.String("host", owner.Host), zap.Int("pid", owner.PID),
			zap.Duration("lease_time", j.expiry(owner)))
	}
}

// follow is catchUp for a reader that polls often. An idle log costs one request.
func (l *topicLog) follow(ctx context.Context) error {
	if end, err := l.end(ctx); err != nil || end == l.next {
		return err
	}
	return l.catchUp(ctx, nil, false)
}
