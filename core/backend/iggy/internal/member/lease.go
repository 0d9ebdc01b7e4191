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
	"github.com/iggykafka/gateway/core/backend/iggy/internal/metastore"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/tasks"
)

var (
	errNoLease = fmt.Errorf("%w: the gateway has no lease yet", backend.ErrUnavailable)

	// The reasons why a lease ends.
	errExpired     = errors.New("it expired before the controller renewed it")
	errJournalLost = errors.New("the controller has lost the journal")
	errClosed      = errors.New("the gateway is stopping")
)

// lease is a member's right to serve its partitions.
type lease struct {
	duration time.Duration
	log      *zap.Logger
	// live ends with the lease. Its cause matches backend.ErrUnavailable.
	live   context.Context
	cancel context.CancelCauseFunc
	ending sync.Once

	// requested is a moment before the latest request that was granted, or nil.
	requested atomic.Pointer[time.Time]
	// own replaces the granted leases, or is nil.
	own atomic.Pointer[metastore.Journal]
}

func newLease(duration time.Duration, log *zap.Logger) *lease {
	l := &lease{duration: duration, log: log}
	l.live, l.cancel = context.WithCancelCause(context.Background())
	return l
}

// current returns nil if no other gateway can have been given the member's partitions yet.
func (l *lease) current(ctx context.Context) error {
	if err := l.check(); err != nil {
		return err
	}
	if own := l.own.Load(); own != nil {
		return (*own).Current(ctx)
	}
	if l.requested.Load() == nil {
		return errNoLease
	}
	return nil
}

// check ends a granted lease that has run out, and returns why the lease has ended.
func (l *lease) check() error {
	if requested := l.requested.Load(); requested != nil && !l.promoted() && l.runOut(*requested) {
		l.end(errExpired)
	}
	if l.live.Err() != nil {
		return context.Cause(l.live)
	}
	return nil
}

// runOut leaves a tenth of the lease unused, because clocks run at different rates. It uses both
// clocks: the monotonic one stops while the machine sleeps, and the other can be set back.
func (l *lease) runOut(requested time.Time) bool {
	now, valid := time.Now(), l.duration-l.duration/10
	return now.Sub(requested) >= valid || now.Round(0).Sub(requested.Round(0)) >= valid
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
	if err := l.check(); err != nil {
		return err
	}
	for {
		last := l.requested.Load()
		if last != nil && !requested.After(*last) || l.requested.CompareAndSwap(last, &requested) {
			return nil
		}
	}
}

// promote switches to the journal's lease, unless the granted one has ended.
func (l *lease) promote(own metastore.Journal) {
	_ = l.check()
	l.own.Store(&own)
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

// watch notices the end of a granted lease while nobody asks for it.
func (l *lease) watch(ctx context.Context) {
	tasks.Every(ctx, l.duration/40, func() bool { return l.check() == nil && !l.promoted() })
}
