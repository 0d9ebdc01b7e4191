package embedded

import (
	"errors"
	"iter"
	"sync"

	"github.com/iggykafka/gateway/core/record"
)

// This file has helpers that read batch headers and single batches from a segment file, for lookups
// by offset, timestamp or leader epoch.

var walkBuffers = sync.Pool{New: func() any { return new(make([]byte, 64<<10)) }}

// positionedHeader is the header of the batch at a position.
type positionedHeader struct {
	header
	pos int64
}

// headers yields the batch headers of a segment between the byte positions pos and limit. It stops
// after the first error. It reads in large blocks, and skips the rest of any batch that extends
// beyond a block.
func (p *partition) headers(g *segment, pos, limit int64) iter.Seq2[positionedHeader, error] {
	return func(yield func(positionedHeader, error) bool) {
		file, err := p.files.acquire(&g.slot, g.name, false) // false: open it read-only
		if err != nil {
			yield(positionedHeader{}, p.readError(g, pos, err))
			return
		}
		defer file.release()
		in := batchReader{in: file, length: limit, buf: walkBuffers.Get().(*[]byte)}
		defer walkBuffers.Put(in.buf)
		for pos < limit {
			h, err := in.header(pos)
			if errors.Is(err, errTorn) || err == nil && h.size > limit-pos {
				err = errDamaged
			}
			if !yield(positionedHeader{h, pos}, p.readError(g, pos, err)) || err != nil {
				return
			}
			pos += h.size
		}
	}
}

// readAt reads n bytes of a segment.
func (p *partition) readAt(g *segment, pos, n int64) ([]byte, error) {
	file, err := p.files.acquire(&g.slot, g.name, false) // false: open it read-only
	if err != nil {
		return nil, err
	}
	defer file.release()
	b := make([]byte, n)
	_, err = file.ReadAt(b, pos)
	return b, err
}

// headerAt reads the header of the batch at a position of a segment.
func (p *partition) headerAt(g *segment, pos int64) (h header, err error) {
	b, err := p.readAt(g, pos, record.HeaderSize)
	if err == nil {
		h, err = parseHeader(b)
	}
	return h, p.readError(g, pos, err)
}

// batchAt reads the whole batch whose header and position are in h.
func (p *partition) batchAt(g *segment, h positionedHeader) (b record.Batch, err error) {
	whole, err := p.readAt(g, h.pos, h.size)
	if err == nil {
		b, _, err = record.Parse(whole)
	}
	return b, p.readError(g, h.pos, err)
}
