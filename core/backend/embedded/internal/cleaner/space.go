package cleaner

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"

	"github.com/iggykafka/gateway/core/backend/embedded/internal/segment"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/volume"
	"github.com/iggykafka/gateway/core/backend/internal/compaction"
	"github.com/iggykafka/gateway/core/record"
)

// This file keeps the copies of segments from filling the disk.

// copyReserve is the free space that a copy of a segment must leave. It is only half of what records must leave, so a
// copy can still run, and free space, on a disk that is too full for records.
const copyReserve = volume.MetadataReserve / 2

var errNoSpace = errors.New("not enough disk space")

// freeSpace returns the usable bytes, or the largest number if the volume does not report them.
func freeSpace(dir *volume.Dir) int64 {
	if usable := dir.Describe().Usable; usable >= 0 {
		return usable
	}
	return math.MaxInt64
}

// reserveWriter fails a write that would leave less than copyReserve free. Appends go on during a copy, so one check
// at the start is not enough.
type reserveWriter struct {
	dir       *volume.Dir
	to        io.Writer
	allowance int64 // what may be written before the next measurement
}

func withinReserve(dir *volume.Dir, to io.Writer) io.Writer { return &reserveWriter{dir: dir, to: to} }

func (w *reserveWriter) Write(b []byte) (int, error) {
	const measureAfter = 1 << 20
	w.allowance -= int64(len(b))
	if w.allowance < 0 {
		w.allowance = min(freeSpace(w.dir)-copyReserve-int64(len(b)), measureAfter)
	}
	if w.allowance < 0 {
		return 0, errNoSpace
	}
	return w.to.Write(b)
}

// checkSpace returns an error if the disk has no space for the records of a group that the pass retains. number is
// the index of the group's first record within the pass. Without this check, a copy that cannot fit would fill the
// disk in every round, and stop the producers each time.
func (rw *rewriter) checkSpace(ctx context.Context, group []segment.Segment, number int64) error {
	free, size := freeSpace(rw.dir), segment.SizeOf(group)
	if size <= free-volume.MetadataReserve {
		return nil
	}
	retained, err := rw.estimateRetained(ctx, group, number)
	if err == nil && retained > free-copyReserve {
		return fmt.Errorf("%w to copy about %d bytes of segments", errNoSpace, retained)
	}
	return err
}

// estimateRetained returns about the size of a group's replacement. It leaves the state of the pass as it is.
func (rw *rewriter) estimateRetained(ctx context.Context, group []segment.Segment, number int64) (size int64, _ error) {
	trial := &rewriter{findAborted: rw.stable.AbortFinder()}
	add := func(b record.Batch, _ bool) error {
		if b.Control() {
			size += int64(len(b.Bytes))
			return nil
		}
		var all, kept int64
		outcome := trial.outcome(b)
		err := b.Read(ctx, int32(min(rw.memory, math.MaxInt32)), func(r *record.Record) error {
			weight := int64(1 + len(r.Key) + len(r.Value))
			all += weight
			if verdict := rw.judge(number, toCompactionRecord(b, r, outcome)); verdict == compaction.Keep || verdict == compaction.Tombstone {
				kept += weight
			}
			number++
			return nil
		})
		if kept > 0 {
			size += record.HeaderSize + int64(len(b.Bytes)-record.HeaderSize)*kept/all
		}
		return err
	}
	for _, seg := range group {
		if err := rw.eachBatch(ctx, seg, add); err != nil {
			return 0, err
		}
	}
	return size, nil
}
