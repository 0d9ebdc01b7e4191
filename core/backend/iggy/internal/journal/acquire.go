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
	"github.com/iggykafka/gateway/internal/util/backoff"
)

const (
	// ownerPollInterval is the time between polls of the log, while await waits for the owner.
	ownerPollInterval = 250 * time.Millisecond
	// logWaitAfter is how long await waits before it logs the reason.
	logWaitAfter = time.Second
	// disconnectedPolls is how many times in a row the server must list none of the owner's connections.
	disconnectedPolls = 2
	// maxRestarts limits how often acquire restarts because the generations changed.
	maxRestarts = 20
	// quietAttempts is how many attempts may fail before acquire logs the error. They take a few seconds.
	quietAttempts = 12
)

// lossRemedy ends the errors that Options.AcceptLoss prevents.
const lossRemedy = "restore Iggy's data from a backup, or start once with iggy.accept_truncation to continue without them"

// errMoved means that the generations changed while they were being read.
var errMoved = errors.New("the journal's generations keep changing")

// acquirer does the work of Open: it finds the current generation, waits until its lease is free, and claims
// it. Meanwhile the owner may start a new generation, and other gateways may claim the lease too. An attempt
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
		case a.opts.Standby && (owned || errors.Is(err, errResync)): // a standby waits for the owner for as long as it takes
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
		if attempt >= quietAttempts { // a standby may retry such an error for ever, so only the log can show why it waits
			stuck.Do(func() { a.opts.Log.Warn("cannot open the gateway's journal; will retry", zap.Error(err)) })
		}
	}
}

// isFinal reports whether another attempt would get the same error.
func isFinal(err error) bool {
	return errors.As(err, new(refusal)) || errors.Is(err, backend.ErrStorage) || driver.Code(err) == ierror.UnauthorizedCode
}

// showsChangedLog reports whether an attempt has failed because the generations or their owner changed meanwhile.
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
	if n := l.state.lost; n > 0 && !a.opts.AcceptLoss {
		return fmt.Errorf("%w: topic %s has lost %d records that were acknowledged; committed offsets, groups, configs, users and ACLs may be out of date; %s", backend.ErrStorage, l.at.Name, n, lossRemedy)
	}
	lacksInitialContent := l.number() > 1 && !l.state.complete
	// A log that ends with unreadable records, or lacks its initial content, takes no commits until it is replaced.
	l.voidable = l.skipping || lacksInitialContent
	l.obsolete = l.voidable || a.lessDurable[l.number()]
	if l.skipping {
		a.opts.Log.Warn("the gateway's journal ends with records that the Iggy server cannot return; if they were acknowledged, the last changes to committed offsets, groups, configs, users or ACLs are lost",
			zap.String("topic", l.at.Name), zap.Uint64("from", l.hole), zap.Uint64("records", l.next-l.hole))
	}
	if err := a.takeOver(ctx, l); err != nil {
		return err
	}
	a.claimed = l
	if err := a.checkNewest(ctx, l); err != nil {
		return err
	}
	return a.activate(ctx, l)
}

// takeOver waits for the lease of a log and claims it, unless an earlier attempt has done that.
func (a *acquirer) takeOver(ctx context.Context, l *topicLog) error {
	lost := l.state.lost
	for !l.state.owns(a.holder.id) {
		wait := a.await
		if a.opts.Standby {
			wait = a.standBy
		}
		if err := wait(ctx, l); err != nil {
			return err
		}
		if l.state.lost != lost {
			return errMoved // a new replay shows whether the records are lost for good
		}
		if err := a.admit(l.state, uuid.Nil); err != nil {
			return err
		}
		a.claimed = l
		a.holder.inherited = max(a.holder.inherited, l.state.version)
		began := time.Now()
		if err := a.holder.claim(ctx, l); err != nil {
			if a.opts.PeerAddress != "" && errors.As(err, new(*OwnedError)) {
				// Another active gateway has claimed first, and is the controller. This gateway has to renew its
				// own lease with that one soon, so it goes on following the log instead of replaying it.
				a.noteOwner(l.state, began)
				if l.skips == 0 {
					continue
				}
			}
			return err
		}
		a.holder.held.Grant(began)
		a.opts.Follower.claimed(l.state.content, began)
	}
	return nil
}

// activate writes what a claimed log needs before its first commit. That is the mark, if the former owner
// stopped before it could write that, and a renewal, if the lease is a timed one.
func (a *acquirer) activate(ctx context.Context, l *topicLog) error {
	if !l.state.marked {
		if err := a.holder.append(ctx, l, newEntry(record{kind: kindMark})); err != nil {
			return err
		}
	}
	// The claim may be from an earlier attempt, and so may be old. But while writes are slow, a renewal would
	// delay the start, during which the other active gateways cannot renew their leases. If the claim is
	// recent, the first commit then serves as the renewal.
	writesAreSlow := a.holder.pace.slowWrite(time.Now()) != 0
	claimIsRecent := a.holder.held.GrantedWithin(a.opts.LeaseTime / 4)
	leaveToFirstCommit := writesAreSlow && claimIsRecent
	if a.opts.LeaseTime > 0 && !leaveToFirstCommit {
		entries := append(a.holder.propose(l), a.holder.renewEntry(ctx))
		if err := a.holder.grant(ctx, l, entries...); err != nil {
			return err
		}
		a.holder.useStoredGrace(l)
	}
	a.holder.wrote = time.Now()
	return nil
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

// find returns the log of the newest marked generation or, if that is sealed, of
// its successor.
func (a *acquirer) find(ctx context.Context) (*topicLog, error) {
	found, err := a.stream.list(ctx)
	if err != nil {
		return nil, err
	}
	var numbers []uint64
	a.lessDurable = map[uint64]bool{}
	for _, g := range found {
		numbers = append(numbers, g.number)
		a.lessDurable[g.number] = a.stream.lessDurable(g)
	}
	for _, n := range numbers {
		l, err := a.replay(ctx, n)
		if err != nil {
			return nil, err
		}
		if l.state.marked {
			return a.followSeals(ctx, l)
		}
		// The only generation is the first, and has no valid record: it is new, or has lost everything.
		if n == 1 && len(numbers) == 1 && l.state.last == none {
			if err := l.checkUnused(); err != nil && !a.opts.AcceptLoss {
				return nil, err
			}
			return l, nil // created, but still empty
		}
	}
	if len(numbers) > 0 {
		return nil, fmt.Errorf("%w: stream %s has the topics %s%v and none of them is complete", backend.ErrStorage, a.opts.Stream, topicPrefix, numbers)
	}
	if err := a.stream.create(ctx, 1); err != nil && driver.Code(err) != ierror.TopicNameAlreadyExistsCode {
		return nil, err
	}
	return a.replay(ctx, 1)
}

// followSeals returns l, or the last of its successors if l is sealed. A marked generation has an unmarked successor
// if the owner crashed between the seal and the mark, or if the server has lost the mark.
//
// If the server has also lost a part of that successor's initial content, that is an error. With Options.AcceptLoss,
// the successor gets the content of the last complete generation instead.
func (a *acquirer) followSeals(ctx context.Context, l *topicLog) (*topicLog, error) {
	whole := l
	for l.state.successor > l.number() {
		next, err := a.replay(ctx, l.state.successor)
		if err != nil {
			return nil, err
		}
		l = next
		if l.state.complete {
			whole = l
		}
	}
	if l == whole {
		return l, nil
	}
	if !a.opts.AcceptLoss {
		return nil, fmt.Errorf("%w: topic %s was replaced by %s, which is incomplete, as after a power failure; the latest changes to committed offsets, groups, configs, users and ACLs may be lost; %s", backend.ErrStorage, whole.at.Name, l.at.Name, lossRemedy)
	}
	a.opts.Log.Warn("the gateway's journal is incomplete; continuing with the content of an earlier generation",
		zap.String("topic", l.at.Name), zap.String("earlier_topic", whole.at.Name))
	l.state.content = whole.state.content
	l.state.version = max(l.state.version, whole.state.version)
	return l, nil
}

// replay reads a generation from its beginning.
func (a *acquirer) replay(ctx context.Context, number uint64) (*topicLog, error) {
	l := a.stream.open(number)
	l.follower = a.opts.Follower
	if err := a.stream.awaitSaved(ctx, l, driver.FailedSend{}); err != nil {
		return nil, err
	}
	if err := a.stream.sync(ctx, l); err != nil {
		return nil, err
	}
	return l, l.replay(ctx, nil)
}

// await is how a gateway that is no standby waits for the lease. It returns nil once the owner has released
// the lease, has disconnected, or has been silent until its lease expired. It returns *OwnedError if the owner writes.
func (a *acquirer) await(ctx context.Context, l *topicLog) error {
	s := l.state
	start := time.Now()
	gone := 0 // consecutive polls for which the server has listed none of the owner's connections
	logged := false
	// Wait while the log has an owner that has not released the lease, and may still hold it.
	for s.last != none && !s.released && time.Since(start) < a.expiry(s.lease) {
		// The owner of a timed lease names its connections in its terms, and may act until its grace is over.
		addresses := s.lease.addresses
		if t, ok := s.terms(); ok && t.Grace > 0 && time.Since(start) >= t.Grace {
			addresses = t.Connections
		}
		if departed(ctx, a.stream.caps.Peers, addresses) {
			gone++
		} else {
			gone = 0
		}
		if gone == disconnectedPolls {
			a.opts.Log.Info("the journal's previous owner has disconnected", zap.String("host", s.lease.Host), zap.Int("pid", s.lease.PID))
			return nil
		}
		if !logged && time.Since(start) >= logWaitAfter {
			logged = true
			a.opts.Log.Info("waiting for the journal's previous owner to disconnect or time out", zap.String("host", s.lease.Host),
				zap.Int("pid", s.lease.PID), zap.Duration("at_most", a.expiry(s.lease)))
		}
		if err := backoff.Sleep(ctx, ownerPollInterval); err != nil {
			return err
		}
		before := s.last
		if err := l.catchUp(ctx, nil, false); err != nil {
			return err
		}
		switch {
		case s.successor != 0: // the owner has begun a new generation
			return errMoved
		case s.last != before && !s.released && !departed(ctx, a.stream.caps.Peers, s.lease.addresses):
			// A killed owner's in-flight write does not prove that it is alive.
			return &OwnedError{a.opts.Stream, s.lease}
		}
	}
	return nil
}

// checkNewest checks, after the claim, that no generation has replaced l, and schedules all others for deletion.
//
// A later generation was unmarked when find read it, but its writer may have marked it since. The seal in l
// would normally show that, but the server may have lost the seal. So it reads each later generation again.
func (a *acquirer) checkNewest(ctx context.Context, l *topicLog) error {
	found, err := a.stream.list(ctx)
	if err != nil {
		return err
	}
	var later []uint64
	for ; len(found) > 0 && found[0].number > l.number(); found = found[1:] {
		later = append(later, found[0].number)
		other, err := a.replay(ctx, found[0].number)
		if err != nil {
			return err
		}
		if other.state.marked {
			return errMoved
		}
	}
	a.stream.garbage = later
	a.stream.replaced.inherit(found, l.age)
	return nil
}

// expiry returns how long an owner has to be silent before another gateway may claim its lease.
func (a *acquirer) expiry(owner Lease) time.Duration { return cmp.Or(owner.duration, a.opts.TTL) }
