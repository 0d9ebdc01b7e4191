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
// verified, and later batches on it need no such check. Connections have numbers, and Sender.verifiedConnection is that
// of the verified one, or 0.

const (
	// A miss is a poll that succeeds, but lacks a message that the server has stored. A slow server can cause a few.
	// After MissTries misses over at least MissDuration, the partition counts as misindexed.
	MissTries    = 5
	MissDuration = 2 * time.Second
	// maxMissInterval is the longest time between two misses that count as consecutive. It is longer than a producer's
	// retry backoff, so that the count continues across the producer's retries.
	maxMissInterval = 10 * time.Second
	// lastMessagePolls is how often one call of CheckLastMessage polls.
	lastMessagePolls = 3
)

var missLimit = gaps.Limit{Tries: MissTries, During: MissDuration, Apart: maxMissInterval}

// errMisindexed is for a partition whose messages the server looks for in the wrong places,
// because it was killed while it wrote the first message of a segment.
var errMisindexed = fmt.Errorf("%w: the Iggy server does not find messages at the offsets that it assigns", backend.ErrStorage)

// verifyingMethod is the Method that reads the first send on each connection back.
type verifyingMethod struct {
	sender *Sender
	server driver.TornWrites
	// misindexed is set if the server would not find anything that is written.
	misindexed error
	lastMisses gaps.Misses // polls that did not find the last message
}

func (t *verifyingMethod) MustVerify() bool  { return t.sender.verifiedConnection == 0 }
func (t *verifyingMethod) Misindexed() error { return t.misindexed }

func (t *verifyingMethod) Store(ctx context.Context, r *Request) (Placement, error) {
	if t.MustVerify() {
		return t.sendVerified(ctx, r)
	}
	// SendOn sends nothing and fails if the verified connection has been replaced. This kind of server reports no
	// position, so the receipt is empty.
	return t.sender.storeUnverified(ctx, r, func() (none driver.Receipt, err error) {
		_, err = t.server.SendOn(ctx, t.sender.verifiedConnection, t.sender.Partition.IggyTopic, t.sender.Partition.Index, r.Runs...)
		return none, err
	})
}

// CheckLastMessage makes sure that the server finds the log's last message at its position. After a few misses it
// returns a retriable error, because the server may only be slow. The next call continues to count the misses, until
// the partition counts as misindexed.
func (t *verifyingMethod) CheckLastMessage(ctx context.Context, last message.Position) error {
	for polls := range part.Backoff.Attempts(ctx) { // counts from 1, with a pause between rounds
		found, err := t.findsLastMessage(ctx, last)
		if found || err != nil {
			t.lastMisses = gaps.Misses{}
			return part.TranslateUnsent(err)
		}
		limitReached := t.lastMisses.Add(time.Now(), missLimit)
		if limitReached {
			return t.markMisindexed(last)
		}
		if polls == lastMessagePolls {
			return fmt.Errorf("%w: a message cannot be read yet", backend.ErrUnavailable)
		}
	}
	return part.TranslateUnsent(ctx.Err())
}

// findsLastMessage returns false for a miss of the last message. It is no miss if the server returns the message,
// reports it as unreadable, or has deleted it.
func (t *verifyingMethod) findsLastMessage(ctx context.Context, last message.Position) (bool, error) {
	polled, err := t.sender.IggyLog.PollAt(ctx, last, 1)
	switch {
	case driver.UnreadableOrTooLarge(err):
		return true, nil
	case err != nil:
		return false, err
	case len(polled.Messages) > 0:
		return true, nil
	}
	log, err := t.sender.IggyLog.PollStartAndEnd(ctx)
	return err == nil && log.Start > last, err
}

// markMisindexed rejects all further writes, because nobody could read them.
func (t *verifyingMethod) markMisindexed(position message.Position) error {
	t.misindexed = errMisindexed
	t.sender.Partition.Log.Error("the Iggy server cannot find the messages that it stores in a segment, because it was killed or its disk was full when it wrote the first one; "+
		"the partition rejects writes; repair the segment as docs/troubleshooting/recovery.md describes, or copy the readable records and recreate the topic",
		zap.Int64("offset", int64(position)))
	return errMisindexed
}

// sendVerified sends a request with one batch, and reads it back. If the batch is not readable as a whole, it discards
// what was stored and sends the batch again, for as long as its producer waits. Readers see nothing new meanwhile. Its
// errors are meant for the producer, and never ask the writer to resend.
func (t *verifyingMethod) sendVerified(ctx context.Context, r *Request) (Placement, error) {
	s := t.sender
	v := verifiedSend{verifyingMethod: t, messages: r.messages(), lowestPosition: r.PlannedFirst}
	s.Bounds.HideNewMessages()
	defer s.Bounds.ShowNewMessages()
	for {
		var connection uint64
		_, err := s.sendOnce(r, v.lowestPosition, func() (none driver.Receipt, err error) {
			const anyConnection = 0
			connection, err = t.server.SendOn(ctx, anyConnection, s.Partition.IggyTopic, s.Partition.Index, r.Runs...)
			return none, err
		})
		unanswered := driver.AsUnanswered(err)
		if unanswered != nil {
			connection = 0 // the server may have restarted, so this send verifies no connection
		} else if err != nil {
			return Placement{}, s.translateSendError(err)
		}
		found, err := v.check(ctx, unanswered)
		if err != nil {
			return Placement{}, err
		}
		if found.count == len(v.messages) { // all are readable
			s.verifiedConnection = connection
			s.denialLogged = false // a later denial of writes is logged again
			return Placement{found.first, found.logEnd}, nil
		}
		acknowledged := unanswered == nil
		if err := v.discardCopy(ctx, found, connection, acknowledged); err != nil {
			return Placement{}, err
		}
		if !r.ProducerWaits() {
			return Placement{}, backend.ErrUnavailable
		}
	}
}

// verifiedSend is the state of sendVerified.
type verifiedSend struct {
	*verifyingMethod
	messages       []message.Message
	lowestPosition message.Position
	tornConnection uint64 // the connection on which the batch was last stored unreadably
}

// check reads the batch back, and returns what the log has of it. unanswered is nil if the server has acknowledged the
// send. Sender.retryUntilResolved repeats the search for as long as it fails with a temporary error.
func (v *verifiedSend) check(ctx context.Context, unanswered *driver.Unanswered) (found readBackResult, err error) {
	var misses gaps.Misses
	ctx = driver.WithCause(ctx, driver.CauseReadBack) // labels the polls in the metrics
	err = v.sender.retryUntilResolved(ctx, unanswered, func() (err error) {
		found, err = v.sender.readBack(ctx, v.lowestPosition, v.messages)
		if err != nil || !found.pollOmittedMessages || unanswered != nil {
			return err
		}
		// The server has acknowledged the batch, but its responses leave messages out.
		log, err := v.sender.IggyLog.PollStartAndEnd(ctx)
		if err != nil {
			return err
		}
		if log.Start > v.lowestPosition { // retention has already deleted the batch
			found.first, found.count = v.lowestPosition, len(v.messages) // so it counts as stored whole
			return nil
		}
		limitReached := misses.Add(time.Now(), missLimit)
		if !limitReached { // the server may only be slow, so the search is repeated
			return fmt.Errorf("%w: a message cannot be read back yet", backend.ErrUnavailable)
		}
		return nil // discardCopy finds the partition misindexed
	})
	return found, err
}

// discardCopy discards what the log has of a batch that is not readable as a whole, so that it can be sent again. It
// returns an error if another send would not help. connection is the one that the batch was sent on, or 0 if the send
// was unanswered.
func (v *verifiedSend) discardCopy(ctx context.Context, found readBackResult, connection uint64, acknowledged bool) error {
	s := v.sender
	parts := found.storedRanges(acknowledged, len(v.messages))
	if len(parts) == 0 {
		switch {
		case !acknowledged:
			return nil // the send was never executed
		case found.pollOmittedMessages:
			return v.markMisindexed(v.lowestPosition)
		default: // the batch was acknowledged, but the log has no trace of it
			return s.reportVanished()
		}
	}
	// Only the first write after a restart can be torn, and a restart ends the connection. So if the batch is
	// unreadable twice on one connection, the partition must be misindexed.
	if acknowledged && connection == v.tornConnection {
		return v.markMisindexed(v.lowestPosition)
	}
	v.tornConnection = connection
	v.lowestPosition = parts[len(parts)-1].Next // the next copy will follow the discarded one
	s.TornResendCount.Add(1)
	s.Partition.Log.Warn("the Iggy server was killed during a write and cannot read a message that it has acknowledged since; the batch is sent again, and consumers skip the first copy",
		zap.Int64("first", int64(parts[0].First)), zap.Int64("last", int64(v.lowestPosition-1)))
	return s.Discard(ctx, parts...)
}
