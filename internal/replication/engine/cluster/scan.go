package cluster

import (
	"context"

	"github.com/iggykafka/gateway/core/record"
)

// The sizes of one fetch of Scan and of ScanFew.
const (
	scanBytes   = 1 << 20
	sampleBytes = 64 << 10
)

// Scan calls visit for each record from an offset up to end, exclusive, until visit returns false. It skips offsets
// that were deleted, and retries.
func (c *Cluster) Scan(ctx context.Context, from Read, end int64, isolation Isolation, visit func(*Record) bool) error {
	return c.scan(ctx, from, end, isolation, scanBytes, visit)
}

// requestCost is the number of bytes that RateLimited charges for each fetch, beside its records.
const requestCost = 16 << 10

// RateLimited returns a view of c whose scans read at most so many bytes per second.
func (c *Cluster) RateLimited(bytesPerSecond int64) *Cluster {
	view := *c
	view.pacing = max(bytesPerSecond, 1)
	return &view
}

// ScanCommitted is Scan for all committed records below end, even those behind a transaction that is still open. log
// has the partition's bounds.
//
// A Committed fetch stops at the last stable offset. So ScanCommitted reads the rest twice as Uncommitted: once to find
// the marker of each transaction, and once to visit the records that are committed or not transactional.
func (c *Cluster) ScanCommitted(ctx context.Context, from Read, end int64, log Bounds, visit func(*Record) bool) error {
	more := true
	err := c.Scan(ctx, from, min(end, log.LastStable), Committed, func(r *Record) bool {
		more = visit(r)
		return more
	})
	from.Offset = max(from.Offset, log.LastStable)
	if err != nil || !more || from.Offset >= end {
		return err
	}
	// committed has the base offsets of the committed batches, and open those without a marker so far, by producer.
	committed, open := map[int64]bool{}, map[int64][]int64{}
	outcomes := Read{Ref: from.Ref, Offset: from.Offset, Hide: func(b record.Batch) bool {
		if m, ends := b.Marker(); ends {
			for _, base := range open[b.ProducerID] {
				committed[base] = m.Commit
			}
			delete(open, b.ProducerID)
		} else if b.Transactional() {
			open[b.ProducerID] = append(open[b.ProducerID], b.BaseOffset)
		}
		return true
	}}
	if err := c.Scan(ctx, outcomes, log.End, Uncommitted, func(*Record) bool { return true }); err != nil {
		return err
	}
	from.Hide = func(b record.Batch) bool { return b.Transactional() && !committed[b.BaseOffset] }
	return c.Scan(ctx, from, end, Uncommitted, visit)
}

// ScanFew is Scan for a caller that wants only a few committed records.
func (c *Cluster) ScanFew(ctx context.Context, from Read, end int64, visit func(*Record) bool) error {
	return c.scan(ctx, from, end, Committed, sampleBytes, visit)
}

func (c *Cluster) scan(ctx context.Context, from Read, end int64, isolation Isolation, limit int32, visit func(*Record) bool) error {
	s := scanner{cluster: c, isolation: isolation, firstBytes: limit, responseBytes: limit}
	return s.run(ctx, []Range{{From: from, End: end, Visit: visit}})[0]
}

// Range is the arguments of one Scan.
type Range struct {
	From  Read
	End   int64
	Visit func(*Record) bool
}

// RangesPerFetch is the number of short ranges that ScanEach reads in one round trip.
const RangesPerFetch = 256

// ScanEach is Scan for a short range in each of many partitions, which share their fetches. It returns the error of each
// range. No partition may occur twice.
func (c *Cluster) ScanEach(ctx context.Context, ranges []Range, isolation Isolation) []error {
	const firstBytes = 16 << 10
	s := scanner{cluster: c, isolation: isolation, firstBytes: firstBytes, responseBytes: RangesPerFetch * firstBytes}
	return s.run(ctx, ranges)
}
