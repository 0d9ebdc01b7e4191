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
	errJournalLost = errors.New("the controller has lost the journal")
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
	if ended := l.check(); ended != nil || own == nil {
		return cmp.Or(ended, err)
	}
	return (*own).Current(ctx)
}

// check ends a granted lease that has run out, and returns why the lease has ended.
func (l *lease) check() error {
	if !l.promoted() && l.begun() && !l.Lasts() {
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
