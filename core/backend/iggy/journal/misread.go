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

// If a server is killed between writing a segment's first message and its index entry,
// its index is off by one for the rest of that segment. Polls that start after the
// first message fail or return nothing. A poll that starts at or before it returns it
// and all that follow. So the log can still be read from a message that was found at
// its own offset, for long enough to replace it with a new generation.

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

// around polls for the messages before an offset, starting at l.found. An empty
// result is not an error.
func (l *topicLog) around(ctx context.Context, before uint64) ([]iggcon.IggyMessage, error) {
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

// aside uses around to read the messages from next on, and any just before it that
// were skipped while they ended the log. It reports whether it found any.
func (l *topicLog) aside(ctx context.Context, end uint64, seen func(iggcon.MessageID, *record)) (bool, error) {
	from := l.next
	if l.skipping {
		from = l.hole
	}
	// Try the whole range, and then only as far as next.
	for _, before := range []uint64{end, l.next} {
		messages, err := l.around(ctx, before)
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

// stillThere reports whether around returns the message before next.
func (l *topicLog) stillThere(ctx context.Context) (bool, error) {
	messages, err := l.around(ctx, l.next-1)
	for i := range messages {
		if h := &messages[i].Header; h.Offset == l.next-1 && h.Id == l.tail {
			l.misread = true
			return true, err
		}
	}
	return false, err
}
