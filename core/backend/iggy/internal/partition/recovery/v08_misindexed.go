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

// This file detects a misindexed partition. If the server was killed while it wrote the first message of a segment, it
// looks for that segment's messages in the wrong places. The symptom is a miss: a poll that succeeds, but lacks a message
// that the server has stored. A slow server can cause a few misses too, so it takes several to prove the fault.
//
// The check is part of verifyingMethod, which is the Sender's way of sending to a server that can have such faults.

const (
	// After MissTries consecutive misses over at least MissDuration, the partition counts as misindexed.
	MissTries    = 5
	MissDuration = 2 * time.Second
	// maxMissInterval is the longest time between two misses that count as consecutive. It is longer than a producer's
	// retry backoff, so that the count continues across the producer's retries.
	maxMissInterval = 10 * time.Second
)

var missLimit = gaps.Limit{Tries: MissTries, During: MissDuration, Apart: maxMissInterval}

var errMisindexed = fmt.Errorf("%w: the Iggy server does not find messages at the offsets that it assigns", backend.ErrStorage)

// CheckLastMessage makes sure that the server finds the log's last message at its position. The writer would otherwise
// acknowledge a producer's retry as the duplicate of a batch that no consumer can read.
//
// After a few misses it returns a retriable error. The next call continues the count, until that reaches missLimit.
func (v *verifyingMethod) CheckLastMessage(ctx context.Context, last message.Position) error {
	const attemptsPerCall = 3
	for attempt := range part.Backoff.Attempts(ctx) { // counts from 1
		missed, err := v.pollForMiss(ctx, last)
		if !missed || err != nil {
			v.lastMisses = gaps.Misses{}
			return part.TranslateUnsent(err)
		}
		limitReached := v.lastMisses.Add(time.Now(), missLimit)
		if limitReached {
			return v.markMisindexed(last)
		}
		if attempt == attemptsPerCall {
			return fmt.Errorf("%w: a message cannot be read yet", backend.ErrUnavailable)
		}
	}
	return part.TranslateUnsent(ctx.Err())
}

// pollForMiss polls one position, and reports whether the server fails to find the message there. A message that the server
// reports as unreadable, or has deleted, does not count as missed.
func (v *verifyingMethod) pollForMiss(ctx context.Context, position message.Position) (missed bool, err error) {
	polled, err := v.sender.IggyLog.PollAt(ctx, position, 1)
	if driver.UnreadableOrTooLarge(err) {
		return false, nil
	}
	if err != nil || len(polled.Messages) > 0 {
		return false, err
	}
	extent, err := v.sender.IggyLog.PollStartAndEnd(ctx)
	if err != nil {
		return false, err
	}
	deleted := position < extent.Start
	return !deleted, nil
}

// markMisindexed rejects all further writes, because nobody could read them.
func (v *verifyingMethod) markMisindexed(position message.Position) error {
	v.misindexedErr = errMisindexed
	v.sender.Partition.Log.Error("the Iggy server cannot find the messages that it stores in a segment, "+
		"because it was killed or its disk was full when it wrote the first one; "+
		"the partition rejects writes; repair the segment as docs/troubleshooting/recovery.md describes, "+
		"or copy the readable records and recreate the topic",
		zap.Int64("offset", int64(position)))
	return errMisindexed
}
