package stored

import (
	"context"
	"errors"
	"math"

	iggcon "github.com/apache/iggy/foreign/go/contracts"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/bounds"
	"github.com/iggykafka/gateway/core/backend/iggy/message"
)

// This file finds the extent of a hole: a run of messages that the server fails to read from its disk. The disk may
// recover, so a new hole is "pending", and consumers wait before it. They skip it once it is "accepted", which means
// that its records are given up. bounds.Holes keeps the list.

// holeStepShare limits the steps of the search for a hole's end. After 160 failed positions, the search passes over
// 160/16 = 10 without a poll. It can miss a shorter run of intact messages, which then counts as part of the hole.
const holeStepShare = 16

// HoleError is the driver.ErrFailedRead that a caller gets if it needs the messages of a pending hole.
type HoleError struct {
	error
	bounds.Hole
}

func (e HoleError) Unwrap() error { return e.error }

// IsHoleError reports whether an error is a HoleError. The rest of the log is readable then.
func IsHoleError(err error) bool {
	_, ok := errors.AsType[HoleError](err)
	return ok
}

// HoleError returns the error for a hole.
func (l *Log) HoleError(h bounds.Hole) error {
	return HoleError{driver.FailedRead(l.Partition.IggyTopic, l.Partition.Index), h}
}

// Failed reports whether a poll's error means that the server cannot read a message, in either of its two forms.
func Failed(err error) bool { return driver.Unreadable(err) || errors.Is(err, driver.ErrFailedRead) }

// send sends a poll. The start of the log is polled even if it lies in an accepted hole, to notice when it moves. Such
// a poll is expected to fail, so a failure within an accepted hole is not counted or logged.
func (l *Log) send(ctx context.Context, from iggcon.PollingStrategy, count uint32) (driver.Polled, error) {
	if from.Kind != iggcon.POLLING_FIRST && from.Kind != iggcon.POLLING_OFFSET {
		return l.Server.Poll(ctx, l.Partition.IggyTopic, l.Partition.Index, from, count)
	}
	at := message.Position(min(from.Value, bounds.PastEnd))
	if h, _ := l.Hidden.Holes.At(max(at, l.knownStart())); h.Accepted {
		ctx = ExpectFailure(ctx)
	}
	polled, err := l.Server.Poll(ctx, l.Partition.IggyTopic, l.Partition.Index, from, count)
	if err != nil {
		return polled, err
	}
	return l.rejectGaps(ctx, at, polled)
}

// knownStart returns the last start that this gateway or the journal knows.
func (l *Log) knownStart() message.Position {
	return max(l.Bounds.Positions().Start, l.Bounds.Snapshot().Lineage.First.Position)
}

// PollFunc is Log.Poll or Log.Peek.
type PollFunc func(ctx context.Context, from iggcon.PollingStrategy, count uint32) (driver.Polled, error)

// Fails reports whether the server fails to read the message at a position.
func (poll PollFunc) Fails(ctx context.Context, at message.Position) (bool, error) {
	polled, err := poll(ctx, iggcon.OffsetPollingStrategy(uint64(at)), 1) // #nosec G115 -- not negative
	polled.Release()
	if Failed(err) {
		return true, nil
	}
	return false, err
}

// HoleAt returns the hole at a position whose poll has just failed. If the hole is new, HoleAt searches for its end,
// and records it as pending. It returns a driver.ErrFailedRead instead if the server fails polls in general, or if the
// position can be read now.
func (l *Log) HoleAt(ctx context.Context, poll PollFunc, at message.Position) (bounds.Hole, error) {
	if h, known := l.Hidden.Holes.At(at); known {
		return h, nil
	}
	// This poll reads no message, and only shows the end. If it fails too, as on an overloaded server, nothing can be
	// concluded about a hole.
	polled, err := poll(ctx, iggcon.OffsetPollingStrategy(math.MaxUint64), 1)
	if err != nil {
		return bounds.Hole{}, err
	}
	end := max(message.Position(polled.Current), at) + 1 // #nosec G115 -- drivers check offsets
	if h, ok := l.Hidden.Holes.First(func(h bounds.Hole) bool { return h.Accepted && h.First > at }); ok {
		end = min(end, h.First)
	}
	// failed is the last position that is known to fail, and next is the first that is known not to, or the end. Move
	// forwards in growing steps until a message is readable, and then bisect.
	failed, next := at-1, end
	for failed+1 < next {
		try := failed + (next-failed)/2
		if next == end {
			try = min(failed+1+(failed-at)/holeStepShare, end-1)
		}
		switch fails, err := poll.Fails(ctx, try); {
		case err != nil:
			return bounds.Hole{}, err
		case !fails:
			next = try
		default:
			failed = try
			if h, known := l.Hidden.Holes.At(try); known {
				failed, next = h.Next-1, h.Next
			}
		}
	}
	if next == at {
		return bounds.Hole{}, driver.FailedRead(l.Partition.IggyTopic, l.Partition.Index)
	}
	h := bounds.Hole{First: at, Next: next}
	l.Hidden.Holes.Put(h)
	return h, nil
}

// startBeforeHole returns the start of a log whose first message the server fails to read. The real start cannot be
// found then, because a poll below it means the first message, and fails too. So the result is the last known start. A
// higher guess could hide records that come back when the disk recovers.
func (l *Log) startBeforeHole(ctx context.Context) (message.Position, error) {
	start := l.knownStart()
	if err := l.PollEnd(ctx); err != nil {
		return 0, err
	}
	_, err := l.HoleAt(ctx, l.Poll, start)
	if err == nil && l.Bounds.Positions().End <= start { // a current offset of 0 does not prove a message
		err = driver.FailedRead(l.Partition.IggyTopic, l.Partition.Index)
	}
	return start, err
}

// ScanAround is like Scan, but does not fail at a pending hole. It calls passed with the hole, and continues after it.
func (s *Scanner) ScanAround(ctx context.Context, from, to message.Position, visit func(*message.Message) (more bool), passed func(bounds.Hole)) error {
	for {
		err := s.Scan(ctx, from, to, visit)
		hole, ok := errors.AsType[HoleError](err)
		if !ok {
			return err
		}
		passed(hole.Hole)
		from = hole.Next
	}
}
