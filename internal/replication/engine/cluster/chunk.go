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
	// Codec is that of the record's batch.
	Codec record.Codec
}

// Size returns the bytes of the key, the value and the headers.
func (r *Record) Size() int { return len(r.Key) + len(r.Value) + r.Headers.Bytes() }

// Chunk is what one fetch returned for a partition. It decompresses one record at a time, so its
// memory does not depend on the compression ratio.
type Chunk struct {
	// Next is the offset from which to go on: every record before it has been visited.
	Next int64
	// End is the offset up to which the partition could be read.
	End int64
	// PassedGap says that Next has passed an offset whose record was removed. Markers and aborted
	// records do not count.
	PassedGap bool
	// DropsOldTombstones says that the broker may count delete.retention.ms from when a tombstone was
	// written, and not from the compaction that removed its key's values (KIP-534).
	DropsOldTombstones bool

	fetch    func(context.Context, int64) Fetched // the partition from another offset
	hide     func(record.Batch) bool
	huge     HugeRecords
	batches  []byte
	aborted  []kmsg.FetchResponseTopicPartitionAbortedTransaction // those that begin later, in order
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

// The start of a batch is the same in all message formats.
const (
	atLength   = 8
	atMagic    = 16
	logPrefix  = 12
	maxDecoded = 1 << 30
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

// Cut drops the batches from an offset on, which must be one at which a batch began.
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

// Peek is Each, but leaves the chunk as it is.
func (c *Chunk) Peek(ctx context.Context, visit func(*Record) bool) error {
	view := *c
	view.aborting = maps.Clone(c.aborting)
	return view.Each(ctx, visit)
}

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
	// Offset is the first that was not read. Next is the one after the batch, as far as its header tells.
	Offset, Next int64
	Format       byte
	Cause        error
}

func (e *BatchError) Error() string {
	return fmt.Sprintf("the batch at offset %d (message format %d) cannot be read: %v", e.Offset, e.Format, e.Cause)
}

func (e *BatchError) Unwrap() error { return e.Cause }

// eachOfFirst is Each for the first batch. It reports whether it has visited all of that.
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

// EachToEnd is Each, but fetches more of the partition until it has reached End.
func (c *Chunk) EachToEnd(ctx context.Context, visit func(*Record) bool) error {
	for end, fetched := c.End, int64(-1); ; {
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
			more.Chunk.PassedGap = c.PassedGap
			*c = *more.Chunk
		}
	}
}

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
			err := c.offer(&out, visit)                                  // which skips the records that it has seen
			out.Key, out.Value, out.Headers = nil, nil, record.Headers{} // a huge record must not outlive its turn
			return err
		}); err != nil {
			return err
		}
	}
	if hidden {
		c.skipTo(b.BaseOffset)
		c.Next = max(c.Next, b.LastOffset()+1)
	}
	c.skipTo(b.LastOffset() + 1)
	return nil
}

// skipTo passes offsets that have no record.
func (c *Chunk) skipTo(offset int64) {
	if offset > c.Next {
		c.Next, c.PassedGap = offset, true
	}
}

// hidden follows the transactions, and reports whether a batch is a marker or aborted.
func (c *Chunk) hidden(b record.Batch) bool {
	for len(c.aborted) > 0 && c.aborted[0].FirstOffset <= b.LastOffset() {
		if c.aborting == nil {
			c.aborting = map[int64]bool{}
		}
		c.aborting[c.aborted[0].ProducerID], c.aborted = true, c.aborted[1:]
	}
	if m, ok := b.Marker(); ok && !m.Commit {
		delete(c.aborting, b.ProducerID)
	}
	return c.hide != nil && c.hide(b) || b.Control() || b.Transactional() && c.aborting[b.ProducerID]
}

func (c *Chunk) offer(r *Record, visit func(*Record) bool) error {
	if r.Offset < c.Next {
		return nil
	}
	if r.Offset == math.MaxInt64 { // no offset could follow
		return record.ErrInvalid
	}
	if c.skipTo(r.Offset); !visit(r) {
		return errDeclined
	}
	c.Next = r.Offset + 1
	return nil
}
