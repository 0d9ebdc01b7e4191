package cleaner

import (
	"context"
	"errors"
	"math"

	"github.com/iggykafka/gateway/core/backend/internal/compaction"
	"github.com/iggykafka/gateway/core/record"
)

// A pass is one compaction of one partition, and this file is its first phase. It reads the dirty records, those that
// no earlier pass has compacted, and notes the latest offset of each record key in a table. rewriter.go then
// removes the records that those supersede.
//
// The table has a limited size, so one pass may need several in turn. When a table is full, the pass reads the log from
// its start, and sets one bit (a mark) for each record that this table would remove. It then indexes the following
// dirty records in an empty table. So each further table costs one more read of the log, but the log is written only
// once: without the marked records, and without those that the last table removes.

const (
	// maxTables limits the tables of keys in one pass, and so the time for which the other partitions wait.
	maxTables = 16
	// marksPerKey limits the marks to a quarter of the table's memory. A key takes 64 bytes, and a quarter of that is 128
	// bits. So with a table of 2 million keys, marks can cover the first 256 million records of the log.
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

// findSuperseded indexes as many of the dirty records before end as it can. It leaves the last table in rw.table, and
// the marks of the earlier ones in rw.superseded.
func (rw *rewriter) findSuperseded(ctx context.Context, end int64) error {
	from := rw.firstDirty
	for tables := 1; ; tables++ {
		rw.table = compaction.NewKeyTable(from, end, rw.keyLimit)
		err := rw.indexKeys(ctx, from)
		if err != nil || rw.table.End() == end || tables == maxTables {
			return err
		}
		switch err := rw.markSuperseded(ctx); {
		case errors.Is(err, errTooManyMarks):
			return nil // the pass ends with this table
		case err != nil:
			return err
		}
		from = rw.table.End()
	}
}

// indexKeys adds the keys from an offset on to rw.table, until it accepts no more.
func (rw *rewriter) indexKeys(ctx context.Context, from int64) error {
	return rw.eachRecord(ctx, from, func(r compaction.Record) error {
		if !rw.table.Index(r) {
			return errTableEnded
		}
		return nil
	})
}

// markSuperseded marks the records that rw.table would remove.
func (rw *rewriter) markSuperseded(ctx context.Context) error {
	n := int64(-1)
	return rw.eachRecord(ctx, 0, func(r compaction.Record) error {
		n++
		switch {
		case r.Offset >= rw.table.End():
			return errTableEnded
		case n/marksPerKey >= int64(rw.keyLimit): // n >= keyLimit*marksPerKey
			return errTooManyMarks
		case rw.table.Judge(r) == compaction.Remove:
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
