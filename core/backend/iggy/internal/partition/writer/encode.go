package writer

import (
	"context"
	"errors"
	"fmt"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/format"
	"github.com/iggykafka/gateway/core/backend/iggy/message"
	"github.com/iggykafka/gateway/core/record"
	"github.com/iggykafka/gateway/internal/util/workmem"
)

// This file turns a batch into Iggy messages. The record format stores them uncompressed, so a small batch can become
// very large. It is therefore encoded within a reserved size, and again within a larger one if that was too small.

const (
	// maxExpansionBytes bounds the memory of the compressed batches that are being encoded. One batch may exceed it.
	maxExpansionBytes = 128 << 20
	// usualRecordsBytes is the size of a batch's decompressed records that clients do not exceed by default.
	usualRecordsBytes = 1 << 20
	// usualMessageOverhead is more than a message usually adds to its record.
	usualMessageOverhead = 256
	// expansionStep is the factor between the sizes of two attempts.
	expansionStep = 4
)

// encode turns a batch into Iggy messages, and keeps them in b.
func (w *Writer) encode(ctx context.Context, b *pendingBatch, fullBytes []byte, maxRecordBytes int32) (err error) {
	fullBatch := b.batch
	fullBatch.Bytes = fullBytes
	if fullBatch.Codec() == record.None || w.Format.IsBatchFormat() {
		err = w.encodeWithin(ctx, b, fullBatch, maxRecordBytes, format.MaxBatchBytes)
	} else {
		err = w.expand(ctx, b, fullBatch, maxRecordBytes)
	}
	if isTooLarge(err) {
		return fmt.Errorf("%w: %w", backend.ErrTooLarge, err)
	}
	return err
}

func isTooLarge(err error) bool {
	return errors.Is(err, message.ErrTooLarge) || errors.Is(err, record.ErrTooLong)
}

// expand encodes a compressed batch in the record format.
func (w *Writer) expand(ctx context.Context, b *pendingBatch, fullBatch record.Batch, maxRecordBytes int32) error {
	usual := max(usualRecordsBytes, expansionStep*int64(len(fullBatch.Bytes))) + usualMessageOverhead*int64(fullBatch.Count)
	attempts := workmem.Attempts{
		First: usual, Last: format.MaxBatchBytes, Factor: expansionStep,
		Fixed:    fullBatch.DecoderMemory(),
		Copies:   3, // the buffer of the messages grows by doubling, and the current record has its own
		TooSmall: isTooLarge,
	}
	claim, err := w.expansions.Attempt(ctx, w, attempts, func(size int64) error {
		return w.encodeWithin(ctx, b, fullBatch, maxRecordBytes, int32(size)) // #nosec G115 -- at most MaxBatchBytes
	})
	claim.Release()
	return err
}

// encodeWithin fails if the messages of the record format exceed maxBytes.
func (w *Writer) encodeWithin(ctx context.Context, b *pendingBatch, fullBatch record.Batch, maxRecordBytes, maxBytes int32) (err error) {
	if err := w.encodeSlots.Acquire(ctx, 1); err != nil {
		return err
	}
	defer w.encodeSlots.Release(1)
	limits := message.Limits{MaxRecordBytes: min(maxRecordBytes, maxBytes), MaxBytes: int64(maxBytes)}
	b.encoded, b.envelopeCount, err = w.Format.Encode(ctx, fullBatch, limits)
	return err
}
