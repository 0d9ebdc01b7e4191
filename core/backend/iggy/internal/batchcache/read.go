package batchcache

import (
	"slices"

	"github.com/iggykafka/gateway/core/record"
)

// minLent is the smallest mean size of batches that are lent. For smaller batches, copying them into one
// slice costs less than sending each from its own memory.
const minLent = 8 << 10

// run returns consecutive batches, starting with the one that contains offset, and their size. They
// begin before end and take at most maxBytes, but with atLeastOne the first may be larger. The
// result is valid while the cache is locked.
func (p *Partition) run(offset, end int64, maxBytes int, atLeastOne bool) (run []*entry, size int) {
	run = p.batches[p.seek(offset):]
	for i, e := range run {
		fits := size+len(e.batch) <= maxBytes || (atLeastOne && i == 0)
		if e.first > offset || e.first >= end || !fits {
			return run[:i], size
		}
		offset, size = e.next, size+len(e.batch)
	}
	return run, size
}

// hold marks the entries of run as read, and appends them to held. It takes a reference to each buffer, so
// that the reader can use them after it has unlocked the cache. The reader must release those.
func (c *Cache) hold(held, run []*entry) []*entry {
	for _, e := range run {
		e.buffer.retain()
		c.markRead(e)
	}
	return append(held, run...)
}

// AppendBatches appends cached batches to dst, beginning with the one that contains offset. It stops at a
// batch that is not cached, at end, or before maxBytes, which only atLeastOne can exceed. next is the offset after the last of them, or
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

// Loan gives a reader batches in the cache's own memory. They stay valid until Release, even if they are
// evicted meanwhile, and must not be modified.
type Loan struct {
	Batches [][]byte
	Records int64
	Next    int64 // the offset after them
	held    []*entry
}

// Lend returns the batches that AppendBatches would append, without copying them. It does so only if they
// are large, usable accepts each of them unchanged, and they end at end or fill over half of maxBytes.
// Otherwise it returns false, and the caller has to copy them.
func (p *Partition) Lend(v View, offset, end int64, maxBytes int, usable func(record.Batch) bool) (l Loan, ok bool) {
	p.lock(v)
	defer p.cache.mu.Unlock()
	run, size := p.run(offset, end, maxBytes, false)
	if len(run) == 0 || size < minLent*len(run) {
		return Loan{}, false
	}
	l.Next = run[len(run)-1].next
	stopsEarly := l.Next < end && !fills(size, maxBytes)
	if l.Next > end || stopsEarly {
		return Loan{}, false
	}
	for _, e := range run {
		b, _, err := record.Parse(e.batch)
		if err != nil || !usable(b) {
			return Loan{}, false
		}
		l.Batches = append(l.Batches, e.batch)
		l.Records += record.DataRecords(e.batch)
	}
	l.held = p.cache.hold(nil, run)
	return l, true
}

// MissingFor returns the first offset that has to be cached before the batches from offset on fill over half of maxBytes.
// It returns end if they already do.
func (p *Partition) MissingFor(v View, offset, end int64, maxBytes int) int64 {
	p.lock(v)
	defer p.cache.mu.Unlock()
	switch run, size := p.run(offset, end, maxBytes, false); {
	case fills(size, maxBytes):
		return end
	case len(run) > 0:
		return run[len(run)-1].next
	}
	return offset
}

// fills reports whether batches are enough for a response, even if the log has more.
func fills(size, maxBytes int) bool { return size > maxBytes/2 }

// Release ends the loan.
func (l Loan) Release() {
	for _, e := range l.held {
		e.buffer.Release()
	}
}
