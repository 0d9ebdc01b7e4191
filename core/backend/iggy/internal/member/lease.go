package member

import (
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

// lease is a member's right to serve its partitions. It is in one of these states:
//
//   - Not begun: the member has not joined yet.
//   - Granted: the controller renews it. The member acts within a grace after each confirmation.
//   - Lapsed: the last grant has run out. The member does not act, but may wait for a new controller, or for the end
//     of an election in Iggy; see renewable.
//   - Promoted: the member holds the journal, whose lease replaces the grants.
//   - Ended: this is final.
type lease struct {
	*leases.Lease
	duration, grace time.Duration
	log             *zap.Logger
	// live is canceled when the lease ends. Its cause matches backend.ErrUnavailable.
	live   context.Context
	cancel context.CancelCauseFunc
	ending sync.Once

	// listed is when the journal, as read from Iggy, was last known to list the member. delisted becomes true once the
	// journal no longer lists a member that it has listed, or shows it as revoked.
	listed   atomic.Pointer[time.Time]
	delisted atomic.Bool
	// unreadable is when the member last found that it could not read the journal, as during an election.
	unreadable atomic.Pointer[time.Time]
	election   leases.Election // may be nil

	// own is the journal after a promotion, and nil before.
	own atomic.Pointer[metastore.Journal]
	// granting is canceled when no more grants will come: at the promotion, or when the lease ends.
	granting     context.Context
	stopGranting context.CancelFunc
}

func newLease(duration, grace time.Duration, log *zap.Logger) *lease {
	l := &lease{Lease: leases.New(duration, grace), duration: duration, grace: grace, log: log}
	l.live, l.cancel = context.WithCancelCause(context.Background())
	l.granting, l.stopGranting = context.WithCancel(l.live)
	return l
}

// begun reports whether the member has ever had a grant.
func (l *lease) begun() bool { return !l.Granted().IsZero() }

// current returns nil if no other gateway can have been given the member's partitions yet. It may wait for a
// confirmation.
func (l *lease) current(ctx context.Context) error {
	var unconfirmed error
	if l.check() == nil && !l.promoted() {
		unconfirmed = l.Await(ctx, l.granting.Done())
	}
	// promote first ends a lease that has run out, and then stores own. Reading them in the opposite order here ensures
	// that whoever sees own also sees that end.
	own := l.own.Load()
	if own == nil && l.lapsed() {
		unconfirmed = leases.ErrUnconfirmed
	}
	if ended := l.check(); ended != nil {
		return ended
	}
	if own != nil {
		return (*own).Current(ctx) // the grants no longer matter
	}
	return unconfirmed
}

// lapsed reports whether the last grant has run out. The member does not act then.
func (l *lease) lapsed() bool { return l.begun() && !l.Lasts() }

// observe records whether the journal listed the member, at the given time or later. If so, that is a confirmation.
func (l *lease) observe(at time.Time, listed bool) {
	if listed {
		l.listed.Store(&at)
		l.Confirm(at)
	} else if l.listed.Load() != nil { // otherwise, what was read may be from before the member joined
		l.delisted.Store(true)
	}
}

// noteLag records for how long the member has been unable to read the journal.
func (l *lease) noteLag(lag time.Duration) {
	if lag > l.grace {
		l.unreadable.Store(new(time.Now()))
	}
}

// renewable reports whether a lapsed lease should be kept, in the hope that a controller will renew it.
func (l *lease) renewable() bool {
	return !l.delisted.Load() && (l.awaitsElection() || l.awaitsController())
}

// awaitsElection reports whether an election in Iggy explains the missing grants. That is so while the journal is
// unreadable, and for half a duration afterwards, in which the controller recovers or is replaced.
func (l *lease) awaitsElection() bool {
	at := l.unreadable.Load()
	return at != nil && time.Since(*at) < l.duration/2 && l.OutlastsElection(l.election)
}

// awaitsController reports whether a takeover explains the missing grants.
//
// A running controller soon revokes a member whose lease it does not renew. So if the journal still listed the member
// more than two graces after the last grant, there was probably no controller, and a slow takeover is under way. The
// member then waits for up to one more duration.
func (l *lease) awaitsController() bool {
	listedAt := l.listed.Load()
	if listedAt == nil {
		return false
	}
	controllerMissing := listedAt.Sub(l.Granted()) > 2*l.grace
	return controllerMissing && l.GrantedWithin(2*l.duration)
}

// check returns why the lease has ended, or nil. It first ends a lapsed lease that is not renewable.
func (l *lease) check() error {
	if !l.promoted() && l.lapsed() && !l.renewable() {
		l.end(errExpired)
	}
	if l.live.Err() != nil {
		return context.Cause(l.live)
	}
	return nil
}

// begin records the first grant. It refuses one that was requested over half a duration ago, because the first renewal
// might then come too late.
func (l *lease) begin(requested time.Time) error {
	if !l.promoted() && time.Since(requested) > l.duration/2 {
		return errNoLease
	}
	return l.extend(requested)
}

// extend records a grant, unless the lease has ended.
func (l *lease) extend(requested time.Time) error {
	err := l.check()
	if err == nil {
		l.Grant(requested)
	}
	return err
}

// promote replaces the grants with the lease of the journal own. A lease that has run out for good ends first, and
// stays ended.
func (l *lease) promote(own metastore.Journal) {
	_ = l.check()
	l.own.Store(&own)
	l.stopGranting()
}

func (l *lease) promoted() bool { return l.own.Load() != nil }

// end ends the lease for good. Only the first reason counts.
func (l *lease) end(reason error) {
	l.ending.Do(func() {
		l.cancel(fmt.Errorf("%w: the gateway's lease has ended: %v", backend.ErrUnavailable, reason))
		if !errors.Is(reason, errClosed) {
			l.log.Error("the gateway has lost its lease and serves no partitions any more", zap.Error(reason))
		}
	})
}
