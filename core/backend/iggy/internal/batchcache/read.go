package batchcache

import (
	"slices"

	"github.com/iggykafka/gateway/core/record"
)

// minLent is the mean size of batches from which sending each in its place costs less than a copy.
const minLent = 8 << 10

// run returns consecutive batches, starting with the one that contains offset, and their size. They
// begin before end and take at most maxBytes, but with atLeastOne the first may be larger. The
// result is valid while the cache is locked.
func (p *Partition) run(offset, end int64, maxBytes int, atLeastOne bool) (run []*entry, size int) {
	run = p.batches[p.seek(offset):]
	for i, e := range run {
		if e.first > offset || e.first >= end || size+len(e.batch) > maxBytes && !(atLeastOne && i == 0) {
			return run[:i], size
		}
		offset, size = e.next, size+len(e.batch)
	}
	return run, size
}

// hold appends batches to held, and keeps their memory for a reader until it releases them.
func (c *Cache) hold(held, run []*entry) []*entry {
	for _, e := range run {
		e.buffer.retain()
		c.markRead(e)
	}
	return append(held, run...)
}

// AppendBatches appends the batches of run to dst. next is the offset after the last of them, or
// offset if there is none.
func (p *Partition) AppendBatches(v View, dst []byte, offset, end int64, maxBytes int, atLeastOne bool) (out []byte, next int64) {
	p.lock(v)
	run, size := p.run(offset, end, maxBytes, atLeastOne)
	held := p.cache.hold(make([]*entry, 0, 16), run)
	p.cache.mu.Unlock()

	dst = slices.Grow(dst, size)
	for _, e := range held {
		dst, offset = append(dst, e.batch...), e.next
		e.buffer.Release()
	}
	return dst, offset
}

// Loan is batches in the cache's memory, which stays valid until Release. Nothing may change them.
type Loan struct {
	Batches [][]byte
	Records int64
	Next    int64 // the offset after them
	held    []*entry
}

// Lend is AppendBatches without the copy. It returns false, and the caller has to copy, unless the
// batches are large, are all usable as they are, and reach end or fill over half of maxBytes.
func (p *Partition) Lend(v View, offset, end int64, maxBytes int, usable func(record.Batch) bool) (l Loan, ok bool) {
	p.lock(v)
	defer p.cache.mu.Unlock()
	run, size := p.run(offset, end, maxBytes, false)
	if len(run) == 0 || size < minLent*len(run) {
		return Loan{}, false
	}
	if l.Next = run[len(run)-1].next; l.Next > end || l.Next < end && size <= maxBytes/2 {
		return Loan{}, false
	}
	for _, e := range run {
		b, _, err := record.Parse(e.batch)
		if err != nil || !usable(b) {
			return Loan{}, false
		}
		l.Batches, l.Records = append(l.Batches, e.batch), l.Records+record.DataRecords(e.batch)
	}
	l.held = p.cache.hold(nil, run)
	return l, true
}

// Release ends the loan.
func (l Loan) Release() {
	for _, e := range l.held {
		e.buffer.Release()
	}
}
