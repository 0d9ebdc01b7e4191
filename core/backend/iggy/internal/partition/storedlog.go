package partition

import (
	"context"
	"errors"
	"fmt"
	"math"
	"sync/atomic"
	"time"

	iggcon "github.com/apache/iggy/foreign/go/contracts"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/message"
)

// errTruncatedMeanwhile means that a truncation was accepted while a poll was in flight.
// The response may describe the log before that, or before what has been appended since.
var errTruncatedMeanwhile = errors.New("the log was truncated during the request")

// errBehind means that a server with stale reads shows less of a log than is known to exist.
var errBehind = fmt.Errorf("%w: the Iggy server has not caught up", backend.ErrUnavailable)

// storedLog polls the log in Iggy, including the offsets that readers do not see.
//
// Invariant: every response updates the bounds before its caller gets it. A response that shows
// less than the log has reached goes to loss, and never counts as the end.
type storedLog struct {
	*identity
	bounds *logBounds
	hidden *hiddenOffsets
	sizes  *sizeEstimate
	loss   *lossRecovery
	denied atomic.Bool // it has been logged that the server rejects polls
}

// pollAt is poll by offset.
func (l *storedLog) pollAt(ctx context.Context, offset, count int64) (driver.Polled, error) {
	return l.poll(ctx, iggcon.OffsetPollingStrategy(uint64(offset)), uint32(count))
}

// poll reads messages, and records the log end offset that the response shows.
func (l *storedLog) poll(ctx context.Context, from iggcon.PollingStrategy, count uint32) (driver.Polled, error) {
	backend.Waiting(ctx)
	before := l.bounds.beginPoll()
	polled, err := l.pollSince(ctx, before, from, count)
	if barrier := l.env.caps.Barrier; barrier != nil && errors.Is(err, errBehind) {
		// Either the node lags or the log has shrunk. After a barrier, only the latter is possible.
		if err := barrier.Sync(ctx, l.at, l.index); err != nil {
			return driver.Polled{}, l.pollError(err)
		}
		before.synced = true
		return l.pollSince(ctx, before, from, count)
	}
	return polled, err
}

func (l *storedLog) pollSince(ctx context.Context, before pollStart, from iggcon.PollingStrategy, count uint32) (driver.Polled, error) {
	polled, err := driver.Decoded(l.env.Server.Poll(ctx, l.at, l.index, from, count))
	if recreated, ok := errors.AsType[*driver.Recreated](err); ok {
		if err := l.loss.handleRecreation(ctx, before, recreated); err != nil {
			return polled, err
		}
		return l.poll(ctx, from, count)
	}
	if err != nil {
		return polled, l.pollError(err)
	}
	fromStart := count > 0 && (from.Kind == iggcon.POLLING_FIRST || from.Kind == iggcon.POLLING_OFFSET && from.Value == 0)
	if err = l.observe(ctx, polled, before, fromStart); errors.Is(err, errTruncatedMeanwhile) {
		return l.poll(ctx, from, count)
	}
	return polled, err
}

// pollEnd asks only for the log end offset.
func (l *storedLog) pollEnd(ctx context.Context) error {
	_, err := l.poll(ctx, iggcon.OffsetPollingStrategy(math.MaxUint64), 1)
	return err
}

// pollError translates the server's errors to a backend's, except for unreadable messages.
func (l *storedLog) pollError(err error) error {
	if gone := goneError(err); gone != nil {
		l.invalidate()
		return fmt.Errorf("%w: %w", gone, err)
	}
	if driver.Code(err) == 0 || driver.Unreadable(err) || errors.Is(err, backend.ErrUnavailable) {
		return err
	}
	if !l.denied.Swap(true) {
		l.env.Log.Error("Iggy rejects polls of a partition; give the gateway's user the permission to poll messages there, or see the Iggy server's log",
			l.fields(zap.Error(err))...)
	}
	return fmt.Errorf("%w: poll partition %d of %s: %w", backend.ErrStorage, l.index, l.at.Name, err)
}

// observe records the log end offset that a response shows. fromStart is true if the
// response would contain the message at offset 0. Only such a response tells an empty log
// from a log with one message.
func (l *storedLog) observe(ctx context.Context, polled driver.Polled, before pollStart, fromStart bool) error {
	end, certain := endOf(polled, before.floor)
	if end >= before.floor {
		if !l.bounds.observeEnd(before, end, certain || fromStart) {
			return errTruncatedMeanwhile
		}
		l.denied.Store(false)
		return nil
	}
	if l.env.caps.StaleReads && !before.synced {
		return fmt.Errorf("%w with partition %d of %s", errBehind, l.index, l.at.Name)
	}
	if empty := polled.Current == 0 && len(polled.Messages) == 0; empty && fromStart {
		end = 0
	} else if empty {
		// The log has lost all messages, or all but one. This poll tells which.
		if _, err := l.pollAt(ctx, 0, 1); !driver.Unreadable(err) {
			return err
		}
	}
	return l.loss.handleTruncation(ctx, before, end)
}

// endOf returns the log end offset in the response to a poll that began at the given floor,
// and whether it is certain.
func endOf(polled driver.Polled, floor int64) (end int64, certain bool) {
	if polled.Current == 0 && len(polled.Messages) == 0 {
		// The log has had no message, or one. A floor above 0 settles that.
		return min(floor, 1), floor > 0
	}
	return int64(polled.Current) + 1, true
}

// refreshEnd asks the server where the log ends, and returns that offset.
func (l *storedLog) refreshEnd(ctx context.Context) (int64, error) {
	if l.bounds.minEnd() == 0 {
		// A current offset of 0 means no message or one. This response tells which.
		if _, err := l.pollAt(ctx, 0, 1); !driver.Unreadable(err) {
			return l.bounds.stored().End, err
		}
		l.bounds.confirmEnd(1) // at least: an error does not say more
	}
	err := l.pollEnd(ctx)
	return l.bounds.stored().End, err
}

// probe asks the server for both bounds of the log in Iggy, including records that
// DeleteRecords hides. For a log that has lost records it returns backend.ErrStorage.
func (l *storedLog) probe(ctx context.Context) (backend.Bounds, error) {
	floor, began := l.bounds.minEnd(), time.Now()
	polled, err := l.poll(ctx, iggcon.FirstPollingStrategy(), 1)
	if driver.Unreadable(err) {
		start, err := l.findUnreadableStart(ctx)
		if err != nil {
			return backend.Bounds{}, err
		}
		return l.bounds.observeStart(start, 0, began), nil
	}
	if err != nil {
		return backend.Bounds{}, err
	}
	if len(polled.Messages) == 0 {
		// It starts where it ended then. By now it may be longer.
		end, _ := endOf(polled, floor)
		return l.bounds.observeStart(end, 0, began), nil
	}
	first := &polled.Messages[0]
	l.sizes.sampleFirst(first)
	return l.bounds.observeStart(offsetOf(first), message.Size(first), began), nil
}

// storedStart returns the last known start of the log in Iggy, and asks the server only if
// there is none. It returns -1, which Kafka reads as unknown, if that fails.
func (l *storedLog) storedStart(ctx context.Context) int64 {
	if s := l.bounds.snapshot(); !s.startAt.IsZero() {
		return s.start
	}
	bounds, err := l.probe(ctx)
	if err != nil {
		return -1
	}
	return bounds.Start
}

// findUnreadableStart finds the start of a log whose first message the server cannot read.
// A poll below the start means the first message, so it fails too. So does a poll of any
// other unreadable message, but not of its neighbours.
func (l *storedLog) findUnreadableStart(ctx context.Context) (int64, error) {
	// An error does not say where the log ends.
	if err := l.pollEnd(ctx); err != nil {
		return 0, err
	}
	if l.bounds.minEnd() == 0 {
		l.bounds.confirmEnd(1)
	}
	s := l.bounds.snapshot()
	low, high := s.start, s.end // high is not known to fail
	if s.startAt.IsZero() {
		low = 0
	} else if next, _ := l.hidden.gaps.After(low); next < high {
		// The start has usually not moved.
		if ok, err := l.readable(ctx, next); err != nil || ok {
			return low, err
		}
	}
	for low+1 < high {
		middle := low + (high-low)/2
		found, err := l.sampleReadable(ctx, low, middle)
		if err != nil {
			return 0, err
		}
		if found >= 0 {
			high = found
		} else {
			low = middle
		}
	}
	return low, nil
}

// readable reports whether the server has a message at the offset and can read it.
func (l *storedLog) readable(ctx context.Context, offset int64) (bool, error) {
	polled, err := l.pollAt(ctx, offset, 1)
	if driver.Unreadable(err) {
		return false, nil
	}
	return err == nil && len(polled.Messages) > 0 && offsetOf(&polled.Messages[0]) == offset, err
}

// sampleReadable tries high and then ever more distant offsets above low. It returns the
// first that is readable, or -1.
func (l *storedLog) sampleReadable(ctx context.Context, low, high int64) (int64, error) {
	for at, step := high, int64(1); at > low; at, step = high-step, 2*step {
		if ok, err := l.readable(ctx, at); err != nil || ok {
			return at, err
		}
	}
	return -1, nil
}

// salvage returns the message at an offset that polls reject, if the driver can find it.
// An error says nothing about the message.
func (l *storedLog) salvage(ctx context.Context, offset int64) (m message.Message, ok bool, err error) {
	if l.env.caps.TornWrites == nil {
		return m, false, nil
	}
	m, ok, err = l.env.caps.TornWrites.Salvage(ctx, l.at, l.index, uint64(offset), uint64(l.bounds.stored().Start))
	return m, ok, l.pollError(err)
}
