package partition

import (
	"context"
	"math"

	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/gaps"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/metastore"
	"github.com/iggykafka/gateway/core/backend/iggy/journal"
	"github.com/iggykafka/gateway/core/backend/iggy/message"
)

// maxDiscarded is the number of discarded ranges from which a producer's request adds no more.
// Each is kept until the log start passes it. Only a kill of the server can add further ones.
const maxDiscarded = 1_000

// discard makes readers skip ranges permanently: first in memory, then in the journal,
// however long that takes. Its errors are those of resolve.
func (w *writer) discard(ctx context.Context, ranges ...gaps.Range) error {
	p := w.p
	p.gaps.Discard(p.stored().Start, ranges...)
	return w.resolve(ctx, nil, func() error {
		// Store the ranges as they are at the commit, because a truncation may come first.
		return w.env.Meta.Amend(ctx, p.discardedChange)
	})
}

func (p *Partition) discardedChange() []journal.Change {
	return []journal.Change{{Key: p.key(metastore.KeyDiscarded), Value: gaps.Encode(p.gaps.Discarded())}}
}

func (p *Partition) storedDiscarded() ([]gaps.Range, error) {
	b, _ := p.env.Meta.Get(p.key(metastore.KeyDiscarded))
	return gaps.Decode(b)
}

func (p *Partition) loadDiscarded() {
	ranges, err := p.storedDiscarded()
	if err != nil {
		p.env.Log.Error("ignoring the stored list of records that were sent again; consumers may see them twice", p.fields(zap.Error(err))...)
	}
	p.gaps.Discard(0, ranges...)
}

// truncateDiscarded limits the discarded ranges to the end of a truncated log, and returns
// the change for the journal.
func (p *Partition) truncateDiscarded(end int64) []journal.Change {
	// The journal has more if an earlier attempt failed to commit. A corrupt value hides nothing.
	stored, _ := p.storedDiscarded()
	if !p.gaps.Truncate(end) && !gaps.ReachPast(stored, end) {
		return nil
	}
	return p.discardedChange()
}

// discardPartial discards the parts of these batches that are already in the log, and
// reports whether there were any.
//
// A gateway that crashes before it has discarded a partly stored batch leaves that part
// behind. The recovered producer state shows it as the producer's last batch. When the
// whole batch arrives again, the part is discarded and the batch is stored.
func (w *writer) discardPartial(ctx context.Context, batches []*pending) (discarded bool, err error) {
	for _, b := range batches {
		part, base := w.storedPart(b)
		if len(part) == 0 {
			continue
		}
		same, err := w.p.hasMessages(ctx, base, part)
		if err != nil {
			return discarded, notSent(err)
		}
		if !same {
			continue
		}
		r := gaps.Range{First: base, Next: base + int64(len(part))}
		fields := w.p.fields(zap.Int64("first", r.First), zap.Int64("last", r.Next-1))
		if w.p.gaps.Discard(w.p.stored().Start); len(w.p.gaps.Discarded()) >= maxDiscarded {
			w.env.Log.Warn("a producer resent a batch that was stored in part; it is rejected, because the partition has too many skipped ranges", fields...)
			continue
		}
		w.env.Log.Warn("a producer resent a batch that was stored in part and never acknowledged; consumers skip that part", fields...)
		if err := w.discard(ctx, r); err != nil {
			return discarded, err
		}
		discarded = true
	}
	if discarded {
		w.reset()
	}
	return discarded, nil
}

// storedPart returns the messages of a batch that have the sequences of its producer's last
// stored batch, and the offset of that one. It returns none unless they are a proper part.
func (w *writer) storedPart(b *pending) (part []message.Message, base int64) {
	if b.batch.ProducerID < 0 {
		return nil, 0
	}
	producer := w.producers.Get(b.batch.ProducerID)
	if producer == nil || producer.Epoch != b.batch.ProducerEpoch {
		return nil, 0
	}
	sent := producer.Sent()
	last := sent[len(sent)-1]
	first := (int64(last.First) - int64(b.batch.BaseSequence)) & math.MaxInt32
	next := first + (int64(last.Last)-int64(last.First))&math.MaxInt32 + 1
	if next > int64(len(b.messages)) || next-first == int64(len(b.messages)) {
		return nil, 0
	}
	return b.messages[first:next], last.Offset
}

// hasMessages reports whether the log has these messages from base on. It compares their
// content, because another batch may have had the same sequences.
func (p *Partition) hasMessages(ctx context.Context, base int64, messages []message.Message) (bool, error) {
	n := 0
	err := p.Scan(ctx, base, base+int64(len(messages)), func(m *message.Message) bool {
		if !message.SameRecord(m, &messages[offsetOf(m)-base]) {
			return false
		}
		n++
		return true
	})
	return n > 0 && n == len(messages), err
}
