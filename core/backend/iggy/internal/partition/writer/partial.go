package writer

import (
	"context"
	"math"

	"github.com/iggykafka/gateway/core/backend/iggy/message"
)

// This file cleans up after a batch that was stored only in part. Say that a batch has the sequence numbers 10 to 19,
// and the server is killed after it has stored 10 to 14. The gateway normally discards those messages at once, which
// makes readers skip them. If the gateway crashes first, its successor takes them for the producer's last batch. When
// the producer retries, the writer recognizes them as a part of the retry, discards them, and stores the whole batch.

// discardStoredParts discards the parts of these batches that are already in the log, and reports whether it has
// discarded any. The table then has to be rebuilt without them. A part is discarded only if its content matches too.
func (w *Writer) discardStoredParts(ctx context.Context, batches []*pendingBatch) (discardedAny bool, err error) {
	for _, b := range batches {
		messages, start := w.state.storedPart(b)
		if len(messages) == 0 {
			continue
		}
		discarded, err := w.sender.DiscardPartial(ctx, start, messages)
		if err != nil {
			return false, err
		}
		discardedAny = discardedAny || discarded
	}
	if discardedAny {
		w.state.ForgetEndAndProducers()
	}
	return discardedAny, nil
}

// storedPart checks whether the producer's last stored batch is only a part of b. If so, it returns those messages of
// b, and their position in the log.
//
// If b has the sequence numbers 10 to 19 and the stored batch 10 to 14, the part is 5 messages from index 0 on. If the
// stored batch has 0 to 9, and so simply precedes b, the index wraps around to a huge number, which lies outside b.
func (s *appendState) storedPart(b *pendingBatch) (messages []message.Message, start message.Position) {
	if !b.idempotent() {
		return nil, 0
	}
	producer := s.table.Get(b.batch.ProducerID)
	if producer == nil || producer.Epoch != b.batch.ProducerEpoch {
		return nil, 0
	}
	storedBatches := producer.Sent()
	latest := storedBatches[len(storedBatches)-1]
	indexInBatch := sequenceDistance(b.batch.BaseSequence, latest.First)
	storedCount := sequenceDistance(latest.First, latest.Last) + 1
	messageCount := int64(len(b.encoded.Entries))
	liesWithinBatch := indexInBatch+storedCount <= messageCount
	isWholeBatch := storedCount == messageCount
	if !liesWithinBatch || isWholeBatch {
		return nil, 0
	}
	// Only the record format stores parts of batches, and there an offset is a position.
	return b.encoded.Messages()[indexInBatch : indexInBatch+storedCount], message.Position(latest.Offset)
}

// sequenceDistance returns how many steps lead from one sequence number to another. They wrap around after
// math.MaxInt32.
func sequenceDistance(from, to int32) int64 { return (int64(to) - int64(from)) & math.MaxInt32 }
