package cluster

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/record"
)

// Record is a record as a consumer sees it. Its bytes are valid only while it is visited.
type Record struct {
	Offset, Timestamp int64
	Key, Value        []byte // nil: null
	Headers           record.Headers
	// Codec is the compression of the record's batch.
	Codec record.Codec
}

// Size returns the bytes of the key, the value and the headers.
func (r *Record) Size() int { return len(r.Key) + len(r.Value) + r.Headers.Bytes() }

// Chunk is what one fetch has returned for a partition. Its methods consume it from the front. It decompresses one
// record at a time, so its memory does not depend on the compression ratio.
type Chunk struct {
	// Next is the offset to read next: every record before it has been visited.
	Next int64
	// End is the offset up to which the partition could be read: its last stable offset, or for an Uncommitted read its
	// high watermark.
	End int64
	// CrossedGap says that Next has moved beyond an offset whose record was removed, as by compaction. Transaction markers and
	// aborted records do not count.
	CrossedGap bool
	// DropsOldTombstones says that the broker may count delete.retention.ms from when a tombstone was
	// written, and not from the compaction that removed its key's values (KIP-534).
	DropsOldTombstones bool

	fetch    func(context.Context, int64) Fetched // fetches the same partition from another offset
	hide     func(record.Batch) bool              // Read.Hide
	huge     HugeRecords
	batches  []byte                                               // the batches that are left
	aborted  []kmsg.FetchResponseTopicPartitionAbortedTransaction // the aborted transactions not reached yet, in order
	aborting map[int64]bool                                       // producers within an aborted transaction
}

func newChunk(p *kmsg.FetchResponseTopicPartition, offset int64, isolation Isolation) *Chunk {
	c := &Chunk{Next: offset, End: p.HighWatermark, batches: p.RecordBatches}
	if isolation == Committed {
		c.End = p.LastStableOffset
		c.aborted = p.AbortedTransactions
		slices.SortFunc(c.aborted, func(a, b kmsg.FetchResponseTopicPartitionAbortedTransaction) int {
			return cmp.Compare(a.FirstOffset, b.FirstOffset)
		})
	}
	return c
}

// All message formats begin a batch with its offset, its length and, at the same position, its magic byte.
const (
	atLength   = 8       // where the length is
	atMagic    = 16      // where the magic byte is
	logPrefix  = 12      // the bytes that the length does not count
	maxDecoded = 1 << 30 // the limit for decompression
)

// first returns the first batch, or nil. A response may end in a part of a batch.
func (c *Chunk) first() []byte {
	if len(c.batches) <= atMagic {
		return nil
	}
	size := logPrefix + int64(binary.BigEndian.Uint32(c.batches[atLength:]))
	if size > int64(len(c.batches)) {
		return nil
	}
	return c.batches[:max(size, atMagic+1)]
}

// Empty reports whether nothing is left to visit.
func (c *Chunk) Empty() bool { return c.first() == nil }

// Size returns the bytes of the batches that are left.
func (c *Chunk) Size() int { return len(c.batches) }

// Cut drops the batches from an offset on. The offset must not lie inside a batch.
func (c *Chunk) Cut(offset int64) {
	c.End = min(c.End, offset)
	for rest := *c; !rest.Empty(); rest.batches = rest.batches[len(rest.first()):] {
		if int64(binary.BigEndian.Uint64(rest.batches)) >= offset { // #nosec G115 -- a signed field
			c.batches = c.batches[:len(c.batches)-len(rest.batches)]
			if c.Empty() {
				c.skipTo(offset)
			}
			return
		}
	}
}

// Peek is like Each, but consumes nothing.
func (c *Chunk) Peek(ctx context.Context, visit func(*Record) bool) error {
	view := *c
	view.aborting = maps.Clone(c.aborting)
	return view.Each(ctx, visit)
}

// errDeclined ends the decoding of a batch once the visit function has returned false.
var errDeclined = errors.New("declined")

// Each visits the records from Next on, without markers and aborted records. If visit returns
// false, Each returns, and the next call begins with that record.
func (c *Chunk) Each(ctx context.Context, visit func(*Record) bool) error {
	for raw := c.first(); raw != nil; raw = c.first() {
		if more, err := c.eachOfFirst(ctx, raw, visit); !more {
			return err
		}
	}
	c.batches = nil
	return nil
}

// BatchError is about a batch that a broker has sent, and that cannot be decoded.
type BatchError struct {
	// Offset is the first offset that was not read. Next is the offset after the batch, as far as its header tells.
	Offset, Next int64
	Format       byte
	Cause        error
}

func (e *BatchError) Error() string {
	return fmt.Sprintf("the batch at offset %d (message format %d) cannot be read: %v", e.Offset, e.Format, e.Cause)
}

func (e *BatchError) Unwrap() error { return e.Cause }

// eachOfFirst is Each for the first batch, raw. It reports whether it has consumed the whole batch.
func (c *Chunk) eachOfFirst(ctx context.Context, raw []byte, visit func(*Record) bool) (bool, error) {
	read := c.readBatch
	if raw[atMagic] < 2 {
		read = c.readMessageSet
	}
	switch err := read(ctx, raw, visit); {
	case errors.Is(err, errDeclined):
		return false, nil
	case err != nil && ctx.Err() != nil:
		return false, ctx.Err()
	case err != nil:
		unreadable := &BatchError{Offset: c.Next, Next: c.Next + 1, Format: raw[atMagic], Cause: err}
		if b, _, err := record.Parse(raw); err == nil {
			unreadable.Next = max(unreadable.Next, b.LastOffset()+1)
		}
		return false, unreadable
	}
	c.batches = c.batches[len(raw):]
	return true, nil
}

// EachToEnd is like Each, but fetches more of the partition until it has reached the present End.
func (c *Chunk) EachToEnd(ctx context.Context, visit func(*Record) bool) error {
	end := c.End
	fetched := int64(-1) // the offset of the last fetch
	for {
		if err := c.Each(ctx, visit); err != nil || !c.Empty() || c.Next >= end {
			return err
		}
		if c.Next == fetched {
			return ErrStalled
		}
		fetched = c.Next
		switch more := c.fetch(ctx, c.Next); {
		case errors.Is(more.Err, kerr.OffsetOutOfRange):
			return ErrAgain
		case more.Err != nil:
			return more.Err
		default:
			more.Chunk.CrossedGap = c.CrossedGap
			*c = *more.Chunk
		}
	}
}

// readBatch visits the records of a batch in the current message format, and moves Next past it.
func (c *Chunk) readBatch(ctx context.Context, raw []byte, visit func(*Record) bool) error {
	b, _, err := record.Parse(raw)
	if err != nil {
		return err
	}
	if !b.ValidCRC() {
		return record.ErrCorrupt
	}
	hidden := c.hidden(b)
	if !hidden && b.Count > 0 && b.LastOffset() >= c.Next {
		out := Record{Codec: b.Codec(), Timestamp: b.MaxTimestamp}
		if err := c.huge.read(ctx, b, func(r *record.Record) error {
			out.Offset, out.Key, out.Value, out.Headers = b.BaseOffset+int64(r.OffsetDelta), r.Key, r.Value, r.Headers
			if !b.LogAppendTime() {
				out.Timestamp = b.BaseTimestamp + r.TimestampDelta
			}
			err := c.offer(&out, visit)                                  // skips the records below Next
			out.Key, out.Value, out.Headers = nil, nil, record.Headers{} // so that a huge record can be collected
			return err
		}); err != nil {
			return err
		}
	}
	// Offsets before a hidden batch are a gap, but the batch's own offsets are not.
	if hidden {
		c.skipTo(b.BaseOffset)
		c.Next = max(c.Next, b.LastOffset()+1)
	}
	c.skipTo(b.LastOffset() + 1)
	return nil
}

// skipTo moves Next over offsets that have no record, and notes the gap.
func (c *Chunk) skipTo(offset int64) {
	if offset > c.Next {
		c.Next, c.CrossedGap = offset, true
	}
}

// hidden reports whether a consumer gets none of a batch's records: it is a transaction marker, is aborted, or is
// hidden by Read.Hide. It must see the batches in order, because it tracks which producers are in an aborted
// transaction.
func (c *Chunk) hidden(b record.Batch) bool {
	for len(c.aborted) > 0 && c.aborted[0].FirstOffset <= b.LastOffset() {
		if c.aborting == nil {
			c.aborting = map[int64]bool{}
		}
		c.aborting[c.aborted[0].ProducerID] = true
		c.aborted = c.aborted[1:]
	}
	if m, ok := b.Marker(); ok && !m.Commit {
		delete(c.aborting, b.ProducerID)
	}
	if c.hide != nil && c.hide(b) {
		return true
	}
	aborted := b.Transactional() && c.aborting[b.ProducerID]
	return b.Control() || aborted
}

// offer visits a record unless it lies below Next, and moves Next past it if visit accepts it.
func (c *Chunk) offer(r *Record, visit func(*Record) bool) error {
	if r.Offset < c.Next {
		return nil
	}
	if r.Offset == math.MaxInt64 { // no offset could follow
		return record.ErrInvalid
	}
	c.skipTo(r.Offset)
	if !visit(r) {
		return errDeclined
	}
	c.Next = r.Offset + 1
	return nil
}
