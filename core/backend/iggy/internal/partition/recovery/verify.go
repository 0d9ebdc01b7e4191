package recovery

import (
	"context"
	"fmt"
	"time"

	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/gaps"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/part"
	"github.com/iggykafka/gateway/core/backend/iggy/message"
)

// This file has the way of sending (Method) for a kind of server that tears messages. After it was killed during a
// write, such a server can acknowledge the next message and never be able to return it. Nothing shows that beforehand,
// and any new connection may lead to a restarted server. So the first batch on a connection is sent alone, and its
// first message is read back (readback.go) before the batch is acknowledged or visible.
//
// If that message is unreadable, the stored part of the batch is discarded, and the whole batch is sent again. Sending
// only the torn message again would put the records out of order. If the message is readable, the connection is
// verified, and later batches on it need no such check. Connections have numbers, and Sender.verified is that of the
// verified one, or 0.

const (
	// A miss is a poll that succeeds, but lacks a message that the server has stored. A slow server can cause a few.
	// After MissTries misses over at least MissDuration, the partition counts as misindexed.
	MissTries    = 5
	MissDuration = 2 * time.Second
	// missApart is the longest time between two misses that count as consecutive. It is longer than a producer's retry
	// backoff, so that the count continues across the producer's retries.
	missApart = 10 * time.Second
	// lastMessagePolls is how often one call of CheckLastMessage polls.
	lastMessagePolls = 3
)

var missLimit = gaps.Limit{Tries: MissTries, During: MissDuration, Apart: missApart}

// errMisindexed is for a partition whose messages the server looks for in the wrong places,
// because it was killed while it wrote the first message of a segment.
var errMisindexed = fmt.Errorf("%w: the Iggy server does not find messages at the offsets that it assigns", backend.ErrStorage)

// tornWrites is the Method that reads the first send on each connection back.
type tornWrites struct {
	s      *Sender
	server driver.TornWrites
	// misindexed is set if the server would not find anything that is written.
	misindexed error
	lastMisses gaps.Misses // polls that did not find the last message
}

func (t *tornWrites) MustVerify() bool  { return t.s.verified == 0 }
func (t *tornWrites) Misindexed() error { return t.misindexed }

func (t *tornWrites) Store(ctx context.Context, r *Request) (Placement, error) {
	if t.MustVerify() {
		return t.sendVerified(ctx, r)
	}
	// SendOn sends nothing and fails if the verified connection has been replaced. This kind of server reports no
	// position, so the receipt is empty.
	return t.s.store(ctx, r, func() (none driver.Receipt, err error) {
		_, err = t.server.SendOn(ctx, t.s.verified, t.s.Partition.At, t.s.Partition.Index, r.Runs...)
		return none, err
	})
}

// CheckLastMessage makes sure that the server finds the log's last message at its position. After a few misses it
// returns a retriable error, because the server may only be slow. The next call continues to count the misses, until
// the partition counts as misindexed.
func (t *tornWrites) CheckLastMessage(ctx context.Context, last message.Position) error {
	for polls := range part.Backoff.Attempts(ctx) { // counts from 1, with a pause between rounds
		found, err := t.findsLastMessage(ctx, last)
		if found || err != nil {
			t.lastMisses = gaps.Misses{}
			return part.NotSent(err)
		}
		limitReached := t.lastMisses.Add(time.Now(), missLimit)
		if limitReached {
			return t.markMisindexed(last)
		}
		if polls == lastMessagePolls {
			return fmt.Errorf("%w: a message cannot be read yet", backend.ErrUnavailable)
		}
	}
	return part.NotSent(ctx.Err())
}

// findsLastMessage returns false for a miss of the last message. It is no miss if the server returns the message,
// reports it as unreadable, or has deleted it.
func (t *tornWrites) findsLastMessage(ctx context.Context, last message.Position) (bool, error) {
	polled, err := t.s.Stored.PollAt(ctx, last, 1)
	switch {
	case driver.Withheld(err): // the message exists, but the server cannot return it
		return true, nil
	case err != nil:
		return false, err
	case len(polled.Messages) > 0:
		return true, nil
	}
	log, err := t.s.Stored.Probe(ctx) // polls for the log's start and end
	return err == nil && log.Start > last, err
}

// markMisindexed rejects all further writes, because nobody could read them.
func (t *tornWrites) markMisindexed(offset message.Position) error {
	t.misindexed = errMisindexed
	t.s.Partition.Log.Error("the Iggy server cannot find the messages that it stores in a segment, because it was killed or its disk was full when it wrote the first one; "+
		"the partition rejects writes; repair the segment as docs/troubleshooting/recovery.md describes, or copy the readable records and recreate the topic",
		zap.Int64("offset", int64(offset)))
	return errMisindexed
}

// sendVerified sends a request with one batch, and reads it back. If the batch is not readable as a whole, it discards
// what was stored and sends the batch again, for as long as its producer waits. Readers see nothing new meanwhile. Its
// errors are meant for the producer, and never ask the writer to resend.
func (t *tornWrites) sendVerified(ctx context.Context, r *Request) (Placement, error) {
	s := t.s
	v := verifiedSend{tornWrites: t, messages: r.messages(), from: r.Base}
	s.Bounds.Hold() // hides what is appended from readers
	defer s.Bounds.Unhold()
	for {
		var connection uint64
		_, err := s.send(r, v.from, func() (none driver.Receipt, err error) {
			const anyConnection = 0
			connection, err = t.server.SendOn(ctx, anyConnection, s.Partition.At, s.Partition.Index, r.Runs...)
			return none, err
		})
		unanswered := driver.AsUnanswered(err)
		if unanswered != nil {
			connection = 0 // the server may have restarted, so this send verifies no connection
		} else if err != nil {
			return Placement{}, s.sendError(err)
		}
		found, err := v.check(ctx, unanswered)
		if err != nil {
			return Placement{}, err
		}
		if found.count == len(v.messages) { // all are readable
			s.verified = connection
			s.denied = false // a later denial of writes is logged again
			return Placement{found.base, found.end}, nil
		}
		acknowledged := unanswered == nil
		if err := v.undo(ctx, found, connection, acknowledged); err != nil {
			return Placement{}, err
		}
		if !r.Awaited() { // the producer has given up
			return Placement{}, backend.ErrUnavailable
		}
	}
}

// verifiedSend is the state of sendVerified.
type verifiedSend struct {
	*tornWrites
	messages []message.Message
	from     message.Position // the lowest position that the batch can get
	torn     uint64           // the connection on which the batch was last stored unreadably
}

// check reads the batch back, and returns what the log has of it. unanswered is nil if the server has acknowledged the
// send. Sender.resolve repeats the search for as long as it fails with a temporary error.
func (v *verifiedSend) check(ctx context.Context, unanswered *driver.Unanswered) (found readBack, err error) {
	var misses gaps.Misses
	ctx = driver.WithCause(ctx, driver.CauseReadBack) // labels the polls in the metrics
	err = v.s.resolve(ctx, unanswered, func() (err error) {
		found, err = v.s.readBack(ctx, v.from, v.messages)
		// omitted means that the batch was not found, and that a poll has left out messages without an error.
		if err != nil || !found.omitted || unanswered != nil {
			return err
		}
		// The server has acknowledged the batch, but its responses leave messages out.
		log, err := v.s.Stored.Probe(ctx)
		if err != nil {
			return err
		}
		if log.Start > v.from { // retention has already deleted the batch
			found.base, found.count = v.from, len(v.messages) // so it counts as stored whole
			return nil
		}
		limitReached := misses.Add(time.Now(), missLimit)
		if !limitReached { // the server may only be slow, so resolve tries again
			return fmt.Errorf("%w: a message cannot be read back yet", backend.ErrUnavailable)
		}
		return nil // undo finds the partition misindexed
	})
	return found, err
}

// undo discards what the log has of a batch that is not readable as a whole, so that it can be sent again. It returns
// an error if another send would not help. connection is the one that the batch was sent on, or 0 if the send was
// unanswered.
func (v *verifiedSend) undo(ctx context.Context, found readBack, connection uint64, acknowledged bool) error {
	s := v.s
	parts := found.parts(acknowledged, len(v.messages)) // the ranges of the log that hold pieces of the batch
	if len(parts) == 0 {
		switch {
		case !acknowledged:
			return nil // the send was never executed
		case found.omitted:
			return v.markMisindexed(v.from)
		default: // the batch was acknowledged, but the log has no trace of it
			return s.reportVanished()
		}
	}
	// Only the first write after a restart can be torn, and a restart ends the connection. So if the batch is
	// unreadable twice on one connection, the partition must be misindexed.
	if acknowledged && connection == v.torn {
		return v.markMisindexed(v.from)
	}
	v.torn = connection
	v.from = parts[len(parts)-1].Next // the next copy will follow the discarded one
	s.Resent.Add(1)
	s.Partition.Log.Warn("the Iggy server was killed during a write and cannot read a message that it has acknowledged since; the batch is sent again, and consumers skip the first copy",
		zap.Int64("first", int64(parts[0].First)), zap.Int64("last", int64(v.from-1)))
	return s.Discard(ctx, parts...)
}
