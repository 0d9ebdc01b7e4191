package journal

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	ierror "github.com/apache/iggy/foreign/go/errors"
	"github.com/google/uuid"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/internal/util/backoff"
)

const (
	// lookInterval is the time between polls for activity of the owner.
	lookInterval = 250 * time.Millisecond
	// tellAfter is how long await waits before it logs the reason.
	tellAfter = time.Second
	// goneLooks is how many consecutive polls must show the owner disconnected.
	goneLooks = 2
	// maxMoves limits how often acquire restarts because the generations changed.
	maxMoves = 20
)

// errMoved means that the generations changed while they were being read.
var errMoved = errors.New("the journal's generations keep changing")

// acquire makes this gateway the owner and loads the journal into memory.
func (j *Journal) acquire(ctx context.Context) error {
	moves := 0
	for attempt := 0; ; attempt++ {
		err := j.attempt(ctx)
		owned := new(OwnedError)
		switch {
		case err == nil:
			return nil
		case j.opts.Standby && (errors.Is(err, errResync) || errors.As(err, &owned)):
			moves, attempt = 0, 0
		case errors.As(err, &owned), errors.As(err, new(refusal)), errors.Is(err, backend.ErrStorage), driver.Code(err) == ierror.UnauthorizedCode:
			return err
		case errors.Is(err, errMoved), errors.Is(err, errShort), errors.Is(err, errGone), errors.Is(err, errFenced), notFound(err):
			if moves++; moves == maxMoves {
				return fmt.Errorf("%w: %w", backend.ErrStorage, err)
			}
		}
		if pause(ctx, attempt) != nil {
			return unavailable(errors.Join(err, ctx.Err()))
		}
	}
}

// attempt is one try of acquire. Nothing is deleted before the lease is held.
func (j *Journal) attempt(ctx context.Context) error {
	if _, err := j.stream.server.EnsureStream(ctx, j.opts.Stream); err != nil {
		return err
	}
	l, err := j.find(ctx)
	if err != nil {
		return err
	}
	if n := l.state.lost; n > 0 && !j.opts.AcceptLoss {
		return fmt.Errorf("%w: topic %s has lost %d records that were acknowledged; committed offsets, groups, configs, users and ACLs may be out of date; restore Iggy's data from a backup, or start once with iggy.accept_truncation to continue without them", backend.ErrStorage, l.at.Name, n)
	}
	l.voidable = l.skipping
	l.obsolete = l.voidable || j.lessDurable[l.number()]
	if l.skipping {
		j.opts.Log.Warn("the gateway's journal ends with records that the Iggy server cannot return; if they were acknowledged, the last changes to committed offsets, groups, configs, users or ACLs are lost",
			zap.String("topic", l.at.Name), zap.Uint64("from", l.hole), zap.Uint64("records", l.next-l.hole))
	}
	for lost := l.state.lost; !l.state.owns(j.holder.id); {
		wait := j.await
		if j.opts.Standby {
			wait = j.standBy
		}
		if err := wait(ctx, l); err != nil {
			return err
		}
		if l.state.lost != lost {
			return errMoved // a new replay shows whether the records are lost for good
		}
		if err := j.admit(l.state, uuid.Nil); err != nil {
			return err
		}
		j.log, j.holder.inherited = l, max(j.holder.inherited, l.state.version)
		claimed := time.Now()
		if err := j.holder.claim(ctx, l); err != nil {
			if j.opts.PeerAddress != "" && errors.As(err, new(*OwnedError)) { // a member's lease cannot wait for a replay
				if j.noteOwner(l.state, claimed); l.skips == 0 {
					continue
				}
			}
			return err
		}
		j.holder.held.Grant(claimed)
		j.opts.Follower.claimed(l.state.content, claimed)
	}
	j.log = l
	if err := j.newest(ctx, l); err != nil {
		return err
	}
	if !l.state.marked {
		if err := j.holder.append(ctx, l, newEntry(record{kind: kindMark})); err != nil {
			return err
		}
	}
	// The claim may be from an earlier attempt. While writes are slow, a recent one is left for the first
	// commit to renew, because the members' leases are running out.
	if j.opts.LeaseTime > 0 && (j.holder.pace.slowWrite(time.Now()) == 0 || !j.holder.held.GrantedWithin(j.opts.LeaseTime/4)) {
		if err := j.holder.grant(ctx, l, append(j.holder.propose(l), j.holder.renewEntry(ctx))...); err != nil {
			return err
		}
		j.holder.useStoredGrace(l)
	}
	j.content, j.holder.wrote = l.state.content, time.Now()
	return nil
}

// releaseClaim releases the lease if a failed acquire has claimed it. Otherwise the next
// gateway would wait until it expires.
func (j *Journal) releaseClaim() {
	if j.log == nil {
		return
	}
	ctx, cancel := context.WithTimeout(j.live, closeTimeout)
	defer cancel()
	// The claim may have been stored without a response.
	if j.stream.sync(ctx, j.log) == nil && j.log.catchUp(ctx, nil, false) == nil && j.log.state.owns(j.holder.id) {
		j.holder.release(ctx, j.log)
	}
}

// find returns the log of the newest marked generation or, if that is sealed, of
// its successor.
func (j *Journal) find(ctx context.Context) (*topicLog, error) {
	numbers, lessDurable, err := j.stream.list(ctx)
	if err != nil {
		return nil, err
	}
	j.lessDurable = lessDurable
	clear(j.passed)
	for _, n := range numbers {
		l, err := j.replay(ctx, n)
		if err != nil {
			return nil, err
		}
		if l.state.marked {
			return j.follow(ctx, l)
		}
		j.passed[n] = true
		if n == 1 && len(numbers) == 1 && l.state.last == none {
			return l, nil // created, but still empty
		}
	}
	if len(numbers) > 0 {
		return nil, fmt.Errorf("%w: stream %s has the topics %s%v and none of them is complete", backend.ErrStorage, j.opts.Stream, topicPrefix, numbers)
	}
	if err := j.stream.create(ctx, 1); err != nil && driver.Code(err) != ierror.TopicNameAlreadyExistsCode {
		return nil, err
	}
	return j.replay(ctx, 1)
}

// follow moves on to the successor of a sealed generation. That is needed after
// a crash between the seal and the mark.
func (j *Journal) follow(ctx context.Context, l *topicLog) (*topicLog, error) {
	for l.state.sealed > l.state.number {
		next, err := j.replay(ctx, l.state.sealed)
		if err != nil {
			return nil, err
		}
		if !next.state.complete {
			return nil, fmt.Errorf("%w: topic %s was replaced by %s, which is incomplete", backend.ErrStorage, l.at.Name, next.at.Name)
		}
		l = next
	}
	return l, nil
}

func (j *Journal) replay(ctx context.Context, number uint64) (*topicLog, error) {
	l := j.stream.open(number)
	l.follower = j.opts.Follower
	if err := j.stream.awaitSaved(ctx, l, driver.FailedSend{}); err != nil {
		return nil, err
	}
	if err := j.stream.sync(ctx, l); err != nil {
		return nil, err
	}
	return l, l.replay(ctx, nil)
}

// await returns when the lease is free: it was released, or its owner is
// disconnected or has been silent for a TTL.
func (j *Journal) await(ctx context.Context, l *topicLog) error {
	s, start, gone, told := l.state, time.Now(), 0, false
	for s.last != none && !s.released && time.Since(start) < j.expiry(s.lease) {
		if departed(ctx, j.stream.caps.Peers, s.lease.addresses) {
			gone++
		} else {
			gone = 0
		}
		if gone == goneLooks {
			j.opts.Log.Info("the journal's previous owner has disconnected", zap.String("host", s.lease.Host), zap.Int("pid", s.lease.PID))
			return nil
		}
		if !told && time.Since(start) >= tellAfter {
			told = true
			j.opts.Log.Info("waiting for the journal's previous owner to disconnect or time out", zap.String("host", s.lease.Host),
				zap.Int("pid", s.lease.PID), zap.Duration("at_most", j.expiry(s.lease)))
		}
		if err := backoff.Sleep(ctx, lookInterval); err != nil {
			return err
		}
		before := s.last
		if err := l.catchUp(ctx, nil, false); err != nil {
			return err
		}
		switch {
		case s.sealed != 0:
			return errMoved
		case s.last != before && !s.released && !departed(ctx, j.stream.caps.Peers, s.lease.addresses):
			// A killed owner's in-flight write does not prove that it is alive.
			return &OwnedError{j.opts.Stream, s.lease}
		}
	}
	return nil
}

// newest checks that no generation has replaced l, and schedules all others for
// deletion.
func (j *Journal) newest(ctx context.Context, l *topicLog) error {
	numbers, _, err := j.stream.list(ctx)
	if err != nil {
		return err
	}
	own := l.number()
	for _, n := range numbers {
		if n <= own || j.passed[n] {
			continue // passed generations cannot be marked while we hold the lease
		}
		other, err := j.replay(ctx, n)
		if err != nil {
			return err
		}
		if other.state.marked {
			return errMoved
		}
	}
	j.stream.garbage = slices.DeleteFunc(numbers, func(n uint64) bool { return n == own })
	return nil
}

// expiry returns how long an owner has to be silent before another gateway may claim its lease.
func (j *Journal) expiry(owner Lease) time.Duration { return cmp.Or(owner.duration, j.opts.TTL) }
