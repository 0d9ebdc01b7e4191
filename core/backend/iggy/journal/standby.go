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
)

// followInterval is the time between two polls of a standby.
const followInterval = 100 * time.Millisecond

// errResync makes a standby read the journal from the start.
var errResync = errors.New("the standby has to read the journal again")

// Follower reports the progress of a standby while Open waits. The zero value is ready to
// use, and it is safe for concurrent use.
type Follower struct {
	last     atomic.Pointer[sighting]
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

// Scan returns the pairs with a prefix, and a time up to which they include every change. That
// time is zero before the standby has read the journal.
func (f *Follower) Scan(prefix string) (iter.Seq2[string, []byte], time.Time) {
	if last := f.last.Load(); last != nil && last.content != nil {
		return scan(last.content.moment(), prefix), last.at
	}
	return scan(newTree(), prefix), time.Time{}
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

// standBy follows the log until its lease is released or has expired. The lease time counts
// from when the owner's last record was read, which is after the owner sent it.
func (j *Journal) standBy(ctx context.Context, l *topicLog) error {
	s, skips := l.state, l.skips
	heard, polled := time.Now(), time.Now()
	if err := j.admit(s, uuid.Nil); err != nil {
		return err
	}
	for s.last != none && !s.released && polled.Sub(heard) < j.expiry(s.lease) || polled.Before(j.leasedUntil) {
		j.noteOwner(s, polled)
		if err := sleep(ctx, followInterval); err != nil {
			return err
		}
		before := s.last
		err := l.follow(ctx)
		if s.last != before {
			heard, j.leasedUntil = time.Now(), time.Time{}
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
			zap.Bool("lease_released", s.released))
	}
	return j.awaitSaved(ctx, l, driver.FailedSend{})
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
