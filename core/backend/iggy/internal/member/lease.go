package member

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend"
	leases "github.com/iggykafka/gateway/core/backend/iggy/internal/lease"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/metastore"
)

var (
	errNoLease = fmt.Errorf("%w: the gateway has no lease yet", backend.ErrUnavailable)

	// The reasons why a lease ends.
	errExpired     = errors.New("it expired before the controller renewed it")
	errJournalLost = errors.New("the controller has lost its lease on the journal")
	errClosed      = errors.New("the gateway is stopping")
)

// lease is a member's right to serve its partitions. The controller grants it, until the member
// holds the journal itself.
type lease struct {
	*leases.Lease
	duration, grace time.Duration
	log             *zap.Logger
	// live ends with the lease. Its cause matches backend.ErrUnavailable.
	live   context.Context
	cancel context.CancelCauseFunc
	ending sync.Once

	// listed is when the journal was last known to have the member, and delisted is true once it has lost it.
	listed   atomic.Pointer[time.Time]
	delisted atomic.Bool

	// own replaces the granted leases, or is nil.
	own atomic.Pointer[metastore.Journal]
	// granting ends when own is set, or with the lease.
	granting     context.Context
	stopGranting context.CancelFunc
}

func newLease(duration, grace time.Duration, log *zap.Logger) *lease {
	l := &lease{Lease: leases.New(duration, grace), duration: duration, grace: grace, log: log}
	l.live, l.cancel = context.WithCancelCause(context.Background())
	l.granting, l.stopGranting = context.WithCancel(l.live)
	return l
}

func (l *lease) begun() bool { return !l.Granted().IsZero() }

// current returns nil if no other gateway can have been given the member's partitions yet.
func (l *lease) current(ctx context.Context) (err error) {
	if l.check() == nil && !l.promoted() {
		err = l.Await(ctx, l.granting.Done())
	}
	own := l.own.Load() // before the check, because a promotion can end the lease
	if own == nil && l.lapsed() {
		err = leases.ErrUnconfirmed
	}
	if ended := l.check(); ended != nil || own == nil {
		return cmp.Or(ended, err)
	}
	return (*own).Current(ctx)
}

// lapsed reports whether the last grant has run out. The member does not act then.
func (l *lease) lapsed() bool { return l.begun() && !l.Lasts() }

// observe records whether the journal had the member at some moment after a time.
func (l *lease) observe(at time.Time, listed bool) {
	if listed {
		l.listed.Store(&at)
		l.Confirm(at)
	} else if l.listed.Load() != nil { // otherwise the journal may be from before it joined
		l.delisted.Store(true)
	}
}

// renewable reports whether a lapsed lease is worth keeping. A controller soon revokes a member
// that it does not renew. If the journal has had the member well after the last grant, and has not
// lost it, a slow takeover is the likely reason.
func (l *lease) renewable() bool {
	at := l.listed.Load()
	return at != nil && !l.delisted.Load() && at.Sub(l.Granted()) > 2*l.grace && l.GrantedWithin(2*l.duration)
}

// check ends a granted lease that has run out for good, and returns why the lease has ended.
func (l *lease) check() error {
	if !l.promoted() && l.lapsed() && !l.renewable() {
		l.end(errExpired)
	}
	if l.live.Err() != nil {
		return context.Cause(l.live)
	}
	return nil
}

// begin starts the first lease, unless so much of it has passed that a renewal might be too late.
func (l *lease) begin(requested time.Time) error {
	if !l.promoted() && time.Since(requested) > l.duration/2 {
		return errNoLease
	}
	return l.extend(requested)
}

// extend takes a granted lease, unless the previous one has ended.
func (l *lease) extend(requested time.Time) error {
	err := l.check()
	if err == nil {
		l.Grant(requested)
	}
	return err
}

// promote switches to the journal's lease, unless the granted one has ended.
func (l *lease) promote(own metastore.Journal) {
	_ = l.check()
	l.own.Store(&own)
	l.stopGranting()
}

func (l *lease) promoted() bool { return l.own.Load() != nil }

func (l *lease) end(reason error) {
	l.ending.Do(func() {
		l.cancel(fmt.Errorf("%w: the gateway's lease has ended: %v", backend.ErrUnavailable, reason))
		if !errors.Is(reason, errClosed) {
			l.log.Error("the gateway has lost its lease and serves no partitions any more", zap.Error(reason))
		}
	})
}
