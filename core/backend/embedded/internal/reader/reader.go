// Package reader finds and reads a partition's batches: by offset, by timestamp and by leader epoch.
//
// It holds none of the partition's locks while it reads. It works on copies of segments, and reads only the bytes
// that were visible in them. If retention or compaction has removed a segment meanwhile, it looks again.
//
// Batch headers are always checked. So are CRCs, because some clients check none. Only batches that were written in
// about the last minute are exempt, unless there is a sign of damage. Damage fails only the reads of its own offsets.
package reader

import (
	"cmp"
	"errors"
	"slices"
	"time"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/segment"
	"github.com/iggykafka/gateway/core/record"
	"github.com/iggykafka/gateway/internal/storage/timesearch"
)

// Log is what a Reader needs of a partition. The errors say that it is deleted or offline.
type Log interface {
	Status() (segment.Status, error)
	Snapshot(from int64) (segment.Snapshot, error)
	Locate(offset int64) (segment.Position, backend.Bounds, error)
	CachePosition(f *segment.File, offset, pos int64)
}

// Topic is what a Reader needs of a partition's topic.
type Topic interface {
	Epoch() int32
	MirrorSource() string
}

// Reader reads one partition.
type Reader struct {
	Files
	Log      Log
	Topic    Topic
	Epochs   *Epochs
	Searches *timesearch.Memory
	Now      func() time.Time
}

// recent reports whether the batches from a position on may be served without a check of their CRCs.
func (r Reader) recent(at segment.Position) bool { return at.Recent(at.Pos, r.Now().UnixMilli()) }

// Read returns whole batches from an offset on.
func (r Reader) Read(req backend.Read) ([]byte, backend.Bounds, error) {
	for {
		at, bounds, err := r.seek(req.Offset)
		if err != nil || req.MaxBytes <= 0 && !req.AtLeastOne {
			return nil, bounds, err
		}
		if at.File == nil {
			return readGap(req, bounds), bounds, nil
		}
		b, err := r.readFrom(at, req)
		if errors.Is(err, segment.ErrDeleted) {
			continue // the segment was removed meanwhile: seek again
		}
		return b, bounds, err
	}
}

// readGap is the result of a read that finds no records at or after its offset. At the log end
// offset, it is empty. At a lower offset, such a read means that the file with the last records is
// missing. readGap then returns an empty batch, with leader epoch -1, that covers their offsets, so
// that the consumer moves past them.
func readGap(req backend.Read, bounds backend.Bounds) []byte {
	if req.Offset >= bounds.End || req.MaxBytes < record.HeaderSize && !req.AtLeastOne {
		return nil
	}
	return segment.EmptyBatch(req.Offset, bounds.End, -1).Bytes
}

// readFrom returns whole batches from a position, up to the first damaged one. It checks their CRCs
// unless all of them are recent.
func (r Reader) readFrom(at segment.Position, req backend.Read) ([]byte, error) {
	b, err := r.readBatches(at, req, !r.recent(at))
	if err == nil || errors.Is(err, segment.ErrDeleted) {
		return b, err
	}
	// A header can look invalid because the preceding batch has a corrupt length.
	// Find the position again, and check all CRCs.
	at.Pos, err = r.findPositionWithCRCs(at, req.Offset)
	if err != nil {
		return nil, err
	}
	if b, err = r.readBatches(at, req, true); err != nil && len(b) == 0 { // true: check CRCs
		return nil, r.ReadError(at.Segment, at.Pos, err)
	}
	return b, nil
}

// readBatches reads whole batches from a position, up to req.MaxBytes. That takes one read from the
// file, unless the first batch is larger than req.MaxBytes. After an error, it also returns the valid
// batches before the one that failed.
func (r Reader) readBatches(at segment.Position, req backend.Read, checkCRC bool) ([]byte, error) {
	g := at.Segment
	file, err := r.Cache.ForReading(g.File)
	if err != nil {
		return nil, err
	}
	defer file.Release()
	n := min(at.VisibleSize-at.Pos, max(int64(req.MaxBytes), record.HeaderSize))
	b := slices.Grow(req.Buf[:0], int(n))[:n]
	got, err := file.ReadAt(b, at.Pos)
	if got < record.HeaderSize {
		return nil, cmp.Or(err, segment.ErrDamaged)
	}
	b = b[:got]
	first, batchErr := segment.ParseHeader(b)
	if batchErr != nil || first.Size > at.VisibleSize-at.Pos || !at.StartsWith(first, req.Offset) {
		return nil, segment.ErrDamaged
	}
	if first.Size > int64(req.MaxBytes) && !req.AtLeastOne {
		return nil, nil
	}
	if first.Size > n && err == nil {
		b = slices.Grow(b, int(first.Size-n))[:first.Size]
		if _, err := file.ReadAt(b[n:], at.Pos+n); err != nil {
			return nil, err
		}
	}
	end, next, batchErr := at.WholeBatches(b, first.Base, checkCRC)
	if err = cmp.Or(batchErr, err); err == nil {
		r.Log.CachePosition(g.File, next, at.Pos+end)
	}
	return b[:end:end], err
}

// Available returns how many bytes there are to read from an offset on, up to limit. If damage hides the offset's
// position, it counts one batch header, and leaves the error to Read.
func (r Reader) Available(offset, limit int64) (int64, backend.Bounds, error) {
	at, bounds, err := r.seek(offset)
	if errors.Is(err, backend.ErrUnreadable) {
		return min(record.HeaderSize, max(limit, 0)), bounds, nil
	}
	if err != nil {
		return 0, bounds, err
	}
	if at.File == nil && offset < bounds.End {
		at.LaterBytes = record.HeaderSize // the size of the empty batch that readGap returns
	}
	return min(at.VisibleSize-at.Pos+at.LaterBytes, max(limit, 0)), bounds, nil
}
