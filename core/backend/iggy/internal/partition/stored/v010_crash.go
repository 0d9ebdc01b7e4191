package stored

import (
	"context"

	iggcon "github.com/apache/iggy/foreign/go/contracts"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/logend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/loss"
	"github.com/iggykafka/gateway/core/backend/iggy/message"
)

// This file finds out what a crash of a single server 0.10 has done to a log that is not synced. The server may report
// an end that is only the last of the positions that it has skipped (logend.Skipped). It may also have lost messages
// (logend.Dropped), which no end shows once a native client has written again.
//
// Both happen only at a start of the server. So the log is examined once after each new connection, which takes at most
// three polls if it is sound.

// KeepsOffsets reports whether the log can lose messages in a crash, but never reuses their positions.
func (l *Log) KeepsOffsets() bool {
	t := l.Partition.Topic()
	return l.CrashKeepsOffsets && t != nil && t.Durability == driver.DurabilityBuffered
}

// connection returns a number that changes when the server may have restarted, or 0 for a log that needs no examination.
func (l *Log) connection() uint64 {
	if !l.KeepsOffsets() {
		return 0
	}
	return l.LastConnection()
}

// correctEnd makes the Current of a response the position of the last message. connection is that from before the
// request. After ErrTruncatedMeanwhile, the caller has to poll again.
func (l *Log) correctEnd(ctx context.Context, connection uint64, before logend.PollStart, polled *driver.Polled) error {
	if connection != l.connection() { // the response may be from either side of a restart
		return ErrTruncatedMeanwhile
	}
	if connection == 0 {
		return nil
	}
	if l.examined.Load() != connection {
		if err := l.examineRestart(ctx, before, *polled); err != nil {
			return err
		}
		l.examined.Store(connection)
	}
	s := l.Bounds.Snapshot()
	polled.Current = uint64(max(s.Stored(message.Position(polled.Current)+1)-1, 0)) // #nosec G115 -- drivers check offsets
	return nil
}

// examineRestart records the positions that the server has skipped at the end of the log. If later messages conceal a
// loss, it passes that to Loss.
func (l *Log) examineRestart(ctx context.Context, before logend.PollStart, polled driver.Polled) error {
	skipped, err := l.findSkipped(ctx, before, polled)
	if err != nil {
		return err
	}
	l.Bounds.Skip(skipped)
	dropped := before.Lineage.Dropped
	// Unless the log has had a message since its last loss, the position before the floor is known to have none.
	hadMessage := before.Floor > max(dropped.To, dropped.Resumed)
	if !hadMessage || before.Lineage.Lost || !l.Loss.OutlivesCrash() {
		return nil
	}
	if err := l.examineLatest(ctx, before, skipped.End); err != nil || skipped.End <= before.Floor {
		return err
	}
	kept, err := l.endBefore(ctx, before.Floor, before.Floor)
	if err != nil || kept == before.Floor || kept == 0 && !l.lostAll(ctx, before) {
		return err
	}
	return l.Loss.Examine(ctx, loss.Poll{BeforeRequest: before, End: kept})
}

// examineLatest checks that no other message has the position of the latest known one, in a log that ends at end. That
// happens if the server has returned to a snapshot, and native clients have refilled the log.
func (l *Log) examineLatest(ctx context.Context, before logend.PollStart, end message.Position) error {
	known := l.Bounds.Snapshot()
	latest := known.Latest()
	if !latest.Known() || latest.Position >= end {
		return nil
	}
	present, err := l.firstFrom(ctx, latest.Position)
	switch {
	case Failed(err): // readers wait there
		return nil
	case !present.Known() || present.Position != latest.Position || latest.Is(present):
		return err
	}
	return l.Loss.Examine(ctx, loss.ReusedPosition{BeforeRequest: before, First: latest.Position, End: end})
}

// findSkipped compares the end that a response reports with the end of the stored messages.
func (l *Log) findSkipped(ctx context.Context, before logend.PollStart, polled driver.Polled) (logend.Skipped, error) {
	reported := message.Position(polled.Current) + 1 // #nosec G115 -- drivers check offsets
	none := logend.Skipped{End: reported, Reported: reported}
	if _, last := landmarks(polled); polled.Current == 0 || last.Position == reported-1 {
		return none, nil
	}
	end, err := l.endBefore(ctx, reported, before.Floor)
	switch dropped := before.Lineage.Dropped; {
	case err != nil || end > 0:
	case dropped.Open():
		end = dropped.From
	case before.Floor > 0 && !l.lostAll(ctx, before): // retention has emptied the log, which then starts at its end
		return none, nil
	}
	return logend.Skipped{End: end, Reported: reported}, err
}

// lostAll reports whether a log that lacks all the messages that it has had must have lost them.
func (l *Log) lostAll(ctx context.Context, before logend.PollStart) bool {
	first := before.Lineage.First
	return before.Lineage.Dropped.LogStart(first.Position) == 0 && l.keepsFirst(ctx, first)
}

// endBefore returns the position after the last message before limit, or 0 if there is none. It first tries limit, and
// then the end that the log was known to have, before it bisects. A position whose read fails counts as a message.
func (l *Log) endBefore(ctx context.Context, limit, known message.Position) (message.Position, error) {
	guesses := []message.Position{limit - 1, known, known - 1}
	low, high := message.Position(0), limit // the result is at least low, and at most high
	for low < high {
		at := low + (high-low)/2
		if len(guesses) > 0 {
			at, guesses = min(max(guesses[0], low), high-1), guesses[1:]
		}
		next, err := l.firstFrom(ctx, at)
		switch {
		case Failed(err):
			low = at + 1
		case err != nil:
			return 0, err
		case next.Known() && next.Position < limit:
			low = next.Position + 1
		default:
			high = at
		}
	}
	return low, nil
}

// firstFrom returns the first message from at on, if there is one. The poll does not affect the bounds.
func (l *Log) firstFrom(ctx context.Context, at message.Position) (logend.Landmark, error) {
	polled, err := l.Peek(ctx, iggcon.OffsetPollingStrategy(uint64(at)), 1) // #nosec G115 -- not negative
	defer polled.Release()
	if len(polled.Messages) == 0 {
		return logend.Landmark{}, err
	}
	return logend.LandmarkOf(&polled.Messages[0]), nil
}

// examineResumption is called for a log that has grown to end since an open loss. If a message has taken a lost
// position, the server has not crashed, but has returned to a snapshot.
func (l *Log) examineResumption(ctx context.Context, before logend.PollStart, end message.Position) error {
	dropped := before.Lineage.Dropped
	first, err := l.firstFrom(ctx, dropped.From)
	switch {
	case Failed(err): // readers wait there, and the next poll tries again
		return nil
	case !first.Known():
		return err
	case first.Position < dropped.To:
		return l.Loss.Examine(ctx, loss.ReusedPosition{BeforeRequest: before, First: dropped.From, End: max(end, first.Position+1)})
	}
	l.Bounds.Resume(dropped, first.Position)
	return nil
}

// keepEmptyStart is called with the first message of the log. The server skips positions in a log that has never had a
// message too, and there even after a clean stop. If a gateway has served the log while it was empty, consumers may wait
// at 0, and would be out of range. So that log keeps its start, as after the loss of all its messages.
func (l *Log) keepEmptyStart(before logend.Lineage, first logend.Landmark) {
	fences := *l.Hidden.Fences.Load()
	servedEmpty := len(fences) > 0 && fences[0].Position == 0
	if servedEmpty && first.Position > 0 && !before.First.Known() && !before.Dropped.Open() && l.KeepsOffsets() {
		l.Bounds.Drop(logend.Dropped{Resumed: first.Position})
	}
}
