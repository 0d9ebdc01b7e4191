package stored

import (
	"context"

	iggcon "github.com/apache/iggy/foreign/go/contracts"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/message"
)

// Iggy 0.10.0 trusts a segment's index. If an entry is damaged, a poll that begins at that entry can return later
// messages, without an error. Apache has fixed that in https://github.com/apache/iggy/pull/5095.
//
// Such a response looks like a gap, but that server leaves none in a synced topic. So this file turns it into a failed
// read, and holes.go makes readers wait there. The messages are intact, and return when the index is rebuilt.

// dense reports whether every position between the start and the end of the log has a message.
func (l *Log) dense() bool {
	t := l.Partition.Topic()
	return l.DenseIfSynced && t != nil && t.Durability == driver.DurabilitySynced
}

// MaySkip reports whether the server skips positions of the log after a crash. A cluster never does.
func (l *Log) MaySkip() bool { return l.SparseOffsets && !l.StaleReads && !l.dense() }

// rejectGaps returns the messages of a response that precede any gap. If the response to a poll from the position at
// begins with a gap, the error is a driver.ErrFailedRead.
func (l *Log) rejectGaps(ctx context.Context, at message.Position, polled driver.Polled) (driver.Polled, error) {
	if len(polled.Messages) == 0 || !l.dense() {
		return polled, nil
	}
	late, err := l.beginsLate(ctx, at, message.PositionOf(&polled.Messages[0]))
	if err == nil && !late {
		polled.Messages = driver.Consecutive(polled.Messages)
		return polled, nil
	}
	polled.Release()
	if err != nil {
		return driver.Polled{}, err
	}
	if !failureExpected(ctx) {
		l.FailedReads.Record(l.Partition.IggyTopic, l.Partition.Index)
	}
	return driver.Polled{}, driver.FailedRead(l.Partition.IggyTopic, l.Partition.Index)
}

// beginsLate reports whether the log has messages from at on that precede got, the first one of a response. If it has
// none, retention has deleted them. That takes requests only if the start of the log seems to have moved.
//
// The poll for the first message can meet a damaged entry too, so the position just before got is polled as well.
func (l *Log) beginsLate(ctx context.Context, at, got message.Position) (bool, error) {
	if got <= max(at, l.knownStart()) {
		return false, nil
	}
	probes := []message.Position{got - 1}
	if at > 0 {
		probes = append(probes, 0)
	}
	for _, probe := range probes {
		polled, err := l.Server.Poll(ctx, l.Partition.IggyTopic, l.Partition.Index, iggcon.OffsetPollingStrategy(uint64(probe)), 1) // #nosec G115 -- not negative
		earlier := len(polled.Messages) > 0 && message.PositionOf(&polled.Messages[0]) < got
		polled.Release()
		if err != nil || earlier {
			return earlier, err
		}
	}
	return false, nil
}
