package stored

import (
	"context"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/logstart"
	"github.com/iggykafka/gateway/core/backend/iggy/message"
)

// scripts/repair-iggy-0.10.sh links a deleted segment back, so that Iggy 0.10.0 can start. Iggy serves its messages until
// it deletes the segment again. This file keeps the log's start where it was meanwhile, so that no reader gets them.
// It can go with that script, which Apache's https://github.com/apache/iggy/pull/4988 makes needless.

// Deletions knows which messages were rightly deleted.
type Deletions interface {
	// DeletedBefore returns the start of a log whose first stored message is at a position. That is the position
	// itself, unless deleted messages have returned.
	DeletedBefore(ctx context.Context, firstStored message.Position) (message.Position, error)
}

// skipReturned returns the start of the log and its first message, given those that Iggy stores.
func (l *Log) skipReturned(ctx context.Context, firstStored message.Position, first logstart.FirstMessage) (message.Position, logstart.FirstMessage, error) {
	start, err := l.Deletions.DeletedBefore(ctx, firstStored)
	if err != nil || start == firstStored {
		return start, first, err
	}
	polled, err := l.PollAt(ctx, start, 1)
	defer polled.Release()
	switch {
	case err != nil && !Failed(err):
		return 0, logstart.FirstMessage{}, err
	case len(polled.Messages) == 0 || message.PositionOf(&polled.Messages[0]) != start:
		return start, logstart.FirstMessage{}, nil
	}
	return start, l.summarize(&polled.Messages[0]), nil
}
