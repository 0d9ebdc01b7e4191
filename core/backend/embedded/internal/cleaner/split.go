package cleaner

import (
	"context"
	"fmt"
	"io"

	"github.com/iggykafka/gateway/core/backend/embedded/internal/schema"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/segment"
	"github.com/iggykafka/gateway/internal/storage/sizelimit"
)

// split is the task of deleting the beginning of a log's first segment, g. The remaining batches are copied,
// unchanged, into several segments of the next generation, the pieces. Those replace g as compaction's output would.
//
// A pass of compaction may run at the same time. The two never write the same file, because compaction's
// output has the base offset of an existing segment, and every piece begins inside one. Whichever finishes
// second finds its input gone, and deletes its output.
type split struct {
	log      *surveyedLog
	g        segment.Segment
	times    sizelimit.Segment // estimates when each part of g was written
	position int64             // the batches that end at or before it are deleted
	obsolete int64             // the records before this position had already expired or been deleted
	piece    int64             // the size at which a new segment ends
}

// largeFirstBatch is the error of a split that would delete nothing.
type largeFirstBatch struct{ size int64 }

func (e largeFirstBatch) Error() string { return fmt.Sprintf("the first batch has %d bytes", e.size) }

// split carries s out, and returns the part that it has deleted.
func (c *Compactor) split(ctx context.Context, s split) (gone schema.Extent, err error) {
	p := s.log.p
	gone, err = s.beginning(ctx, c.Files)
	if err != nil {
		return gone, err
	}
	if err := seal(p, s.g); err != nil {
		return gone, err
	}
	log, err := p.Snapshot(0)
	if err != nil || len(log.Segments) == 0 || log.Segments[0].File != s.g.File {
		return gone, segment.ErrDeleted
	}
	s.g = log.Segments[0] // with what was appended before it was sealed
	rw := &rewriter{compactionPlan: compactionPlan{p: p, segments: log.Segments[:1]}, syncer: c.Syncer, now: c.Now().UnixMilli()}
	if err := rw.prepare(); err != nil {
		return gone, err
	}
	return gone, c.Replacer.rewriteAll(p, log.Segments[:1], func(write writeSegment) error {
		id := schema.SegmentID{Base: gone.Next, Generation: s.g.Generation + 1}
		created := s.g.Created
		for from := gone.Size; from < s.g.Size; {
			out := new(segment.New(segment.Path(c.Dir, p.ID().Partition, id), id, created))
			err := write(out, func(to io.Writer) error {
				err := s.copyPiece(ctx, c.Files, from, out, withinReserve(c.Dir, to))
				out.Written = s.times.WrittenAt(min(from+out.Size, s.times.Size)) // write gives the file this time
				return err
			})
			if err != nil {
				return err
			}
			from += out.Size
			out.SplitAt = s.g.SplitAt + out.Base - s.g.Base
			id.Base, created = out.Next, out.Written
		}
		if s.log.reconfigured() {
			return segment.ErrDeleted
		}
		return nil
	})
}

// beginning returns the extent of the batches that are deleted.
func (s split) beginning(ctx context.Context, files *segment.Cache) (schema.Extent, error) {
	gone := schema.Extent{Next: s.g.Base}
	file, err := files.ForReading(s.g.File)
	if err != nil {
		return gone, err
	}
	defer file.Release()
	in := segment.NewBatchReader(file, s.g.Size)
	defer in.Release()
	for ctx.Err() == nil {
		h, err := s.header(&in, gone.Size, gone.Next)
		switch {
		case err != nil:
			return gone, err
		case gone.Size == 0 && h.Size > s.position:
			return gone, largeFirstBatch{h.Size}
		case gone.Size+h.Size > s.position:
			return gone, nil
		}
		gone = schema.Extent{Next: h.Last + 1, Size: gone.Size + h.Size, MaxTime: max(gone.MaxTime, h.MaxTime)}
	}
	return gone, ctx.Err()
}

// header reads the header of the batch at a position, and checks that its offsets continue at next. No CRC covers the
// base offset.
func (s split) header(in *segment.BatchReader, position, next int64) (segment.Header, error) {
	h, err := in.Header(position)
	at := segment.Position{Segment: s.g}
	if err == nil && !at.Follows(h, next) {
		err = segment.ErrDamaged
	}
	return h, s.errorAt(position, err)
}

func (s split) errorAt(position int64, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%s at byte %d: %w", s.g.Name, position, err)
}

// copyPiece fills a new segment with the batches from a position on: as many as fit, and at least one.
func (s split) copyPiece(ctx context.Context, files *segment.Cache, from int64, out *segment.Segment, to io.Writer) error {
	file, err := files.ForReading(s.g.File)
	if err != nil {
		return err
	}
	defer file.Release()
	in := segment.NewBatchReader(file, s.g.Size)
	defer in.Release()
	for position := from; position < s.g.Size && ctx.Err() == nil; position = from + out.Size {
		h, err := s.header(&in, position, out.Next)
		if err != nil || out.Size > 0 && out.Size+h.Size > s.piece {
			return err
		}
		b, err := in.Batch(position)
		if err != nil {
			return s.errorAt(position, err)
		}
		out.AddBatch(&b)
		if _, err := to.Write(b.Bytes); err != nil {
			return err
		}
	}
	return ctx.Err()
}
