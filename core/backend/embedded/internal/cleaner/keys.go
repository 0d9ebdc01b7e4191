package cleaner

import (
	"context"
	"errors"
	"math"

	"github.com/iggykafka/gateway/core/backend/internal/compaction"
	"github.com/iggykafka/gateway/core/record"
)

// This file is the first phase of a compaction pass. It reads the dirty records, those that no
// earlier pass has compacted, to find the latest offset of each record key. rewriter.go then
// removes the records that those supersede.
//
// The table of keys has a limited size. If it fills up, the pass reads the log, and sets one bit (a mark) for each
// record that the table's keys supersede. It then continues with an empty table. So each further table costs one more
// read of the log, but the log is written only once.

const (
	// maxTables limits the tables of keys in one pass, and so the time for which the other partitions wait.
	maxTables = 16
	// marksPerKey is how many marks are allowed for each key of the table. At one bit each, they take a quarter of
	// the table's memory.
	marksPerKey = compaction.BytesPerKey / 4 * 8
)

var (
	// errTableEnded stops a scan at the first record that the table of keys does not cover.
	errTableEnded   = errors.New("the table of keys has ended")
	errTooManyMarks = errors.New("the log has more records than there are marks")
)

// marks is a set of records, which are numbered from the beginning of the pass's first segment.
type marks []uint64

func (m *marks) add(n int64) {
	for int64(len(*m)) <= n/64 {
		*m = append(*m, 0)
	}
	(*m)[n/64] |= 1 << (n % 64)
}

func (m marks) has(n int64) bool { return n/64 < int64(len(m)) && m[n/64]&(1<<(n%64)) != 0 }

// findSuperseded fills rw.pass and rw.superseded, for as many of the dirty records before end as it can.
func (rw *rewriter) findSuperseded(ctx context.Context, end int64) error {
	from := rw.firstDirty
	for table := 1; ; table++ {
		rw.pass = compaction.NewPass(from, end, rw.keyLimit)
		err := rw.indexKeys(ctx, from)
		if err != nil || rw.pass.End() == end || table == maxTables {
			return err
		}
		switch err := rw.markSuperseded(ctx); {
		case errors.Is(err, errTooManyMarks):
			return nil // the pass ends with this table
		case err != nil:
			return err
		}
		from = rw.pass.End()
	}
}

// indexKeys adds the keys from an offset on to rw.pass, until it accepts no more.
func (rw *rewriter) indexKeys(ctx context.Context, from int64) error {
	return rw.eachRecord(ctx, from, func(r compaction.Record) error {
		if !rw.pass.Index(r) {
			return errTableEnded
		}
		return nil
	})
}

// markSuperseded marks the records that rw.pass would remove.
func (rw *rewriter) markSuperseded(ctx context.Context) error {
	n := int64(-1)
	return rw.eachRecord(ctx, 0, func(r compaction.Record) error {
		n++
		switch {
		case r.Offset >= rw.pass.End():
			return errTableEnded
		case n/marksPerKey >= int64(rw.keyLimit):
			return errTooManyMarks
		case rw.pass.Judge(r) == compaction.Remove:
			rw.superseded.add(n)
		}
		return nil
	})
}

// eachRecord calls fn for the records of the batches that end at or after an offset, until it returns
// errTableEnded. It leaves out transaction markers.
func (rw *rewriter) eachRecord(ctx context.Context, from int64, fn func(compaction.Record) error) error {
	// Records of aborted transactions must not supersede others. findAborted identifies them.
	rw.findAborted = rw.stable.AbortFinder()
	maxDecompressed := int32(min(rw.memory, math.MaxInt32))
	for _, seg := range rw.segments {
		if seg.Next <= from {
			continue
		}
		err := rw.eachBatch(ctx, seg, func(b record.Batch, _ bool) error {
			if b.LastOffset() < from || b.Control() {
				return nil
			}
			outcome := rw.outcome(b) // committed or aborted
			return b.Read(ctx, maxDecompressed, func(r *record.Record) error { return fn(toCompactionRecord(b, r, outcome)) })
		})
		if errors.Is(err, errTableEnded) {
			return nil
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// toCompactionRecord returns what the compaction policy needs to know of a record.
func toCompactionRecord(b record.Batch, r *record.Record, outcome compaction.Outcome) compaction.Record {
	return compaction.Record{Offset: b.BaseOffset + int64(r.OffsetDelta), Key: r.Key, Tombstone: r.Value == nil, Outcome: outcome}
}
