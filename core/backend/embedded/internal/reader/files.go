package reader

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"sort"
	"sync"

	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/kv"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/schema"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/segment"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/storeerr"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/volume"
	"github.com/iggykafka/gateway/core/record"
)

// Files reads the segment files of one partition, and their sparse index. It needs no log, so
// recovery uses it too.
type Files struct {
	ID    schema.Partition
	Dir   *volume.Dir
	Meta  *kv.DB
	Cache *segment.Cache
}

// IndexEntryAt returns the last index entry of a segment at or before an offset. The
// beginning of the segment counts as one.
func (r Files) IndexEntryAt(g segment.Segment, offset int64) (schema.IndexEntry, error) {
	if k := sort.Search(len(g.UnsavedIndex), func(k int) bool { return g.UnsavedIndex[k].Offset > offset }); k > 0 {
		return g.UnsavedIndex[k-1], nil
	}
	// All earlier entries are in the metadata store.
	e, err := r.StoredIndexEntry(g.SegmentID, offset)
	e.Offset = max(e.Offset, g.Base)
	return e, err
}

// StoredIndexEntry is IndexEntryAt for the entries in the metadata. The zero entry stands
// for the beginning of the segment.
func (r Files) StoredIndexEntry(id schema.SegmentID, offset int64) (schema.IndexEntry, error) {
	var e schema.IndexEntry
	err := r.Meta.Last(r.ID.NumberKey(schema.KeyIndex, id.Base), r.ID.NumberKey(schema.KeyIndex, offset+1), func(key, value []byte) error {
		// The entry may belong to another segment or generation that covers the same offsets.
		owner, entry, err := schema.DecodeIndex(key, value)
		if owner == id {
			e = entry
		}
		return err
	})
	if err != nil {
		return schema.IndexEntry{}, fmt.Errorf("%w: index of %s: %w", backend.ErrStorage, r.ID, err)
	}
	return e, nil
}

var walkBuffers = sync.Pool{New: func() any { return new(make([]byte, 64<<10)) }}

// positionedHeader is the header of the batch at a position.
type positionedHeader struct {
	segment.Header
	pos  int64
	file *segment.Handle // valid until the next header
}

// headers yields the batch headers of a segment between the byte positions pos and limit. It stops
// after the first error. It reads in large blocks, and skips the rest of any batch that extends
// beyond a block.
func (r Files) headers(g segment.Segment, pos, limit int64) iter.Seq2[positionedHeader, error] {
	return func(yield func(positionedHeader, error) bool) {
		file, err := r.Cache.ForReading(g.File)
		if err != nil {
			yield(positionedHeader{}, r.ReadError(g, pos, err))
			return
		}
		defer file.Release()
		buf := walkBuffers.Get().(*[]byte)
		defer walkBuffers.Put(buf)
		in := segment.NewBatchReaderWith(file, limit, buf)
		for pos < limit {
			h, err := in.Header(pos)
			if errors.Is(err, segment.ErrTorn) || err == nil && h.Size > limit-pos {
				err = segment.ErrDamaged
			}
			if !yield(positionedHeader{h, pos, file.Handle}, r.ReadError(g, pos, err)) || err != nil {
				return
			}
			pos += h.Size
		}
	}
}

// readAt reads n bytes of a segment.
func (r Files) readAt(g segment.Segment, pos, n int64) ([]byte, error) {
	file, err := r.Cache.ForReading(g.File)
	if err != nil {
		return nil, err
	}
	defer file.Release()
	b := make([]byte, n)
	_, err = file.ReadAt(b, pos)
	return b, err
}

// HeaderAt reads the header of the batch at a position of a segment.
func (r Files) HeaderAt(g segment.Segment, pos int64) (h segment.Header, err error) {
	b, err := r.readAt(g, pos, record.HeaderSize)
	if err == nil {
		h, err = segment.ParseHeader(b)
	}
	return h, r.ReadError(g, pos, err)
}

// batchAt reads the whole batch whose header and position are in h.
func (r Files) batchAt(g segment.Segment, h positionedHeader) (b record.Batch, err error) {
	whole := make([]byte, h.Size)
	_, err = h.file.ReadAt(whole, h.pos)
	if err == nil {
		b, _, err = record.Parse(whole)
	}
	return b, r.ReadError(g, h.pos, err)
}

// Scan calls onBatch for each valid batch and onDamage for each invalid
// range of a segment, in order, beginning at an index entry.
func (r Files) Scan(ctx context.Context, g segment.Segment, from schema.IndexEntry, onBatch func(*record.Batch) error, onDamage func(*segment.Damage)) error {
	file, err := r.Dir.FS.Open(g.Name)
	if err != nil {
		return err
	}
	defer file.Close()
	// Scan up to the segment's size in bytes. All offsets in the segment are below g.Next.
	in := segment.NewScanner(file, g.File, g.Size, from, g.Next)
	defer in.Release()
	for {
		// b is the next intact batch, and has no Bytes at the end. bad is any damage before it.
		b, bad, err := in.Next()
		if err := cmp.Or(err, ctx.Err()); err != nil {
			return err
		}
		if bad != nil {
			onDamage(bad)
		}
		if b.Bytes == nil {
			return nil
		}
		if err := onBatch(&b); err != nil {
			return err
		}
	}
}

// ReadError wraps a failed read in backend.ErrStorage, and logs the first one
// of each segment. If err is nil or segment.ErrDeleted, it is returned unchanged.
//
// If the disk has worked but the bytes are damaged or missing, the error also matches backend.ErrUnreadable.
func (r Files) ReadError(g segment.Segment, pos int64, err error) error {
	if err == nil || errors.Is(err, segment.ErrDeleted) {
		return err
	}
	if g.ReadFailed() {
		r.ID.Logger(r.Dir.Log).Error("segment file cannot be read: check the disk, then restore the file from a backup or run kafka-gateway storage repair",
			zap.String("file", g.Name), zap.Int64("byte", pos), storeerr.Field(err))
	}
	if segment.IsInvalidBatch(err) || errors.Is(err, io.EOF) {
		err = fmt.Errorf("%w: %w", backend.ErrUnreadable, err)
	}
	return fmt.Errorf("%w: %s at byte %d: %w", backend.ErrStorage, g.Name, pos, err)
}
