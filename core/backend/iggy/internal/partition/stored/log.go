// Package stored reads the messages of a partition's log from Iggy. [Log] sends one poll, and reports what the
// response shows to package bounds. [Scanner] reads a range with as many polls as that takes. [Damage] and
// [Log.HoleAt] get past messages that the server does not return.
//
// Package logend defines position, end, floor and lineage. This package works with positions. Iggy calls them offsets,
// and so do some comments here. It also uses these terms:
//
//	gap         positions that every reader skips, because they have no usable message
//	hole        messages that the server fails to read, but may read again later; see holes.go
//	torn tail   damaged positions that no readable message follows; see [TornTail]
//	late write  a message that arrived after its send had been given up, and that a fence hides; see package fence
//
// The package writes nothing to Iggy or to the journal. Code that has to write because of a fault belongs in package
// recovery.
package stored

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"sync/atomic"
	"time"

	iggcon "github.com/apache/iggy/foreign/go/contracts"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/clock"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/logend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/logstart"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/bounds"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/loss"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/part"
	"github.com/iggykafka/gateway/core/backend/iggy/message"
)

// ErrTruncatedMeanwhile means that the loss of the log's end was accepted while a request was in flight. The response
// cannot be used, because it may describe the log as it was before.
var ErrTruncatedMeanwhile = errors.New("the log was truncated during the request")

// errBehind means that a node of a cluster shows a shorter log than is known to exist, perhaps only because it lags.
var errBehind = fmt.Errorf("%w: the Iggy server has not caught up", backend.ErrUnavailable)

// Bounds is what a Log needs of a bounds.Tracker.
type Bounds interface {
	Snapshot() bounds.Snapshot
	Positions() bounds.Extent
	BeginPoll() logend.PollStart
	ObserveEnd(poll logend.PollStart, end message.Position, certain bool) (counts bool)
	ObserveStart(start message.Position, first logstart.FirstMessage, began time.Time) bounds.Extent
	ObserveMessages(truncations int, first, last logend.Landmark, fromStart bool)
	NoteCompared(logend.PollStart)
	CheckContinuity(end message.Position, first logend.Landmark, c *clock.Clock)
	ConfirmEnd(message.Position)
	Skip(logend.Skipped)
	Drop(logend.Dropped)
	Resume(d logend.Dropped, first message.Position)
}

// Loss handles a log that has lost records. See recovery.LossHandler.
type Loss interface {
	Examine(ctx context.Context, seen loss.Facts) error
	HandleRecreation(ctx context.Context, before logend.PollStart, recreated *driver.Recreated) error
	OutlivesCrash() bool
}

// Log polls a partition's log as Iggy stores it, including the positions that are hidden from readers.
//
// Invariant: every response, except to Peek, updates the bounds before the caller gets it. If a response shows a
// shorter log than is known to exist, or other messages, Loss examines it, and its end is not recorded.
type Log struct {
	Partition         *part.Identity
	Server            driver.Storage
	Barrier           driver.Barrier
	StaleReads        bool
	LimitedPolls      bool
	SparseOffsets     bool
	DenseIfSynced     bool
	CrashKeepsOffsets bool
	LastConnection    func() uint64
	Clock             *clock.Clock
	Bounds            Bounds
	Hidden            *bounds.Hidden
	Sizes             *bounds.Sizes
	Loss              Loss
	Deletions         Deletions
	// FailedReads counts the cases in which the server omits messages without an error.
	FailedReads *FailedReads

	denied   atomic.Bool   // a rejected poll has been logged, and no poll has succeeded since
	examined atomic.Uint64 // the connection after which the log was last examined; see v010_crash.go
}

// PollAt polls count messages from a position on.
func (l *Log) PollAt(ctx context.Context, at message.Position, count int64) (driver.Polled, error) {
	return l.Poll(ctx, iggcon.OffsetPollingStrategy(uint64(at)), uint32(count))
}

// Poll reads messages, and records the log end position that the response shows.
func (l *Log) Poll(ctx context.Context, from iggcon.PollingStrategy, count uint32) (driver.Polled, error) {
	backend.Waiting(ctx)
	before := l.Bounds.BeginPoll()
	polled, err := l.pollSince(ctx, before, from, count)
	if errors.Is(err, errBehind) {
		// Either the node lags or the log has shrunk. After a barrier, only the latter is possible.
		if err := l.Barrier.Sync(ctx, l.Partition.IggyTopic, l.Partition.Index); err != nil {
			return driver.Polled{}, l.PollError(err)
		}
		before.Synced = true
		return l.pollSince(ctx, before, from, count)
	}
	return polled, err
}

// pollSince sends a poll, and compares the response with before, which is what was known before the request. It polls
// again if the partition turns out to have been recreated, or was truncated meanwhile.
func (l *Log) pollSince(ctx context.Context, before logend.PollStart, from iggcon.PollingStrategy, count uint32) (driver.Polled, error) {
	connection := l.connection()
	polled, err := l.send(ctx, from, count)
	if recreated, ok := errors.AsType[*driver.Recreated](err); ok {
		if err := l.Loss.HandleRecreation(ctx, before, recreated); err != nil {
			return polled, err
		}
		return l.Poll(ctx, from, count)
	}
	if err != nil {
		return polled, l.PollError(err)
	}
	fromStart := count > 0 && (from.Kind == iggcon.POLLING_FIRST || from.Kind == iggcon.POLLING_OFFSET && from.Value == 0)
	err = l.correctEnd(ctx, connection, before, &polled)
	if err == nil {
		err = l.observe(ctx, polled, before, fromStart)
	}
	if errors.Is(err, ErrTruncatedMeanwhile) {
		return l.Poll(ctx, from, count)
	}
	return polled, err
}

// Peek is like Poll, but the response is not examined, and does not affect the bounds. The handling of a loss uses it.
func (l *Log) Peek(ctx context.Context, from iggcon.PollingStrategy, count uint32) (driver.Polled, error) {
	polled, err := l.send(ctx, from, count)
	return polled, l.PollError(err)
}

// PollEnd asks only for the log end position.
func (l *Log) PollEnd(ctx context.Context) error {
	_, err := l.Poll(ctx, iggcon.OffsetPollingStrategy(math.MaxUint64), 1)
	return err
}

// PollError translates an error of the server into one of package backend. It leaves the error for an unreadable
// message as it is.
func (l *Log) PollError(err error) error {
	if gone := part.GoneError(err); gone != nil {
		l.Partition.InvalidateTopic()
		return fmt.Errorf("%w: %w", gone, err)
	}
	// Only a rejection by the server that is not known to be temporary becomes a RejectedPoll.
	if driver.Code(err) == 0 || driver.Unreadable(err) || errors.Is(err, backend.ErrUnavailable) {
		return err
	}
	if !l.denied.Swap(true) {
		l.Partition.Log.Error("Iggy rejects polls of a partition; give the gateway's user the permission to poll messages there, or see the Iggy server's log",
			zap.Error(err))
	}
	_, explained := driver.Refusal(err)
	return RejectedPoll{fmt.Errorf("%w: poll partition %d of %s: %w", backend.ErrStorage, l.Partition.Index, l.Partition.IggyTopic.Name, explained)}
}

// RejectedPoll is the backend.ErrStorage of a poll that the server has answered with an error.
type RejectedPoll struct{ error }

func (e RejectedPoll) Unwrap() error { return e.error }

// observe records the end that a response shows, or passes the response to Loss if the log is too short.
//
// Iggy reports the position of the last message, which is 0 both for an empty log and for a log with one message. Only
// a poll that would return the message at position 0 tells the two apart. fromStart is true for such a poll.
//
// So a response is "empty" if it has no message and reports position 0. Its meaning depends on the floor:
//
//   - With a floor of 0, nothing can be lost. The end is 0, but that is certain only if fromStart is true.
//   - With a floor of 1, the one message may have expired, or may be lost.
//   - With a higher floor, the log is too short in either case. Unless fromStart is true, or the node may only
//     lag, observe polls position 0. That poll comes through observe too, with fromStart set, and so polls no further
//     here.
func (l *Log) observe(ctx context.Context, polled driver.Polled, before logend.PollStart, fromStart bool) error {
	end, certain := endOf(polled, before.Floor)
	empty := polled.Current == 0 && len(polled.Messages) == 0
	switch dropped := before.Lineage.Dropped; {
	case dropped.EndsLog(end, empty) && dropped.To >= before.Floor:
		return l.observeFullLength(ctx, polled, before, dropped.To, true, fromStart)
	case dropped.Open() && end > dropped.From:
		if err := l.examineResumption(ctx, before, end); err != nil {
			return err
		}
	}
	// If the log has had exactly one message and none is shown, that counts as a loss only if one is known already, or
	// if retention cannot have deleted the message.
	if empty && before.Floor == 1 && (before.Lineage.Lost || fromStart && l.keepsFirst(ctx, before.Lineage.First)) {
		end = 0
	}
	if end >= before.Floor {
		return l.observeFullLength(ctx, polled, before, end, certain, fromStart)
	}
	if l.StaleReads && !before.Synced {
		return fmt.Errorf("%w with partition %d of %s", errBehind, l.Partition.Index, l.Partition.IggyTopic.Name)
	}
	if empty && fromStart {
		end = 0
	} else if empty {
		// The log has lost all messages, or all but one. This poll tells which.
		if _, err := l.PollAt(ctx, 0, 1); !driver.Unreadable(err) {
			return err
		}
	}
	return l.Loss.Examine(ctx, loss.Poll{BeforeRequest: before, End: end})
}

// expiryMargin allows for an error in the estimate of the server's time.
const expiryMargin = time.Minute

// keepsFirst reports whether retention cannot have deleted the message at position 0. A log that has lost its only
// message and a log whose only message has expired both look new, so only the topic's limits can tell them apart.
func (l *Log) keepsFirst(ctx context.Context, first logend.Landmark) bool {
	t := l.Partition.Topic()
	switch {
	case t == nil, t.Retention.MaxSize != driver.Unlimited:
		return false
	case l.Hidden.TrimmedStart.Load() > 0, l.Bounds.Positions().Start > 0: // the limits may have been lower in the past
		return false
	case t.Retention == driver.KeepAll:
		return true
	}
	now := l.Clock.ServerTimeBefore(ctx, time.Now().Add(expiryMargin))
	// now is 0 if the server's time is unknown. If the message's own time is unknown, the topic's creation is the
	// earliest that it can be.
	return now > 0 && now-min(now, cmp.Or(first.Appended, t.CreatedAt())) < uint64(t.Retention.Expiry)
}

// observeFullLength is the part of observe for a log that is at least as long as it was known to be. It may still be
// another log, which a native client has purged and refilled, so its first message is compared if the response has it.
func (l *Log) observeFullLength(ctx context.Context, polled driver.Polled, before logend.PollStart, end message.Position, certain, fromStart bool) error {
	first, last := landmarks(polled)
	if fromStart || before.Lineage.Lost {
		if err := l.Loss.Examine(ctx, loss.Poll{BeforeRequest: before, End: end, First: first}); err != nil {
			return err
		}
	}
	if fromStart {
		// Examine has just compared the first message with the lineage, so this is still the same log.
		l.Bounds.NoteCompared(before)
		l.keepEmptyStart(before.Lineage, first)
	} else {
		// Nothing was compared. If this may be another log, the next reader has to poll the first message.
		l.Bounds.CheckContinuity(end, first, l.Clock)
	}
	// An empty response to a poll from the start is certain too: it would have had the message at position 0.
	if !l.Bounds.ObserveEnd(before, end, certain || fromStart) {
		return ErrTruncatedMeanwhile
	}
	if first.Known() {
		l.Bounds.ObserveMessages(before.TruncationCount, first, last, fromStart)
	}
	l.denied.Store(false)
	return nil
}

// landmarks returns the first and the last message of a response, if it has any.
func landmarks(polled driver.Polled) (first, last logend.Landmark) {
	if n := len(polled.Messages); n > 0 {
		return logend.LandmarkOf(&polled.Messages[0]), logend.LandmarkOf(&polled.Messages[n-1])
	}
	return first, last
}

// endOf returns the end position that a response shows, and whether that is certain. floor is a position that the log
// was known to have reached when the poll began.
func endOf(polled driver.Polled, floor message.Position) (end message.Position, certain bool) {
	if polled.Current == 0 && len(polled.Messages) == 0 {
		// The log has had either no message or one. A floor above 0 proves that it has had one.
		return min(floor, 1), floor > 0
	}
	return message.Position(polled.Current) + 1, true
}

// RefreshEnd asks the server where the log ends, and returns that position.
func (l *Log) RefreshEnd(ctx context.Context) (message.Position, error) {
	if l.Bounds.BeginPoll().Floor == 0 {
		// The server reports a current offset of 0 both for no message and for one. A poll of position 0 shows which.
		if _, err := l.PollAt(ctx, 0, 1); !driver.Unreadable(err) {
			return l.Bounds.Positions().End, err
		}
		l.Bounds.ConfirmEnd(1) // an unreadable message is a message too; PollEnd finds out whether more follow
	}
	err := l.PollEnd(ctx)
	return l.Bounds.Positions().End, err
}

// PollStartAndEnd asks the server for both bounds of the log in Iggy, including records that
// DeleteRecords hides. For a log that has lost records it returns backend.ErrStorage.
func (l *Log) PollStartAndEnd(ctx context.Context) (bounds.Extent, error) {
	b, _, err := l.PollFirstStored(ctx)
	return b, err
}

// PollFirstStored is like PollStartAndEnd, and also returns where Iggy's segments begin. That precedes the start of
// the log while a deleted segment is back.
func (l *Log) PollFirstStored(ctx context.Context) (_ bounds.Extent, firstStored message.Position, _ error) {
	began := time.Now()
	firstStored, first, err := l.pollStart(ctx)
	if err != nil {
		return bounds.Extent{}, 0, err
	}
	start, first, err := l.skipReturned(ctx, firstStored, first)
	if err != nil {
		return bounds.Extent{}, 0, err
	}
	return l.Bounds.ObserveStart(l.Bounds.Snapshot().Lineage.Dropped.LogStart(start), first, began), firstStored, nil
}

// pollStart returns the first position that Iggy stores, and what its message shows.
func (l *Log) pollStart(ctx context.Context) (message.Position, logstart.FirstMessage, error) {
	floor := l.Bounds.BeginPoll().Floor
	polled, err := l.Poll(ctx, iggcon.FirstPollingStrategy(), 1)
	if Failed(err) {
		findStart := l.startBeforeHole
		if driver.Unreadable(err) {
			findStart = l.findUnreadableStart
		}
		start, err := findStart(ctx)
		return start, logstart.FirstMessage{}, err
	}
	if err != nil {
		return 0, logstart.FirstMessage{}, err
	}
	if len(polled.Messages) == 0 {
		// A log without messages starts at its end. Use the end in this response, because the log may have grown
		// since.
		end, _ := endOf(polled, floor)
		return end, logstart.FirstMessage{}, nil
	}
	first := &polled.Messages[0]
	l.Sizes.SampleFirst(first)
	return message.PositionOf(first), l.summarize(first), nil
}

// summarize returns what the bounds remember of the log's first message. Of a message that may be a late write, that
// is only the size.
func (l *Log) summarize(m *message.Message) logstart.FirstMessage {
	first := logstart.FirstMessage{Size: message.Size(m)}
	// A message beyond the known end may yet become a late write, through a fence that is still to be stored.
	if message.PositionOf(m) >= l.Bounds.Positions().End || l.Hidden.FenceList().IsLateWrite(m) {
		return first
	}
	first.Appended = m.Header.Timestamp
	if b, before, ok := message.CountedBatch(m); ok && b.Count > 0 {
		first.Before, first.After = before, before.After(&b)
	}
	return first
}

// KnownOrPolledStart returns the last known start of the log in Iggy, and asks the server only if
// there is none. It returns -1, which Kafka reads as unknown, if that fails.
func (l *Log) KnownOrPolledStart(ctx context.Context) message.Position {
	if s := l.Bounds.Snapshot(); !s.StartAt.IsZero() {
		return s.Start
	}
	b, err := l.PollStartAndEnd(ctx)
	if err != nil {
		return -1
	}
	return b.Start
}

// findUnreadableStart finds the start of a log whose first message is unreadable.
//
// Iggy answers a poll below the start with the first message. So all polls up to the start fail, and the search is for
// the last position of that failing range. Another damaged message fails a poll too, but its neighbours do not, so
// each step samples several positions.
func (l *Log) findUnreadableStart(ctx context.Context) (message.Position, error) {
	// The failed poll has not shown where the log ends.
	if err := l.PollEnd(ctx); err != nil {
		return 0, err
	}
	if l.Bounds.BeginPoll().Floor == 0 {
		l.Bounds.ConfirmEnd(1)
	}
	s := l.Bounds.Snapshot()
	low, high := s.Start, s.End // the start is at or after low, and before high
	if s.StartAt.IsZero() {
		low = 0
	} else if next, _ := l.Hidden.Gaps.After(low); next < high {
		// The start has usually not moved.
		if ok, err := l.Readable(ctx, next); err != nil || ok {
			return low, err
		}
	}
	for low+1 < high {
		middle := low + (high-low)/2
		found, err := l.SampleReadable(ctx, low, middle)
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

// Readable reports whether the server has a message at the position and can read it.
func (l *Log) Readable(ctx context.Context, at message.Position) (bool, error) {
	polled, err := l.PollAt(ctx, at, 1)
	if driver.Unreadable(err) {
		return false, nil
	}
	return err == nil && len(polled.Messages) > 0 && message.PositionOf(&polled.Messages[0]) == at, err
}

// SampleReadable looks for a readable message after low, and up to high. It tries high, high-1, high-2, high-4 and so
// on, and returns the first position that is readable, or -1.
func (l *Log) SampleReadable(ctx context.Context, low, high message.Position) (message.Position, error) {
	for at, step := high, message.Position(1); at > low; at, step = high-step, 2*step {
		if ok, err := l.Readable(ctx, at); err != nil || ok {
			return at, err
		}
	}
	return -1, nil
}
