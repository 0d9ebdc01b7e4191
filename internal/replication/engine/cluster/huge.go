package cluster

import (
	"context"
	"errors"
	"runtime/debug"

	"github.com/iggykafka/gateway/core/record"
)

const (
	// hugeBytes is the size above which a decompressed record, or a decoder, counts as huge.
	hugeBytes = 16 << 20
	// freedAtOnce is the size above which a record's memory is not left to the next garbage collection.
	freedAtOnce = 128 << 20
)

// HugeRecords is a semaphore that lets the clusters which share it decode only one huge record at a time. That bounds
// their memory, because a compressed batch of 100 KB can hold a record of 1 GB. A function that visits a record may
// hold the semaphore, and so must not wait for another scan. A nil HugeRecords sets no limit.
type HugeRecords chan struct{}

// NewHugeRecords returns an unused limit.
func NewHugeRecords() HugeRecords { return make(HugeRecords, 1) }

// read is like record.Batch.Read. It first tries without the semaphore. If it meets a huge record, it takes the
// semaphore and reads the batch again from its start, so visit can get the first records twice.
func (h HugeRecords) read(ctx context.Context, b record.Batch, visit func(*record.Record) error) error {
	if h == nil {
		return b.Read(ctx, maxDecoded, visit)
	}
	if b.DecoderMemory() <= hugeBytes {
		if err := b.Read(ctx, hugeBytes, visit); !errors.Is(err, record.ErrTooLong) {
			return err
		}
	}
	select {
	case h <- struct{}{}:
		defer func() { <-h }()
	case <-ctx.Done():
		return ctx.Err()
	}
	largest := 0
	err := b.Read(ctx, maxDecoded, func(r *record.Record) error {
		largest = max(largest, record.RecordSize(r))
		return visit(r)
	})
	// The next record would otherwise be allocated before this one is collected.
	if largest > freedAtOnce {
		debug.FreeOSMemory()
	}
	return err
}
