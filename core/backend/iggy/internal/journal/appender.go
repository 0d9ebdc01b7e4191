package journal

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/google/uuid"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/gaps"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/lease"
)

// errFenced means that the log has another owner.
var errFenced = errors.New("another gateway has taken it over")

func fencedBy(owner Lease) error {
	return fmt.Errorf("%w: process %d on host %s", errFenced, owner.PID, owner.Host)
}

// outcome is the result of a write.
type outcome int

const (
	writeStored  outcome = iota // all entries are in the log, and valid
	writeAbsent                 // none is in the log, or ever will be
	writeShort                  // the server has lost the end of the log, which needs a repair
	writeFenced                 // the log has another owner, is gone or is unreadable, so the journal is lost
	writeUnknown                // the context or the lease ended first
)

// outcomeOf classifies the error of a write.
func outcomeOf(err error) outcome {
	switch {
	case err == nil:
		return writeStored
	case errors.Is(err, errShort):
		return writeShort
	case errors.Is(err, errFenced), errors.Is(err, errGone), errors.Is(err, backend.ErrStorage):
		return writeFenced
	case errors.Is(err, backend.ErrOutcomeUnknown):
		return writeUnknown
	}
	return writeAbsent
}

// appender makes one write to a log, and finds out its outcome. The response to a send does not settle that:
// an acknowledged record is invalid if another gateway has claimed the log first, and a send that failed may
// have been stored. The package comment lists the cases under "Commits". An appender never repairs a log.
type appender struct {
	stream       *stream
	id           uuid.UUID    // the writer of the records
	held         *lease.Lease // is told of each sign that the server may have restarted
	pace         *pace        // is told how long writes take
	endIfExpired func() bool  // is Journal.endIfExpired: true means that the gateway must stop writing
	refused      func(error)  // receives the server's errors while a write cannot be verified
}

// append writes entries to one of our logs and returns once their outcome is
// known: those in the log are marked as stored, and the others never will be. If
// ctx ends first, the outcome stays unknown. See outcomeOf for the errors.
func (a *appender) append(ctx context.Context, l *topicLog, entries ...*entry) error {
	seen := l.state.last
	var unread gaps.Misses  // consecutive acknowledged sends of which nothing could be read back
	inDoubt := false        // a send may still be stored, whatever polls show
	firstSendAcked := false // the first send was acknowledged, so the time is not that of an outage
	defer func(began time.Time) {
		if firstSendAcked {
			a.pace.timed(began)
		}
	}(time.Now())
	for attempt := 0; ; attempt++ {
		left := missing(entries)
		if len(left) == 0 {
			return nil
		}
		if a.endIfExpired() {
			return unknown(errExpired)
		}
		sent := len(left)
		receipt, err := l.send(ctx, a.id, left)
		firstSendAcked = attempt == 0 && err == nil
		if err != nil {
			a.held.Doubt()
		}
		if err == nil && receipt.HasOffset && receipt.BaseOffset == l.next {
			// The entries directly follow what was read, so the log need not be polled.
			if err := l.takeOwn(left); err != nil {
				return err
			}
			if err := a.fenced(l, seen); err != nil || len(missing(entries)) == 0 {
				return err
			}
		}
		// In an unordered log, only the offset in a response shows how far the log has to be read; see stale.go.
		unanswered := driver.AsUnanswered(err)
		if l.unordered && err == nil && receipt.HasOffset {
			if err := l.checkReceipt(receipt, sent); err != nil {
				return err
			}
		} else if l.unordered && (err == nil || unanswered != nil) {
			// Polls cannot show that a record is absent. Resend until a response has an offset.
			inDoubt = true
			if err := pause(ctx, attempt); err != nil {
				return unknown(err)
			}
			continue
		}
		if unanswered != nil {
			// Settling can end without proof. If the entries were then given up, the next ones would
			// get their sequence numbers, and count as duplicates once this send has arrived.
			if unanswered.Write == driver.NoWriteFailure {
				inDoubt = true
			}
			if err := settle(ctx, unanswered); err != nil {
				return err
			}
			failedSend := unanswered.FailedSend(left[sent-1].id, l.next+uint64(sent))
			if err := a.stream.awaitSaved(ctx, l, failedSend); err != nil {
				return unknown(err)
			}
		}
		hadNoEffect := errors.Is(err, backend.ErrUnavailable) && !errors.Is(err, backend.ErrOutcomeUnknown)
		if !hadNoEffect {
			// Whatever the response was, the log decides what is stored.
			if err := a.verify(ctx, l, entries, err == nil, seen); err != nil {
				return err
			}
			left = missing(entries)
		}
		acknowledgedButUnreadable := err == nil && len(left) >= sent
		if !acknowledgedButUnreadable {
			unread = gaps.Misses{}
		} else if unread.Add(time.Now(), unreadLimit) {
			return fmt.Errorf("%w: stream %s, topic %s, before offset %d", errMisread, l.at.Stream, l.at.Name, l.next)
		}
		failed := err != nil && !errors.Is(err, backend.ErrOutcomeUnknown)
		noneStored := len(left) == len(entries)
		if failed && noneStored && !inDoubt {
			return unavailable(err)
		}
		// Resend the rest of a partly stored group, whose sequence numbers are already
		// assigned, and anything that was acknowledged but is unreadable.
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

// settle waits until the server has finished with an unanswered request, as far as the driver can tell.
func settle(ctx context.Context, lost *driver.Unanswered) error {
	if err := retries.Retry(ctx, func(error) bool { return true }, func() error { return lost.Settle(ctx) }); err != nil {
		return unknown(err)
	}
	return nil
}

// verify reads the log to find out which of the entries are stored, and retries until it can. acknowledged is true
// if the server has acknowledged them. seen is the last valid record before the write: if another owner has
// written after it, all our later records are invalid, including a claim.
func (a *appender) verify(ctx context.Context, l *topicLog, entries []*entry, acknowledged bool, seen uint64) error {
	for attempt := 0; ; attempt++ {
		err := l.catchUp(ctx, entries, acknowledged)
		// After a barrier, polls no longer lag. If the log then still looks too short, it is.
		if errors.Is(err, errStale) && a.stream.caps.Barrier != nil && a.stream.sync(ctx, l) == nil {
			err = l.catchUp(ctx, entries, acknowledged)
			if errors.Is(err, errStale) {
				return fmt.Errorf("%w: topic %s had reached %d", errShort, l.at.Name, max(l.next, l.minEnd))
			}
		}
		switch {
		case err == nil:
			return a.fenced(l, seen)
		case errors.Is(err, errShort), errors.Is(err, backend.ErrStorage):
			return err
		case notFound(err):
			if err := a.stream.checkExists(ctx, l); errors.Is(err, errGone) {
				return err
			}
		case driver.IsUnreachable(err) && !errors.Is(err, errStale):
			a.held.Doubt()
		case driver.Code(err) != 0:
			a.refused(err)
		}
		if err := pause(ctx, attempt); err != nil {
			return unknown(err)
		}
	}
}

// fenced returns errFenced if another gateway owns the log and has written since seen.
func (a *appender) fenced(l *topicLog, seen uint64) error {
	if l.state.owns(a.id) || l.state.last == seen {
		return nil
	}
	return fencedBy(l.state.lease)
}
