package journal

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/gaps"
)

// errFenced means that the log has another owner.
var errFenced = errors.New("another gateway has taken it over")

// append writes entries to one of our logs and returns once their outcome is
// known: those in the log are marked as stored, and the others never will be. If
// ctx ends first, it returns backend.ErrOutcomeUnknown.
//
// backend.ErrUnavailable: none is in the log. errShort, errGone, errFenced,
// errMisread, backend.ErrStorage: this log can no longer be written.
func (j *Journal) append(ctx context.Context, l *topicLog, es ...*entry) error {
	seen := l.state.last
	var unread gaps.Misses // sends that are entirely unreadable
	inDoubt := false       // a send may still be stored, whatever polls show
	smooth := false        // the first send was acknowledged, so the time is not that of an outage
	defer func(began time.Time) {
		if smooth {
			j.timed(began)
		}
	}(time.Now())
	for attempt := 0; ; attempt++ {
		left := missing(es)
		if len(left) == 0 {
			return nil
		}
		if j.expired() {
			return unknown(errExpired)
		}
		sent := len(left)
		receipt, err := l.send(ctx, j.id, left)
		smooth = attempt == 0 && err == nil
		if err != nil {
			j.held.Doubt()
		}
		if err == nil && receipt.HasOffset && receipt.BaseOffset == l.next {
			// The entries directly follow what was read, so the log need not be polled.
			if err := l.takeOwn(left); err != nil {
				return err
			}
			if err := j.fenced(l, seen); err != nil || len(missing(es)) == 0 {
				return err
			}
		}
		if l.stale && err == nil && receipt.HasOffset {
			if err := l.checkReceipt(receipt, sent); err != nil {
				return err
			}
		} else if l.stale && (err == nil || driver.AsUnanswered(err) != nil) {
			inDoubt = true
			if err := pause(ctx, attempt); err != nil {
				return unknown(err)
			}
			continue
		}
		if lost := driver.AsUnanswered(err); lost != nil {
			if err := j.settle(ctx, lost); err != nil {
				return err
			}
			if err := j.stream.awaitSaved(ctx, l, lost.FailedSend(left[sent-1].id, l.next+uint64(sent))); err != nil {
				return unknown(err)
			}
		}
		if !errors.Is(err, backend.ErrUnavailable) || errors.Is(err, backend.ErrOutcomeUnknown) {
			// Whatever the response was, the log decides what is stored.
			if err := j.verify(ctx, l, es, err == nil, seen); err != nil {
				return err
			}
			left = missing(es)
		}
		if err != nil || len(left) < sent {
			unread = gaps.Misses{}
		} else if unread.Add(time.Now(), unreadLimit) {
			return fmt.Errorf("%w: stream %s, topic %s, before offset %d", errMisread, l.at.Stream, l.at.Name, l.next)
		}
		// Resend the rest of a partly stored group, whose sequence numbers are already
		// assigned, and anything that was acknowledged but is unreadable.
		if whole := len(left) == len(es); whole && !inDoubt && err != nil && !errors.Is(err, backend.ErrOutcomeUnknown) {
			return unavailable(err)
		}
		if len(left) > 0 {
			if err := pause(ctx, attempt); err != nil {
				return unknown(err)
			}
		}
	}
}

func unavailable(err error) error {
	if errors.Is(err, backend.ErrUnavailable) {
		return err
	}
	return fmt.Errorf("%w: %w", backend.ErrUnavailable, err)
}

// unknown does not wrap its cause, so callers see only an unknown outcome.
func unknown(err error) error { return fmt.Errorf("%w: %v", backend.ErrOutcomeUnknown, err) }

// settle waits until the server has certainly finished with a request.
func (j *Journal) settle(ctx context.Context, lost *driver.Unanswered) error {
	if err := retries.Retry(ctx, func(error) bool { return true }, func() error { return lost.Settle(ctx) }); err != nil {
		return unknown(err)
	}
	return nil
}

// verify retries catchUp until it succeeds. Another owner's record after seen
// invalidates all of our later writes, including a claim.
func (j *Journal) verify(ctx context.Context, l *topicLog, es []*entry, sure bool, seen uint64) error {
	for attempt := 0; ; attempt++ {
		err := l.catchUp(ctx, es, sure)
		if errors.Is(err, errStale) && j.stream.caps.Barrier != nil && j.stream.sync(ctx, l) == nil {
			if err = l.catchUp(ctx, es, sure); errors.Is(err, errStale) {
				return fmt.Errorf("%w: topic %s had reached %d", errShort, l.at.Name, max(l.next, l.minEnd))
			}
		}
		switch {
		case err == nil:
			return j.fenced(l, seen)
		case errors.Is(err, errShort), errors.Is(err, backend.ErrStorage):
			return err
		case notFound(err):
			if err := j.stream.present(ctx, l); errors.Is(err, errGone) {
				return err
			}
		case driver.IsUnreachable(err) && !errors.Is(err, errStale):
			j.held.Doubt()
		}
		if err := pause(ctx, attempt); err != nil {
			return unknown(err)
		}
	}
}

// fenced returns errFenced if another gateway owns the log and has written since seen.
func (j *Journal) fenced(l *topicLog, seen uint64) error {
	if l.state.owns(j.id) || l.state.last == seen {
		return nil
	}
	return fmt.Errorf("%w: process %d on host %s", errFenced, l.state.lease.PID, l.state.lease.Host)
}

// final reports whether err means that this owner can no longer write the log.
func final(err error) bool {
	return errors.Is(err, errGone) || errors.Is(err, errFenced) || errors.Is(err, backend.ErrStorage)
}

// write appends to the current generation. If the server has lost the end of the
// log, it first rewrites that from memory. Without entries, it only does that.
func (j *Journal) write(ctx context.Context, es ...*entry) error {
	began := time.Now()
	es = append(j.propose(j.log), es...)
	for attempt := 0; ; attempt++ {
		err := errShort
		if !j.short {
			err = j.append(ctx, j.log, missing(es)...)
		}
		switch {
		case errors.Is(err, errShort):
			j.short = true
			j.held.Doubt()
		case err == nil:
			j.wrote = time.Now()
			j.useStoredGrace(j.log)
			j.held.Grant(began)
			return nil
		case final(err):
			j.queue.lose(err)
			return err
		default:
			return err
		}
		// Which of es are in the log is known only after heal succeeds.
		if err := j.heal(ctx, es); err != nil {
			if j.queue.isLost() {
				return err
			}
			if pause(ctx, attempt) != nil {
				return unknown(err)
			}
		}
	}
}
