package partition

import (
	"context"
	"fmt"
	"time"

	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/gaps"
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

// mustVerify reports whether the next batch has to be sent alone and read back.
func (w *writer) mustVerify() bool { return w.env.caps.TornWrites != nil && w.verified == 0 }

// sendVerified stores a request with one batch, and reads it back.
func (w *writer) sendVerified(ctx context.Context, r *request) {
	v := verifiedSend{w: w, batch: r.batches[0], from: r.base}
	w.p.hold()
	stored, err := v.run(ctx)
	w.p.unhold()
	if err != nil {
		failAll(r.unresolved(), err)
		return
	}
	w.complete(ctx, r, stored.base, stored.end)
}

// verifiedSend is the state of sendVerified.
type verifiedSend struct {
	w     *writer
	batch *pending
	from  int64  // the lowest offset that the batch can get
	torn  uint64 // the connection on which the batch was last stored unreadably
}

// run sends the batch until all of it is readable. Its errors are those of a backend.
func (v *verifiedSend) run(ctx context.Context) (readBack, error) {
	w, messages := v.w, v.batch.messages
	for {
		_, connection, err := w.send(ctx, 0, v.from, messages)
		unanswered := driver.AsUnanswered(err)
		if unanswered != nil {
			v.batch.unanswered, connection = true, 0
		} else if err != nil {
			return readBack{}, w.sendError(err)
		}
		stored, err := v.check(ctx, unanswered)
		if err != nil {
			return stored, err
		}
		if stored.count == len(messages) {
			w.verified, w.denied = connection, false
			return stored, nil
		}
		if err := v.undo(ctx, stored, connection, unanswered == nil); err != nil {
			return stored, err
		}
		if !v.batch.awaited() {
			return stored, backend.ErrUnavailable
		}
	}
}

// check finds out what the log has of the batch.
func (v *verifiedSend) check(ctx context.Context, unanswered *driver.Unanswered) (stored readBack, err error) {
	p := v.w.p
	var misses gaps.Misses
	err = v.w.resolve(ctx, unanswered, func() (err error) {
		stored, err = p.readBack(ctx, v.from, v.batch.messages)
		if err != nil || !stored.omitted || unanswered != nil {
			return err
		}
		bounds, err := p.probe(ctx)
		switch {
		case err != nil:
			return err
		case bounds.Start > v.from: // retention was faster
			stored.base, stored.count = v.from, len(v.batch.messages)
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
	w, count := v.w, len(v.batch.messages)
	parts := stored.parts(acknowledged, count)
	switch {
	case acknowledged && len(parts) > 0 && connection == v.torn, acknowledged && len(parts) == 0 && stored.omitted:
		return w.markMisindexed(v.from)
	case acknowledged && len(parts) == 0:
		return w.reportVanished(stored.end, v.from+int64(count))
	case len(parts) == 0:
		return nil // the send was never executed
	}
	v.torn, v.from = connection, parts[len(parts)-1].Next
	w.env.resent.Add(1)
	w.env.Log.Warn("the Iggy server was killed during a write and cannot read a message that it has acknowledged since; the batch is sent again, and consumers skip the first copy",
		w.p.fields(zap.Int64("first", parts[0].First), zap.Int64("last", v.from-1))...)
	return w.discard(ctx, parts...)
}

// checkLastMessage makes sure that the server finds the last message at its offset, so that
// consumers can read the batches that count as duplicates. It gives a slow server some
// time, and the next call continues the count.
func (w *writer) checkLastMessage(ctx context.Context) error {
	for polls, backoff := 1, minBackoff; ; polls, backoff = polls+1, 2*backoff {
		found, err := w.findsLastMessage(ctx)
		if found || err != nil {
			w.lastMisses = gaps.Misses{}
			return notSent(err)
		}
		if w.lastMisses.Add(time.Now(), missLimit) {
			return w.markMisindexed(w.next - 1)
		}
		if polls == lastMessagePolls {
			return fmt.Errorf("%w: a message cannot be read yet", backend.ErrUnavailable)
		}
		select {
		case <-ctx.Done():
			return notSent(ctx.Err())
		case <-time.After(backoff):
		}
	}
}

// findsLastMessage reports whether the server returns the last message, reports it as
// unreadable, or has deleted it.
func (w *writer) findsLastMessage(ctx context.Context) (bool, error) {
	last := w.next - 1
	polled, err := w.p.pollAt(ctx, last, 1)
	if driver.Withheld(err) || err == nil && len(polled.Messages) > 0 {
		return true, nil
	}
	if err != nil {
		return false, err
	}
	bounds, err := w.p.probe(ctx)
	return err == nil && bounds.Start > last, err
}

// markMisindexed rejects all further writes, because nobody could read them.
func (w *writer) markMisindexed(offset int64) error {
	w.misindexed = true
	w.env.Log.Error("the Iggy server cannot find the messages that it stores in a segment, because it was killed or its disk was full when it wrote the first one; "+
		"the partition rejects writes; repair the segment as docs/iggy-recovery.md describes, or copy the readable records and recreate the topic",
		w.p.fields(zap.Int64("offset", offset))...)
	return errMisindexed
}
