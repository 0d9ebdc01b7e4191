package journal

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	ierror "github.com/apache/iggy/foreign/go/errors"
	"github.com/google/uuid"
	"go.uber.org/zap"
	"golang.org/x/time/rate"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/lease"
)

const (
	// maxRestarts limits how often acquire restarts because the generations changed.
	maxRestarts = 20
	// quietAttempts is how many attempts may fail before acquire logs the error. They take a few seconds.
	quietAttempts = 12
)

// errMoved means that the generations changed while they were being read.
var errMoved = errors.New("the journal's generations keep changing")

// acquirer does the work of Open. An attempt has four steps:
//
//  1. Find the current generation, and replay it (find.go).
//  2. Wait until its lease is free. A single gateway gives up if the owner is alive (await.go). In the modes Standby
//     and Controller, it follows the journal for as long as it takes (standby.go).
//  3. Claim the lease, and check that the generation is still the current one.
//  4. Activate the log: write what it needs before its first commit.
//
// Meanwhile the owner may start a new generation, and other gateways may claim the lease too. An attempt
// that notices such a change fails, and the next one begins again from the list of generations.
type acquirer struct {
	opts    Options
	stream  *stream
	holder  *holder
	standby lease.Standby // decides when a standby claims (standby.go)

	lessDurable map[uint64]bool // by generation: its topic is less durable than a new one would be
	claimed     *topicLog       // the last log that may have our claim
	witness     witness         // reports records that vanish between two attempts
}

// acquire makes this gateway the owner of the journal, and returns the current generation.
func acquire(ctx context.Context, s *stream, h *holder, opts Options) (*topicLog, error) {
	a := &acquirer{opts: opts, stream: s, holder: h, witness: witness{log: opts.Log}}
	if err := a.run(ctx); err != nil {
		a.releaseClaim(context.WithoutCancel(ctx))
		return nil, err
	}
	return a.claimed, nil
}

// run repeats attempt until it succeeds, ctx ends, or an error shows that further attempts are useless.
func (a *acquirer) run(ctx context.Context) error {
	restarts := 0
	stuck := rate.Sometimes{Interval: time.Minute}
	for attempt := 0; ; attempt++ {
		err := a.attempt(ctx)
		if errors.Is(err, errShort) {
			a.witness.report(err)
		}
		owned := errors.As(err, new(*OwnedError))
		switch {
		case err == nil:
			return nil
		case a.opts.Mode.standsBy() && (owned || errors.Is(err, errResync)):
			// A standby may wait for ever. Neither a live owner nor having to replay the log (errResync) is a failure.
			restarts, attempt = 0, 0
		case owned, isFinal(err):
			return err
		case showsChangedLog(err):
			restarts++
			if restarts == maxRestarts {
				return fmt.Errorf("%w: %w", backend.ErrStorage, err)
			}
		}
		if pause(ctx, attempt) != nil {
			return unavailable(errors.Join(err, ctx.Err()))
		}
		if attempt >= quietAttempts { // an outage is retried until ctx ends, so only the log can show why Open waits
			stuck.Do(func() { a.opts.Log.Warn("cannot open the gateway's journal; will retry", zap.Error(err)) })
		}
	}
}

// isFinal reports whether another attempt would get the same error.
func isFinal(err error) bool {
	return errors.As(err, new(refusal)) || errors.Is(err, backend.ErrStorage) || driver.Code(err) == ierror.UnauthorizedCode
}

// showsChangedLog reports whether an attempt has failed because the generations or their owner changed meanwhile:
// there is a new generation (errMoved), the log has lost its end (errShort), its topic was deleted (errGone, notFound),
// or another gateway owns it (errFenced).
func showsChangedLog(err error) bool {
	return errors.Is(err, errMoved) || errors.Is(err, errShort) || errors.Is(err, errGone) || errors.Is(err, errFenced) || notFound(err)
}

// attempt tries once to become the owner. It schedules other generations for deletion only after its claim.
func (a *acquirer) attempt(ctx context.Context) error {
	if _, err := a.stream.server.EnsureStream(ctx, a.opts.Stream); err != nil {
		return err
	}
	l, err := a.find(ctx)
	if err != nil {
		return err
	}
	a.witness.compare(l)
	defer a.witness.remember(l)
	if err := a.assess(l); err != nil {
		return err
	}
	if err := a.takeOver(ctx, l); err != nil {
		return err
	}
	a.claimed = l // if the claim is from an earlier attempt, a.claimed is still that attempt's copy of the log
	if err := a.checkNewest(ctx, l); err != nil {
		return err
	}
	return a.activate(ctx, l)
}

// takeOver waits for the lease of a log and claims it, unless an earlier attempt has done that.
func (a *acquirer) takeOver(ctx context.Context, l *topicLog) error {
	lost := l.state.lost
	for !l.state.owns(a.holder.id) {
		if err := a.waitForLease(ctx, l); err != nil {
			return err
		}
		if l.state.lost != lost {
			return errMoved // a new replay shows whether the records are lost for good
		}
		// The Gate sees the content that the wait has left. uuid.Nil tells it that no owner is known to be running.
		if err := a.admit(l.state, uuid.Nil); err != nil {
			return err
		}
		began := time.Now()
		err := a.claim(ctx, l, began)
		if a.opts.Mode == Controller && errors.As(err, new(*OwnedError)) {
			// Another active gateway has claimed first, and is the controller. This gateway has to renew its own
			// lease with that one soon, so it goes on following the log instead of replaying it. Only if it has
			// skipped unreadable offsets may its content be incomplete, so that it needs the replay.
			a.noteOwner(l.state, began)
			if l.skips == 0 {
				continue
			}
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// waitForLease returns nil when this gateway may claim the log.
func (a *acquirer) waitForLease(ctx context.Context, l *topicLog) error {
	if a.opts.Mode.standsBy() {
		return a.standBy(ctx, l)
	}
	return a.await(ctx, l)
}

// claim writes a claim. If that is valid, the lease counts from began. The error is *OwnedError if another gateway
// has written first.
func (a *acquirer) claim(ctx context.Context, l *topicLog, began time.Time) error {
	a.claimed = l // for releaseClaim, because a write that fails may have been stored
	// Our lease must not have a lower format version than an earlier owner's; see leaseVersion.
	a.holder.earlierVersion = max(a.holder.earlierVersion, l.state.version)
	if err := a.holder.claim(ctx, l); err != nil {
		return err
	}
	a.holder.held.Grant(began)
	a.opts.Follower.claimed(l.state.content, began)
	return nil
}

// activate writes what a claimed log needs before its first commit. That is the mark, if the former owner
// stopped before it could write that, and a renewal, if the lease is a timed one.
//
// The renewal goes with this owner's terms, unless the log has them already (propose). Once both are stored, the lease
// counts from the beginning of that write (grant), and the owner may use the grace in those terms (useStoredGrace).
func (a *acquirer) activate(ctx context.Context, l *topicLog) error {
	if !l.state.marked {
		if err := a.holder.append(ctx, l, newEntry(record{kind: kindMark})); err != nil {
			return err
		}
	}
	if a.opts.Mode.timed() && !a.renewalCanWait() {
		entries := append(a.holder.propose(l), a.holder.renewEntry(ctx))
		if err := a.holder.grant(ctx, l, entries...); err != nil {
			return err
		}
		a.holder.useStoredGrace(l)
	}
	a.holder.wrote = time.Now()
	return nil
}

// renewalCanWait reports whether the first commit may serve as the first renewal of a timed lease. Open normally
// renews the lease itself, because the claim may be from an earlier attempt, and so may be old. But a slow write would
// delay the start, during which the other active gateways cannot renew their leases.
func (a *acquirer) renewalCanWait() bool {
	writesAreSlow := a.holder.pace.slowWrite(time.Now()) != 0
	claimIsRecent := a.holder.held.GrantedWithin(a.opts.LeaseTime / 4)
	return writesAreSlow && claimIsRecent
}

// releaseClaim releases the lease if a failed acquire has claimed it. Otherwise the next
// gateway would wait until it expires.
func (a *acquirer) releaseClaim(ctx context.Context) {
	if a.claimed == nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, closeTimeout)
	defer cancel()
	// The claim may have been stored without a response.
	if err := a.stream.sync(ctx, a.claimed); err != nil {
		return
	}
	if err := a.claimed.catchUp(ctx, nil, false); err != nil {
		return
	}
	if a.claimed.state.owns(a.holder.id) {
		a.holder.release(ctx, a.claimed)
	}
}

// expiry returns how long an owner has to be silent before another gateway may claim its lease.
func (a *acquirer) expiry(owner Lease) time.Duration { return cmp.Or(owner.duration, a.opts.TTL) }
