package reader

import (
	"errors"
	"fmt"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/schema"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/segment"
)

// This file translates an offset into a byte position in a segment file. It first tries the
// cursors, which cache where recent reads ended. Otherwise it looks up the nearest entry of the
// sparse index, and reads batch headers from there.

// seek finds the batch that contains the offset, or else the first one after
// it.
func (r Reader) seek(offset int64) (segment.Position, backend.Bounds, error) {
	at, bounds, err := r.Log.Locate(offset)
	if err != nil || at.Exact {
		return at, bounds, err
	}
	from, err := r.IndexEntryAt(at.Segment, offset)
	if err != nil {
		return at, bounds, err
	}
	at.Pos, err = r.walk(at, from, offset)
	if err != nil && !errors.Is(err, segment.ErrDeleted) {
		at.Pos, err = r.findPositionWithCRCs(at, offset)
	}
	if errors.Is(err, segment.ErrDeleted) {
		return r.seek(offset)
	}
	if err == nil {
		r.Log.CachePosition(at.File, offset, at.Pos)
	}
	return at, bounds, err
}

// PositionIn returns where the batch with an offset begins in a file, or 0 if it cannot be found there.
func (r Reader) PositionIn(f *segment.File, offset int64) int64 {
	if at, _, err := r.seek(offset); err == nil && at.File == f {
		return at.Pos
	}
	return 0
}

// walk reads batch headers, starting at an index entry, and returns the position of the batch that
// contains the offset, or else of the first one after it.
func (r Reader) walk(at segment.Position, from schema.IndexEntry, offset int64) (int64, error) {
	next := from.Offset
	for h, err := range r.headers(at.Segment, from.Pos, at.VisibleSize) {
		switch {
		case err != nil:
			return 0, err
		case !at.Follows(h.Header, next):
			return 0, segment.ErrDamaged
		case h.Last >= offset:
			return h.pos, nil
		}
		next = h.Last + 1
	}
	return 0, segment.ErrDamaged
}

// errLost is wrapped by the error for an offset that lies in damaged bytes.
var errLost = errors.New("its records are unreadable")

// findPositionWithCRCs is the slow path for finding the batch for an offset: it checks CRCs
// and skips damage. If the offset lies in damaged bytes, it returns errLost together with
// the position after them. at names the segment, and limits the bytes and offsets to search.
func (r Reader) findPositionWithCRCs(at segment.Position, offset int64) (int64, error) {
	g := at.Segment
	from, err := r.IndexEntryAt(g, max(offset, g.Base))
	if err != nil {
		return 0, err
	}
	file, err := r.Cache.ForReading(g.File)
	if err != nil {
		return 0, r.ReadError(g, from.Pos, err)
	}
	defer file.Release()
	in := segment.NewScanner(file, g.File, at.VisibleSize, from, at.Next)
	defer in.Release()
	for {
		b, bad, err := in.Next()
		switch {
		case err != nil:
			return 0, r.ReadError(g, in.Pos(), err)
		case bad != nil && offset < bad.Next:
			return bad.To, r.ReadError(g, bad.From, fmt.Errorf("%v: %w: %w", bad, errLost, bad.Cause))
		case b.Bytes == nil:
			return 0, r.ReadError(g, in.Pos(), segment.ErrDamaged)
		case b.LastOffset() >= offset:
			return in.Pos() - int64(len(b.Bytes)), nil
		}
	}
}
