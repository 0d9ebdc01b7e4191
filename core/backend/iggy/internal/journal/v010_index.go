package journal

import (
	"context"
	"fmt"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
)

// A damaged index can make Iggy 0.10.0 answer a poll with later messages, and no error. Apache has fixed that in
// https://github.com/apache/iggy/pull/5095. That server leaves no gap in a synced topic, and nothing deletes a
// generation's first messages. So a gap there is a failed read, and not a loss that Options.AcceptLoss could accept.

// rejectGap returns the messages of a response that precede any gap in a synced topic. If the response begins after the
// offset that was polled, the error is a driver.ErrFailedRead.
func (l *topicLog) rejectGap(ctx context.Context, offset uint64, p driver.Polled) (driver.Polled, error) {
	consecutive := driver.Consecutive(p.Messages)
	late := len(p.Messages) > 0 && p.Messages[0].Header.Offset > offset
	if !l.denseIfSynced || !late && len(consecutive) == len(p.Messages) {
		return p, nil
	}
	topic, err := l.server.Topic(ctx, l.at)
	switch {
	case err != nil:
		return driver.Polled{}, err
	case topic.Durability != driver.DurabilitySynced:
		return p, nil
	case late:
		return driver.Polled{}, fmt.Errorf("%w: it skips offset %d, so an index is damaged; see docs/troubleshooting/recovery.md#damaged-index",
			driver.FailedRead(l.at, 0), offset)
	}
	p.Messages = consecutive
	return p, nil
}
