package measured

import (
	"context"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/record"
	"github.com/iggykafka/gateway/internal/filerange/rangelog"
)

// Append implements backend.Logs. It counts the error of every batch. The span shows the first.
func (b *Backend) Append(ctx context.Context, batches []backend.Append) []backend.Appended {
	ctx, c := b.begin(ctx, b.ops.append)
	done := b.Backend.Append(ctx, batches)
	var first error
	for i, d := range done {
		switch {
		case d.Err != nil && first == nil:
			first = d.Err // counted by end
		case d.Err != nil:
			c.op.failed(d.Err)
		case d.Duplicate:
			b.traffic.duplicates.Inc()
		default:
			b.traffic.recordsIn.Add(float64(batches[i].Batch.Count))
			b.traffic.bytesIn.Add(float64(len(batches[i].Batch.Bytes)))
		}
	}
	_ = c.end(first)
	return done
}

// Read implements backend.Logs.
func (b *Backend) Read(ctx context.Context, r backend.Read) ([]byte, backend.Bounds, error) {
	ctx, c := b.begin(ctx, b.ops.read)
	batches, bounds, err := b.Backend.Read(ctx, r)
	_ = c.end(err)
	if len(batches) > 0 {
		b.traffic.recordsOut.Add(float64(record.Count(batches)))
		b.traffic.bytesOut.Add(float64(len(batches)))
	}
	return batches, bounds, err
}

// Available implements backend.Logs.
func (b *Backend) Available(ctx context.Context, p backend.Partition, offset, max int64) (int64, backend.Bounds, error) {
	ctx, c := b.begin(ctx, b.ops.available)
	n, bounds, err := b.Backend.Available(ctx, p, offset, max)
	return n, bounds, c.end(err)
}

// Bounds implements backend.Logs.
func (b *Backend) Bounds(ctx context.Context, p backend.Partition) (backend.Bounds, error) {
	ctx, c := b.begin(ctx, b.ops.bounds)
	bounds, err := b.Backend.Bounds(ctx, p)
	return bounds, c.end(err)
}

// FindTime implements backend.Logs.
func (b *Backend) FindTime(ctx context.Context, p backend.Partition, timestamp int64) (backend.Found, error) {
	ctx, c := b.begin(ctx, b.ops.findTime)
	found, err := b.Backend.FindTime(ctx, p, timestamp)
	return found, c.end(err)
}

// FindMaxTime implements backend.Logs.
func (b *Backend) FindMaxTime(ctx context.Context, p backend.Partition) (backend.Found, error) {
	ctx, c := b.begin(ctx, b.ops.findMaxTime)
	found, err := b.Backend.FindMaxTime(ctx, p)
	return found, c.end(err)
}

// DeleteRecords implements backend.Logs.
func (b *Backend) DeleteRecords(ctx context.Context, p backend.Partition, before int64) (int64, error) {
	ctx, c := b.begin(ctx, b.ops.deleteRecords)
	start, err := b.Backend.DeleteRecords(ctx, p, before)
	return start, c.end(err)
}

// DescribeProducers implements backend.Logs.
func (b *Backend) DescribeProducers(ctx context.Context, p backend.Partition) ([]backend.ProducerState, error) {
	ctx, c := b.begin(ctx, b.ops.describeProducers)
	states, err := b.Backend.DescribeProducers(ctx, p)
	return states, c.end(err)
}

// measureRanges returns a reader whose ranges are measured as a Read, or nil if read is nil.
func (b *Backend) measureRanges(read rangelog.Reader) rangelog.Reader {
	if read == nil {
		return nil
	}
	return func(ctx context.Context, req rangelog.Request) (rangelog.Batches, bool) {
		ctx, c := b.begin(ctx, b.ops.read)
		batches, ok := read(ctx, req)
		if !ok {
			return batches, false // an unfinished span is never exported
		}
		_ = c.end(nil)
		b.traffic.recordsOut.Add(float64(batches.Records))
		b.traffic.bytesOut.Add(float64(batches.Size()))
		return batches, true
	}
}
