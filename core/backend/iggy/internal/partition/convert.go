package partition

import (
	"context"
	"errors"
	"fmt"
	"math/bits"
	"sync"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/message"
)

// converters has a pool of *message.Converter for each power of two of a batch's record
// count, so that a small batch does not hold the memory of a large one.
var converters [33]sync.Pool

func (b *pending) converterPool() *sync.Pool { return &converters[bits.Len32(uint32(b.batch.Count))] }

// convert builds the messages of a batch.
func (l *Logs) convert(ctx context.Context, b *pending, maxRecordBytes int32) (err error) {
	if err := l.env.converting.Acquire(ctx, 1); err != nil {
		return err
	}
	defer l.env.converting.Release(1)
	if b.converter, _ = b.converterPool().Get().(*message.Converter); b.converter == nil {
		b.converter = new(message.Converter)
	}
	b.messages, err = b.converter.Convert(ctx, b.batch, message.Limits{MaxRecordBytes: maxRecordBytes, MaxBytes: maxBatchBytes, WriterEpoch: l.env.Term.Stamps()})
	b.envelopes = b.converter.Envelopes()
	if errors.Is(err, message.ErrTooLarge) {
		err = fmt.Errorf("%w: %w", backend.ErrTooLarge, err)
	}
	return err
}

// dropMessages lets another batch use the memory of the messages, unless an abandoned
// connection may still read them.
func (b *pending) dropMessages() {
	if b.converter != nil && !b.unanswered {
		b.converter.Reset()
		b.converterPool().Put(b.converter)
	}
	b.messages, b.converter = nil, nil
}
