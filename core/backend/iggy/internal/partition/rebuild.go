package partition

import (
	"context"
	"math"
	"slices"
	"time"

	"github.com/iggykafka/gateway/core/backend/iggy/message"
	"github.com/iggykafka/gateway/core/record"
)

const (
	// RebuildBytes and rebuildMessages limit how much of a log's tail is read to recover
	// its producers. The oldest batch that is found is read whole.
	RebuildBytes    = 32 << 20
	rebuildMessages = 200_000
	// maxRebuilds is the number of logs that are read for that at a time.
	maxRebuilds = 4
)

// recoverProducers adds the batches in the log's tail to the producer state. The ids of the
// messages hold the producer id, the epoch and the sequence.
func (w *writer) recoverProducers(ctx context.Context) error {
	if w.recovered == w.next {
		return nil
	}
	if err := w.env.rebuilding.Acquire(ctx, 1); err != nil {
		return notSent(err)
	}
	defer w.env.rebuilding.Release(1)
	from, expiration := max(w.p.stored().Start, w.recovered), w.env.cfg.ProducerExpiration
	if w.env.caps.TornWrites != nil && w.next > from {
		if err := w.checkLastMessage(ctx); err != nil {
			return err
		}
	}
	t := tailReader{oldest: w.env.Now().Add(-expiration)}
	if err := t.read(ctx, w.p, from, w.next); err != nil {
		return notSent(err)
	}
	for _, b := range slices.Backward(t.batches) {
		w.producers.Add(&b.batch, b.storedAt, expiration.Milliseconds())
	}
	w.recovered = w.next
	return nil
}

// foundBatch is all or part of an idempotent producer's batch in a log.
type foundBatch struct {
	batch    record.Batch // only the fields that the producer state needs
	hasFirst bool         // it includes the batch's first record
	storedAt int64        // ms since the epoch
}

// extend adds the next part of the same batch. It returns false for another batch.
func (b *foundBatch) extend(next *foundBatch) bool {
	delta := next.batch.BaseOffset - b.batch.BaseOffset
	same := !next.hasFirst && delta <= math.MaxInt32 && b.batch.ProducerID == next.batch.ProducerID && b.batch.ProducerEpoch == next.batch.ProducerEpoch &&
		int64(next.batch.BaseSequence) == (int64(b.batch.BaseSequence)+delta)&math.MaxInt32
	if same {
		b.batch.LastOffsetDelta = int32(delta) + next.batch.LastOffsetDelta
	}
	return same
}

// tailReader reads batches backwards from the end of a log, a chunk at a time.
type tailReader struct {
	oldest  time.Time    // the producers of earlier messages have expired
	batches []foundBatch // newest first
	bytes   int64
	count   int64
	expired bool // it has reached a message from before oldest
}

func (t *tailReader) read(ctx context.Context, p *Partition, from, to int64) error {
	for first, next := range p.chunksBackward(from, to) {
		chunk, err := t.readChunk(ctx, p, first, next)
		if err != nil {
			return err
		}
		// The oldest batch so far may begin in this chunk.
		if n := len(t.batches); n > 0 && len(chunk) > 0 && chunk[len(chunk)-1].extend(&t.batches[n-1]) {
			t.batches = t.batches[:n-1]
		}
		slices.Reverse(chunk)
		if t.batches = append(t.batches, chunk...); t.done() {
			break
		}
	}
	return nil
}

// done reports whether enough has been read. The oldest batch is completed, unless that
// doubles the limits.
func (t *tailReader) done() bool {
	complete := len(t.batches) == 0 || t.batches[len(t.batches)-1].hasFirst
	over := func(factor int64) bool { return t.bytes >= factor*RebuildBytes || t.count >= factor*rebuildMessages }
	return t.expired || over(1) && complete || over(2)
}

// readChunk returns the batches in a range, oldest first.
func (t *tailReader) readChunk(ctx context.Context, p *Partition, from, to int64) (batches []foundBatch, err error) {
	err = p.Scan(ctx, from, to, func(m *message.Message) bool {
		t.bytes += message.Size(m)
		t.count++
		id, epoch, sequence, first, ok := message.ParseID(m.Header.Id)
		if stored := time.UnixMicro(int64(m.Header.Timestamp)); stored.Before(t.oldest) {
			t.expired = true
		} else if ok && message.FromGateway(m) {
			found := foundBatch{
				batch:    record.Batch{BaseOffset: offsetOf(m), ProducerID: id, ProducerEpoch: epoch, BaseSequence: sequence},
				hasFirst: first, storedAt: stored.UnixMilli(),
			}
			if n := len(batches); n == 0 || !batches[n-1].extend(&found) {
				batches = append(batches, found)
			}
		}
		return true
	})
	return batches, err
}
