package fetch

import (
	"context"
	"errors"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/internal/gapmarker"
)

// read fills the entries with as many records as the memory budget can spare. It
// waits for memory only if not even the first batch fits, and holds none while it
// waits. If that wait times out, the response has no records and the client fetches
// again. An error closes the connection.
func (w *work) read(ctx context.Context) error {
	memory := w.call.ElasticMemory()
	buf, err := memory.BufferUpTo(ctx, w.counted())
	if err != nil {
		return err
	}
	for firstBatch := 0; ; {
		if firstBatch, err = w.fill(ctx, memory, buf, firstBatch); firstBatch == 0 {
			return err
		}
		if buf, err = memory.AwaitBuffer(ctx, firstBatch); buf == nil {
			return err
		}
	}
}

// fill reads into buf in request order, up to the limits of the request and of each
// partition. The first batch of the first partition that has one is returned whatever
// the limits (KIP-74): a consumer could not get past it otherwise. firstBatch is its
// size if known, or 0. If there is no memory for that batch, fill keeps no records and
// returns the size that it needs.
func (w *work) fill(ctx context.Context, memory handler.ElasticMemory, buf []byte, firstBatch int) (needed int, err error) {
	left, first := w.maxBytes, true
	for i := range w.entries {
		e := &w.entries[i]
		// What came after it was counted is left for the next request.
		expected := min(int(min(e.available, int64(e.limit()))), left, len(buf))
		if e.code != 0 || e.available == 0 || expected == 0 && !first {
			continue
		}
		if first {
			expected = max(expected, firstBatch)
		}
		// A range takes its share of the buffer too, so the memory budget limits both alike.
		if n := w.readRange(ctx, e, expected); n > 0 {
			buf, left, first = buf[:len(buf)-n], max(0, left-n), false
			continue
		}
		records, bounds, err := w.store.Read(ctx, backend.Read{
			Partition: e.partition, Offset: e.ask.FetchOffset, MaxBytes: expected, AtLeastOne: first, Buf: buf[:expected:expected],
		})
		if errors.Is(err, backend.ErrUnreadable) {
			continue // an error would make KafkaJS rejoin its group after every fetch
		}
		if err != nil {
			w.fail(e, err)
			continue
		}
		if w.committed {
			records, e.aborted = e.stable.Committed(records)
		}
		if gap := gapmarker.For(ctx, w.req.Version, records, e.ask.FetchOffset); gap != nil {
			if records, e.aborted = gap, nil; !first && len(gap) > min(e.limit(), left) {
				records = nil
			}
		}
		// The first batch may be above the limits.
		if more := len(records) - expected; more > 0 {
			switch reserved, err := memory.TryReserve(ctx, 2*int64(more)); {
			case err != nil:
				return 0, err
			case !reserved:
				return len(records), nil
			}
		}
		w.epochs.conceal(records)
		e.records, e.bounds = records, bounds
		buf = buf[min(len(records), expected):]
		left = max(0, left-len(records))
		first = first && len(records) == 0
	}
	return 0, nil
}

// counted returns the bytes of records that the answer may hold, as far as they
// were counted. A first batch above the limits comes on top.
func (w *work) counted() int {
	sum := int64(0)
	for i := range w.entries {
		if e := &w.entries[i]; e.code == 0 {
			sum += min(e.available, int64(e.limit()))
		}
	}
	return int(min(sum, int64(w.maxBytes)))
}
