package recovery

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

// This file sends to a kind of server that tears messages. After it was killed during a write, such a server can
// acknowledge the next message and never be able to return it. Nothing shows that beforehand, and any new connection may
// lead to a restarted server. So the first batch on a connection is sent alone, and is read back before its producer gets
// a response or consumers can see it.
//
// If the batch is readable, the connection is verified, and later batches on it need no such check. If it is not, its
// stored part is discarded, and the whole batch is sent again. Sending only the torn message again would put the records
// out of order.

// verifyingMethod is the Sender's way of sending to such a server.
type verifyingMethod struct {
	sender        *Sender
	server        driver.TornWrites
	misindexedErr error       // set once the partition has turned out to be misindexed
	lastMisses    gaps.Misses // the polls of CheckLastMessage that did not find the log's last message
}

func (v *verifyingMethod) MustVerify() bool  { return v.sender.verifiedConnection == noConnection }
func (v *verifyingMethod) Misindexed() error { return v.misindexedErr }

func (v *verifyingMethod) Store(ctx context.Context, request *Request) (Placement, error) {
	if v.MustVerify() {
		return v.storeVerified(ctx, request)
	}
	// SendOn sends nothing and fails if the verified connection has been replaced. This kind of server reports no
	// position, so the receipt is empty.
	partition := v.sender.Partition
	return v.sender.storeUnverified(ctx, request, func() (driver.Receipt, error) {
		_, err := v.server.SendOn(ctx, v.sender.verifiedConnection, partition.IggyTopic, partition.Index, request.Runs...)
		return driver.Receipt{}, err
	})
}

// verification is the state of storeVerified, which may send several copies of one batch.
type verification struct {
	*verifyingMethod
	messages       []message.Message
	lowestFirst    message.Position // the lowest position at which the latest copy can begin
	tornConnection uint64           // the connection of the last copy that was discarded
}

// sentCopy is one send of the batch.
type sentCopy struct {
	unanswered *driver.Unanswered
	connection uint64 // the number of the connection that has acknowledged it, or noConnection
}

func (c sentCopy) acknowledged() bool { return c.unanswered == nil }

// storeVerified sends a request with one batch until a copy is readable as a whole, or its producer no longer waits.
func (v *verifyingMethod) storeVerified(ctx context.Context, request *Request) (Placement, error) {
	batch := verification{verifyingMethod: v, messages: request.messages(), lowestFirst: request.PlannedFirst}
	v.sender.Bounds.HideNewMessages()
	defer v.sender.Bounds.ShowNewMessages()
	for {
		sent, err := batch.sendCopy(ctx, request)
		if err != nil {
			return Placement{}, err
		}
		inLog, err := batch.readCopyBack(ctx, sent)
		if err != nil {
			return Placement{}, err
		}
		if inLog.readableCount == len(batch.messages) {
			v.sender.verifiedConnection = sent.connection
			v.sender.denialLogged = false // a later denial of writes is logged again
			return Placement{First: inLog.first, LogEnd: inLog.logEnd}, nil
		}
		if err := batch.discardCopy(ctx, sent, inLog); err != nil {
			return Placement{}, err
		}
		if !request.ProducerWaits() {
			return Placement{}, backend.ErrUnavailable
		}
	}
}

// sendCopy sends the batch on any connection. An unanswered send is no error here, because the log will tell its outcome.
func (v *verification) sendCopy(ctx context.Context, request *Request) (sentCopy, error) {
	const anyConnection = 0
	partition := v.sender.Partition
	var connection uint64
	_, err := v.sender.sendOnce(request, v.lowestFirst, func() (_ driver.Receipt, err error) {
		connection, err = v.server.SendOn(ctx, anyConnection, partition.IggyTopic, partition.Index, request.Runs...)
		return driver.Receipt{}, err
	})
	if unanswered := driver.AsUnanswered(err); unanswered != nil {
		return sentCopy{unanswered: unanswered, connection: noConnection}, nil
	}
	if err != nil {
		return sentCopy{}, v.sender.translateSendError(err)
	}
	return sentCopy{connection: connection}, nil
}

// readCopyBack returns what the log has of a copy. It repeats the search after a temporary error.
func (v *verification) readCopyBack(ctx context.Context, sent sentCopy) (inLog readBackResult, err error) {
	ctx = driver.WithCause(ctx, driver.CauseReadBack) // labels the polls in the metrics
	var misses gaps.Misses
	search := func() (err error) {
		inLog, err = v.sender.readBack(ctx, v.lowestFirst, v.messages)
		if err == nil && sent.acknowledged() && inLog.pollOmittedMessages {
			inLog, err = v.explainOmission(ctx, inLog, &misses)
		}
		return err
	}
	if sent.acknowledged() {
		err = v.sender.retryUntilResolved(ctx, search)
	} else {
		err = v.sender.settleAndRetry(ctx, sent.unanswered, search)
	}
	return inLog, err
}

// explainOmission handles an acknowledged copy that the server leaves out of its responses to polls. If retention has
// already deleted the copy, it counts as stored whole. Otherwise the server may only be slow, so explainOmission returns a
// temporary error, until there have been too many such misses. The omission then stands.
func (v *verification) explainOmission(ctx context.Context, inLog readBackResult, misses *gaps.Misses) (readBackResult, error) {
	extent, err := v.sender.IggyLog.PollStartAndEnd(ctx)
	if err != nil {
		return inLog, err
	}
	deletedByRetention := extent.Start > v.lowestFirst
	if deletedByRetention {
		inLog.first, inLog.readableCount = v.lowestFirst, len(v.messages)
		return inLog, nil
	}
	limitReached := misses.Add(time.Now(), missLimit)
	if !limitReached {
		return inLog, fmt.Errorf("%w: a message cannot be read back yet", backend.ErrUnavailable)
	}
	return inLog, nil
}

// discardCopy discards what the log has of a copy that is not readable as a whole, so that the batch can be sent again.
// It returns an error if another send would not help.
func (v *verification) discardCopy(ctx context.Context, sent sentCopy, inLog readBackResult) error {
	parts := inLog.storedParts(len(v.messages), sent.acknowledged())
	if len(parts) == 0 {
		switch {
		case !sent.acknowledged():
			return nil // the server never executed the send
		case inLog.pollOmittedMessages: // the server has acknowledged the copy, but does not find it when polled
			return v.markMisindexed(v.lowestFirst)
		default: // the send was acknowledged, but the log has no trace of it
			return v.sender.reportVanished()
		}
	}
	// Only the first write after a restart can be torn, and a restart ends the connection. So if two copies on one
	// connection are unreadable, the partition must be misindexed.
	if sent.acknowledged() && sent.connection == v.tornConnection {
		return v.markMisindexed(v.lowestFirst)
	}
	copyFirst, copyEnd := parts[0].First, parts[len(parts)-1].Next
	v.tornConnection = sent.connection
	v.lowestFirst = copyEnd // the next copy will follow this one
	v.sender.TornResendCount.Add(1)
	v.sender.Partition.Log.Warn("the Iggy server was killed during a write and cannot read a message that it has acknowledged since; the batch is sent again, and consumers skip the first copy",
		zap.Int64("first", int64(copyFirst)), zap.Int64("last", int64(copyEnd-1)))
	return v.sender.Discard(ctx, parts...)
}
