package cluster

import (
	"context"
	"math"

	"github.com/iggykafka/gateway/core/record"
	"github.com/iggykafka/gateway/internal/replication/mirror"
)

// Batches builds the record batches of one import request from fetched chunks. A mirror's log must have no holes, so
// offsets without a committed record are covered by empty batches. The zero value is empty.
type Batches struct {
	// Bytes are the batches of all partitions of one request.
	Bytes []byte

	builder record.Builder
	end     int64 // the offset after the batches so far, in the partition that is being added
	records int64 // how many records those batches have
}

// maxRebuilt limits the size of a rebuilt batch. It is below the 1 MiB that consumers fetch by default.
const maxRebuilt = 1_000_000

// Add moves a chunk's committed batches to b, until b has about limit bytes. If b is empty, it takes a batch of any
// size. It returns the added batches, which cover every offset from the offset from up to the chunk's Next, and the
// number of records in them.
func (b *Batches) Add(ctx context.Context, c *Chunk, from int64, limit int) (added []byte, records int64, err error) {
	at := len(b.Bytes)
	b.end, b.records = from, 0
	for raw := c.first(); raw != nil; raw = c.first() {
		fits := len(b.Bytes) == 0 || len(b.Bytes)+len(raw) <= limit
		if !fits {
			break
		}
		if err := b.addFirst(ctx, c, raw, min(limit/2, maxRebuilt)); err != nil {
			b.Bytes = b.Bytes[:at]
			return nil, 0, err
		}
	}
	b.Bytes = mirror.AppendGap(b.Bytes, b.end, c.Next)
	return b.Bytes[at:], b.records, nil
}

// addFirst adds the chunk's first batch, raw. It normally copies the batch without decoding it. A batch that has an old
// format, begins before the chunk's Next, or has no record for a consumer goes through rebuild instead.
func (b *Batches) addFirst(ctx context.Context, c *Chunk, raw []byte, rebuildLimit int) error {
	batch, _, err := record.Parse(raw)
	if err != nil || batch.BaseOffset < c.Next || batch.Count == 0 || c.hidden(batch) {
		return b.rebuild(ctx, c, raw, batch.LogAppendTime() || messageHasLogAppendTime(raw), rebuildLimit)
	}
	b.Bytes = mirror.AppendGap(b.Bytes, b.end, batch.BaseOffset)
	b.Bytes, err = mirror.AppendBatch(b.Bytes, batch)
	if err != nil {
		return err
	}
	fewerRecordsThanOffsets := c.Next+int64(batch.Count) <= batch.LastOffset()
	c.CrossedGap = c.CrossedGap || fewerRecordsThanOffsets
	c.Next, c.batches = batch.LastOffset()+1, c.batches[len(raw):]
	b.end = c.Next
	b.records += int64(batch.Count)
	return nil
}

// rebuild decodes the chunk's first batch, and adds a new batch with the records that a consumer would get, if there
// are any. The records that exceed limit stay in the chunk.
func (b *Batches) rebuild(ctx context.Context, c *Chunk, raw []byte, logAppendTime bool, limit int) error {
	start := record.Start{BaseOffset: -1, LogAppendTime: logAppendTime} // -1 until the first record
	_, err := c.eachOfFirst(ctx, raw, func(r *Record) bool {
		room := limit
		if start.BaseOffset < 0 {
			start.BaseOffset, start.BaseTimestamp, start.Codec = r.Offset, r.Timestamp, r.Codec
			b.builder.Begin(mirror.AppendGap(b.Bytes, b.end, r.Offset), start)
			room = math.MaxInt // the first record may have any size
		}
		delta := r.Offset - start.BaseOffset
		if delta > math.MaxInt32 {
			return false
		}
		next := record.Record{
			OffsetDelta: int32(delta & math.MaxInt32), TimestampDelta: r.Timestamp - start.BaseTimestamp,
			Key: r.Key, Value: r.Value, Headers: r.Headers,
		}
		if !b.builder.AddWithin(&next, room) {
			return false
		}
		b.end = r.Offset + 1
		b.records++
		return true
	})
	if err != nil || start.BaseOffset < 0 {
		return err
	}
	b.Bytes = b.builder.Finish(-1)
	return nil
}
