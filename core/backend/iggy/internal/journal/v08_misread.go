package journal

import (
	"context"
	"errors"
	"fmt"
	"time"

	iggcon "github.com/apache/iggy/foreign/go/contracts"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/gaps"
)

// This file reads a log that the server can no longer search by offset, which is called misread.
//
// If a server is killed between writing a segment's first message and its index entry, its index is off by
// one for the rest of that segment. A poll that starts after that first message then fails or returns
// nothing. But a poll that starts at or before the message returns it, and all that follow. So the journal
// polls from topicLog.found, the last offset at which a poll has worked, and discards what it has already
// read. That serves for long enough to replace the log with a new generation.

const (
	// The log is abandoned when acknowledged sends stay entirely unreadable for
	// unreadTries attempts and for unreadFor. After any other torn write, only one
	// send is unreadable.
	unreadTries = 5
	unreadFor   = 5 * time.Second
)

// errMisread means that the server acknowledges messages that cannot be read.
var errMisread = fmt.Errorf("%w: the Iggy server was killed during a write, and cannot read what it has acknowledged since", backend.ErrStorage)

var unreadLimit = gaps.Limit{Tries: unreadTries, During: unreadFor, Apart: time.Hour}

// pollFromFound polls for the messages from l.found up to before. If the server cannot return them, the result
// is empty, which is not an error.
func (l *topicLog) pollFromFound(ctx context.Context, before uint64) ([]iggcon.IggyMessage, error) {
	if before <= l.found || before-l.found > maxPoll {
		return nil, nil
	}
	// A torn message has no index entry and is not counted, so this may also return
	// the message at before.
	p, err := l.poll(ctx, l.found, before-l.found)
	if driver.Unreadable(err) || errors.Is(err, driver.ErrReplyTooLarge) {
		err = nil
	}
	return p.Messages, err
}

// readFromFound tries to read the messages from next on with a poll from l.found, and reports whether it found any.
// If the offsets just before next were skipped, it applies their messages too.
func (l *topicLog) readFromFound(ctx context.Context, end uint64, seen func(iggcon.MessageID, *record)) (bool, error) {
	from := l.next
	if l.skipping {
		from = l.hole
	}
	// Try the whole range, and then only as far as next.
	for _, before := range []uint64{end, l.next} {
		messages, err := l.pollFromFound(ctx, before)
		if err != nil {
			return false, err
		}
		if n := len(messages); n == 0 || messages[n-1].Header.Offset < l.next {
			continue
		}
		l.next = from
		if !l.misread {
			l.misread = true
			l.log.Warn("the Iggy server was killed during a write, and cannot find journal messages by offset; the journal will be rewritten",
				zap.String("topic", l.at.Name), zap.Uint64("from", from))
		}
		return true, l.takeAll(messages, end, seen)
	}
	return false, nil
}

// hasTailFromFound reports whether a poll from l.found returns the message that was last read before next.
func (l *topicLog) hasTailFromFound(ctx context.Context) (bool, error) {
	messages, err := l.pollFromFound(ctx, l.next-1)
	for i := range messages {
		if h := &messages[i].Header; h.Offset == l.next-1 && h.Id == l.tail {
			l.misread = true
			return true, err
		}
	}
	return false, err
}
