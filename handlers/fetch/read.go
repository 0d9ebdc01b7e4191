package fetch

import (
	"cmp"
	"context"
	"errors"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/internal/common/fanout"
	"github.com/iggykafka/gateway/internal/common/gapmarker"
)

// read fills the entries with as many records as the memory budget can spare. It
// waits for memory only if not even the first batch fits, and holds none while it
// waits. If that wait times out, the response has no records and the client fetches
// again. An error closes the connection.
func (w *fetchState) read(ctx context.Context) error {
	memory := w.call.ElasticMemory()
	buf, err := memory.BufferUpTo(ctx, w.counted())
	if err != nil {
		return err
	}
	for firstBatch := 0; ; {
		s := space{memory: memory, buf: buf, left: w.maxBytes, first: true, firstBatch: firstBatch}
		if firstBatch, err = w.fill(ctx, s); firstBatch == 0 {
			return err
		}
		if buf, err = memory.AwaitBuffer(ctx, firstBatch); buf == nil {
			return err
		}
	}
}

// space is the capacity that a response has left for records.
type space struct {
	memory handler.ElasticMemory
	buf    []byte
	left   int // bytes, by the limits of the request
	// first is set while the response has no records. The first batch of the first partition that
	// has one is returned whatever the limits (KIP-74): a consumer could not get past it otherwise.
	first      bool
	firstBatch int // its size if known, or 0
}

// next returns the read for an entry, in the start of the buffer, and whether it is worth
// making. Data appended after the entry was counted is left for the next request.
func (s *space) next(e *entry) (backend.Read, bool) {
	n := min(int(min(e.available, int64(e.limit()))), s.left, len(s.buf))
	if s.first {
		n = max(n, s.firstBatch)
	}
	r := backend.Read{Partition: e.partition, Offset: e.ask.FetchOffset, MaxBytes: n, AtLeastOne: s.first, Buf: s.buf[:n:n]}
	return r, e.code == 0 && e.available > 0 && (n > 0 || s.first)
}

// take counts n bytes of records.
func (s *space) take(n int) { s.left, s.first = max(0, s.left-n), s.first && n == 0 }

// reading is one read of a partition, with its result.
type reading struct {
	entry   *entry
	ask     backend.Read
	records []byte
	bounds  backend.Bounds
	err     error
	// rangeSize is 0 unless records is the placeholder of a range.
	rangeSize int
}

func (r *reading) run(ctx context.Context, logs backend.Logs) {
	if r.rangeSize == 0 {
		r.records, r.bounds, r.err = logs.Read(ctx, r.ask)
	}
}

func (r *reading) size() int { return cmp.Or(r.rangeSize, len(r.records)) }

// fill reads the entries, up to the limits of the request and of each partition. If there is no
// memory for the first batch, it keeps no records and returns the size that it needs.
func (w *fetchState) fill(ctx context.Context, s space) (needed int, err error) {
	entries := w.entries
	if w.readers > 1 && len(entries) > 1 {
		if entries, needed, err = w.fillAtOnce(ctx, &s); needed > 0 || err != nil || !s.first {
			return needed, err
		}
	}
	for i := range entries {
		e := &entries[i]
		ask, ok := s.next(e)
		if !ok {
			continue
		}
		r := reading{entry: e, ask: ask}
		w.readRange(ctx, &r)
		r.run(ctx, w.store)
		if needed, err = w.accept(ctx, &s, &r); needed > 0 || err != nil {
			return needed, err
		}
		if r.rangeSize > 0 { // it takes its share of the buffer too, so the memory budget limits both alike
			s.buf = s.buf[:len(s.buf)-r.rangeSize]
		} else {
			s.buf = s.buf[min(len(e.records), ask.MaxBytes):]
		}
	}
	return 0, nil
}

// fillAtOnce divides the space among the entries in their order, and reads them concurrently. It
// returns the entries for which no space was left.
func (w *fetchState) fillAtOnce(ctx context.Context, s *space) (rest []entry, needed int, err error) {
	var readings []reading
	rest = w.entries
	for undivided := *s; len(rest) > 0 && (undivided.first || min(undivided.left, len(undivided.buf)) > 0); rest = rest[1:] {
		if ask, ok := undivided.next(&rest[0]); ok {
			readings = append(readings, reading{entry: &rest[0], ask: ask})
			w.readRange(ctx, &readings[len(readings)-1])
			undivided.buf, undivided.left, undivided.first = undivided.buf[ask.MaxBytes:], undivided.left-ask.MaxBytes, false
		}
	}
	logs := w.store
	fanout.Each(ctx, w.readers, readings, func(ctx context.Context, r *reading) { r.run(ctx, logs) })
	for i := range readings {
		r := &readings[i]
		if s.first && !r.ask.AtLeastOne && len(r.records) == 0 && r.err == nil {
			r.ask.AtLeastOne = true // the partitions before it had nothing after all
			r.run(ctx, logs)
		}
		if !s.first && r.size() > s.left {
			continue // a first batch above the limits has taken its share
		}
		if needed, err = w.accept(ctx, s, r); needed > 0 || err != nil {
			return nil, needed, err
		}
	}
	return rest, 0, nil
}

// accept gives an entry the result of its read. Its results are those of fill.
func (w *fetchState) accept(ctx context.Context, s *space, r *reading) (needed int, err error) {
	e, records := r.entry, r.records
	if r.rangeSize > 0 {
		e.records, e.bounds = records, r.bounds
		s.take(r.rangeSize)
		return 0, nil
	}
	if errors.Is(r.err, backend.ErrUnreadable) {
		return 0, nil // an error would make KafkaJS rejoin its group after every fetch
	}
	if r.err != nil {
		w.fail(e, r.err)
		return 0, nil
	}
	if w.committed {
		records, e.aborted = e.stable.Committed(records)
	}
	records = w.markGap(ctx, s, e, records)
	// The first batch may be above the limits.
	if more := len(records) - r.ask.MaxBytes; more > 0 {
		switch reserved, err := s.memory.TryReserve(ctx, 2*int64(more)); {
		case err != nil:
			return 0, err
		case !reserved:
			return len(records), nil
		}
		// A response above the quota's burst would be withheld on every retry.
		if burst := w.call.MaxBytes(); len(records) > burst {
			// The rest of a compacted batch may have no records.
			records = w.markGap(ctx, s, e, split(ctx, s.memory, records, e.ask.FetchOffset, burst/2))
		}
	}
	w.epochs.hideEpochs(records)
	e.records, e.bounds = records, r.bounds
	s.take(len(records))
	return 0, nil
}

// markGap replaces batches that have no record for the entry with a gap marker. If some have records, it
// removes the empty ones.
func (w *fetchState) markGap(ctx context.Context, s *space, e *entry, records []byte) []byte {
	if gap := gapmarker.For(ctx, w.req.Version, records, e.ask.FetchOffset); gap != nil {
		if records, e.aborted = gap, nil; !s.first && len(gap) > min(e.limit(), s.left) {
			records = nil
		}
	}
	return gapmarker.RemoveEmpty(records)
}

// counted returns the bytes of records that the response may hold, according to the last
// count. A first batch that exceeds the limits is extra.
func (w *fetchState) counted() int {
	sum := int64(0)
	for i := range w.entries {
		if e := &w.entries[i]; e.code == 0 {
			sum += min(e.available, int64(e.limit()))
		}
	}
	return int(min(sum, int64(w.maxBytes)))
}
