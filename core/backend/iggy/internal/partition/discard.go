package partition

import (
	"context"
	"math"

	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/gaps"
	"github.com/iggykafka/gateway/core/backend/iggy/message"
)

// maxDiscarded is the number of discarded ranges from which a producer's request adds no more.
// Each is kept until the log start passes it. Only a kill of the server can add further ones.
const maxDiscarded = 1_000

// discard makes readers skip ranges permanently: first in memory, then in the journal,
// however long that takes. Its errors are those of resolve.
func (s *sendRecovery) discard(ctx context.Context, ranges ...gaps.Range) error {
	s.hidden.gaps.Discard(s.bounds.stored().Start, ranges...)
	return s.resolve(ctx, nil, func() error {
		// Store the ranges as they are at the commit, because a truncation may come first.
		return s.env.Meta.Amend(ctx, s.hidden.discardedChange)
	})
}

// discardPartial discards the parts of these batches that are already in the log, and
// reports whether there were any.
//
// A gateway that crashes before it has discarded a partly stored batch leaves that part
// behind. The recovered producer state shows it as the producer's last batch. When the
// whole batch arrives again, the part is discarded and the batch is stored.
func (s *sendRecovery) discardPartial(ctx context.Context, batches []*pending) (discarded bool, err error) {
	for _, b := range batches {
		part, base := s.storedPart(b)
		if len(part) == 0 {
			continue
		}
		same, err := s.finder.hasMessages(ctx, base, part)
		if err != nil {
			return discarded, notSent(err)
		}
		if !same {
			continue
		}
		r := gaps.Range{First: base, Next: base + int64(len(part))}
		fields := s.fields(zap.Int64("first", r.First), zap.Int64("last", r.Next-1))
		if s.hidden.gaps.Discard(s.bounds.stored().Start); len(s.hidden.gaps.Discarded()) >= maxDiscarded {
			s.env.Log.Warn("a producer resent a batch that was stored in part; it is rejected, because the partition has too many skipped ranges", fields...)
			continue
		}
		s.env.Log.Warn("a producer resent a batch that was stored in part and never acknowledged; consumers skip that part", fields...)
		if err := s.discard(ctx, r); err != nil {
			return discarded, err
		}
		discarded = true
	}
	if discarded {
		s.state.reset()
	}
	return discarded, nil
}

// storedPart returns the messages of a batch that have the sequences of its producer's last
// stored batch, and the offset of that one. It returns none unless they are a proper part.
func (s *sendRecovery) storedPart(b *pending) (part []message.Message, base int64) {
	if b.batch.ProducerID < 0 {
		return nil, 0
	}
	producer := s.state.table.Get(b.batch.ProducerID)
	if producer == nil || producer.Epoch != b.batch.ProducerEpoch {
		return nil, 0
	}
	sent := producer.Sent()
	last := sent[len(sent)-1]
	first := (int64(last.First) - int64(b.batch.BaseSequence)) & math.MaxInt32
	next := first + (int64(last.Last)-int64(last.First))&math.MaxInt32 + 1
	if count := int64(len(b.run.Entries)); next > count || next-first == count {
		return nil, 0
	}
	return b.run.Messages()[first:next], last.Offset
}
