package partition

import (
	"context"
	"fmt"
	"time"

	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/gaps"
	"github.com/iggykafka/gateway/core/backend/iggy/message"
)

// A server with driver.TornWrites can acknowledge a message that it can never return by its
// offset, and nothing shows that beforehand. Behind every new connection there may be a
// restarted server. So the first batch on a connection is sent alone, and its first message
// is read back before the batch is acknowledged or visible.
//
// If that message is unreadable, the stored part of the batch is discarded and the whole
// batch is sent again. Its records then have consecutive offsets, with no message of a
// native client between them. Later batches on the same connection need no such check.

const (
	// missTries and missDuration are how often and how long a stored message must be absent
	// from responses, without an error, before the server counts as misindexed and not slow.
	missTries    = 5
	missDuration = 2 * time.Second
	// missApart is the longest time between two consecutive misses. It is longer than a
	// producer's retry backoff.
	missApart = 10 * time.Second
	// lastMessagePolls is how often one call of checkLastMessage polls.
	lastMessagePolls = 3
)

var missLimit = gaps.Limit{Tries: missTries, During: missDuration, Apart: missApart}

// errMisindexed is for a partition whose messages the server looks for in the wrong places,
// because it was killed while it wrote the first message of a segment.
var errMisindexed = fmt.Errorf("%w: the Iggy server does not find messages at the offsets that it assigns", backend.ErrStorage)

// tornWrites is what the writer knows about such a server.
type tornWrites struct {
	*identity
	log *storedLog
	// verified is the connection whose first message was read back, or 0.
	verified uint64
	// misindexed is true if the server would not find anything that is written.
	misindexed bool
	lastMisses gaps.Misses // polls that did not find the last message
}

// mustVerify reports whether the next batch has to be sent alone and read back.
func (t *tornWrites) mustVerify() bool { return t.env.caps.TornWrites != nil && t.verified == 0 }

// checkLastMessage makes sure that the server finds the last message at its offset, so that
// consumers can read the batches that count as duplicates. It gives a slow server some
// time, and the next call continues the count.
func (t *tornWrites) checkLastMessage(ctx context.Context, last int64) error {
	for polls, backoff := 1, minBackoff; ; polls, backoff = polls+1, 2*backoff {
		found, err := t.findsLastMessage(ctx, last)
		if found || err != nil {
			t.lastMisses = gaps.Misses{}
			return notSent(err)
		}
		if t.lastMisses.Add(time.Now(), missLimit) {
			return t.markMisindexed(last)
		}
		if polls == lastMessagePolls {
			return fmt.Errorf("%w: a message cannot be read yet", backend.ErrUnavailable)
		}
		if !sleep(ctx, backoff) {
			return notSent(ctx.Err())
		}
	}
}

// findsLastMessage reports whether the server returns the last message, reports it as
// unreadable, or has deleted it.
func (t *tornWrites) findsLastMessage(ctx context.Context, last int64) (bool, error) {
	polled, err := t.log.pollAt(ctx, last, 1)
	if driver.Withheld(err) || err == nil && len(polled.Messages) > 0 {
		return true, nil
	}
	if err != nil {
		return false, err
	}
	bounds, err := t.log.probe(ctx)
	return err == nil && bounds.Start > last, err
}

// markMisindexed rejects all further writes, because nobody could read them.
func (t *tornWrites) markMisindexed(offset int64) error {
	t.misindexed = true
	t.env.Log.Error("the Iggy server cannot find the messages that it stores in a segment, because it was killed or its disk was full when it wrote the first one; "+
		"the partition rejects writes; repair the segment as docs/operations.md describes, or copy the readable records and recreate the topic",
		t.fields(zap.Int64("offset", offset))...)
	return errMisindexed
}

// sendFunc is writer.send.
type sendFunc func(ctx context.Context, connection uint64, base int64, r *request) (driver.Receipt, uint64, error)

// sendVerified sends a request with one batch until all of it is readable. Its errors are those
// of a backend.
func (s *sendRecovery) sendVerified(ctx context.Context, r *request, send sendFunc) (placement, error) {
	v := verifiedSend{s: s, messages: r.messages(), from: r.base}
	s.bounds.hold()
	defer s.bounds.unhold()
	for {
		_, connection, err := send(ctx, 0, v.from, r)
		unanswered := driver.AsUnanswered(err)
		if unanswered != nil {
			connection = 0
		} else if err != nil {
			return placement{}, s.sendError(err)
		}
		stored, err := v.check(ctx, unanswered)
		if err != nil {
			return placement{}, err
		}
		if stored.count == len(v.messages) {
			s.torn.verified, s.denied = connection, false
			return placement{stored.base, stored.end}, nil
		}
		if err := v.undo(ctx, stored, connection, unanswered == nil); err != nil {
			return placement{}, err
		}
		if !r.batches[0].awaited() {
			return placement{}, backend.ErrUnavailable
		}
	}
}

// verifiedSend is the state of sendVerified.
type verifiedSend struct {
	s        *sendRecovery
	messages []message.Message
	from     int64  // the lowest offset that the batch can get
	torn     uint64 // the connection on which the batch was last stored unreadably
}

// check finds out what the log has of the batch.
func (v *verifiedSend) check(ctx context.Context, unanswered *driver.Unanswered) (stored readBack, err error) {
	var misses gaps.Misses
	err = v.s.resolve(ctx, unanswered, func() (err error) {
		stored, err = v.s.finder.readBack(ctx, v.from, v.messages)
		if err != nil || !stored.omitted || unanswered != nil {
			return err
		}
		bounds, err := v.s.log.probe(ctx)
		switch {
		case err != nil:
			return err
		case bounds.Start > v.from: // retention was faster
			stored.base, stored.count = v.from, len(v.messages)
		case !misses.Add(time.Now(), missLimit):
			return fmt.Errorf("%w: a message cannot be read back yet", backend.ErrUnavailable)
		}
		return nil
	})
	return stored, err
}

// undo discards the stored part of a batch that is not readable as a whole. connection is 0
// if the send was unanswered.
func (v *verifiedSend) undo(ctx context.Context, stored readBack, connection uint64, acknowledged bool) error {
	s, count := v.s, len(v.messages)
	parts := stored.parts(acknowledged, count)
	switch {
	case acknowledged && len(parts) > 0 && connection == v.torn, acknowledged && len(parts) == 0 && stored.omitted:
		return s.torn.markMisindexed(v.from)
	case acknowledged && len(parts) == 0:
		return s.reportVanished(stored.end, v.from+int64(count))
	case len(parts) == 0:
		return nil // the send was never executed
	}
	v.torn, v.from = connection, parts[len(parts)-1].Next
	s.env.resent.Add(1)
	s.env.Log.Warn("the Iggy server was killed during a write and cannot read a message that it has acknowledged since; the batch is sent again, and consumers skip the first copy",
		s.fields(zap.Int64("first", parts[0].First), zap.Int64("last", v.from-1))...)
	return s.discard(ctx, parts...)
}
