package recovery

import (
	"context"

	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/gaps"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/part"
	"github.com/iggykafka/gateway/core/backend/iggy/message"
)

// This file discards messages. Iggy cannot remove them, so the gateway keeps a list of the ranges that readers skip.

// Discard makes readers skip ranges of positions for good. It notes them in memory at once, and then in the journal,
// however long that takes. It also forgets the earlier ranges that the log start has passed.
func (s *Sender) Discard(ctx context.Context, ranges ...gaps.Range) error {
	s.Hidden.Gaps.Discard(s.Bounds.Snapshot().Start, ranges...)
	s.Cache.DropRebuilt() // batches that were put together from polled messages may include the discarded ones
	return s.retryUntilResolved(ctx, func() error {
		// Amend reads the list only when it commits, because a truncation may change the list before then.
		return s.Partition.Journal.Amend(ctx, s.Hidden.DiscardedChange)
	})
}

// MaxDiscarded is the number of discarded ranges at which DiscardPartial adds no more. Producers could otherwise cause
// any number, and each is kept until the log start passes it. Discard itself has no limit.
const MaxDiscarded = 1_000

// DiscardPartial is for a batch that a producer sends again after only some of its messages were stored. messages is the
// part that seems to be stored. If the log has it at start, DiscardPartial discards it. It reports whether it did.
func (s *Sender) DiscardPartial(ctx context.Context, start message.Position, messages []message.Message) (bool, error) {
	same, err := s.logHasSameRecords(ctx, start, messages)
	if err != nil || !same {
		return false, part.TranslateUnsent(err)
	}
	storedPart := rangeOf(start, len(messages))
	fields := []zap.Field{zap.Int64("first", int64(storedPart.First)), zap.Int64("last", int64(storedPart.Next-1))}
	s.forgetDiscardedBeforeLogStart()
	if len(s.Hidden.Gaps.Discarded()) >= MaxDiscarded {
		s.Partition.Log.Warn("a producer resent a batch that was stored in part; it is rejected, because the partition has too many skipped ranges", fields...)
		return false, nil
	}
	s.Partition.Log.Warn("a producer resent a batch that was stored in part and never acknowledged; consumers skip that part", fields...)
	return true, s.Discard(ctx, storedPart)
}

// logHasSameRecords reports whether the log has these messages from start on. It compares their content. Their IDs would
// not do: those are made of the producer's sequence numbers, which it may have used for other records.
func (s *Sender) logHasSameRecords(ctx context.Context, start message.Position, messages []message.Message) (bool, error) {
	sameCount := 0
	err := s.Scanner.Scan(ctx, start, start+message.Position(len(messages)), func(inLog *message.Message) bool {
		resent := &messages[message.PositionOf(inLog)-start]
		if !message.SameRecord(inLog, resent) {
			return false
		}
		sameCount++
		return true
	})
	return sameCount > 0 && sameCount == len(messages), err
}

// rangeOf returns the positions of count messages in a row.
func rangeOf(first message.Position, count int) gaps.Range {
	return gaps.Range{First: first, Next: first + message.Position(count)}
}

func (s *Sender) forgetDiscardedBeforeLogStart() { s.Hidden.Gaps.Discard(s.Bounds.Snapshot().Start) }
