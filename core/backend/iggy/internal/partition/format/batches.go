package format

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"sync/atomic"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/batchcache"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/bounds"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/part"
	"github.com/iggykafka/gateway/core/backend/iggy/message"
	"github.com/iggykafka/gateway/core/record"
	"github.com/iggykafka/gateway/internal/storage/timesearch"
)

// maxFetchMessages limits the messages of a poll, whatever their size.
const maxFetchMessages = 10_000

// Batches is the Format that stores each batch as one message, as its producer compressed it.
//
// In this format the gateway assigns the offsets. That is a risk, because Iggy cannot reject a writer whose knowledge
// of the log is out of date, and which would assign the same offsets again. So each message names the position at
// which its writer expects it, and
//
//	a message "counts" only if it lies at that position, and no fence hides it.
//
// Readers skip all other messages, which makes every append conditional. A writer that knows all messages before a
// position also knows the offset there, and only one message can get that position. So the batches that count have
// ascending offsets. If another message takes the position first, the whole send is "displaced". Its writer then reads
// what came first, and plans the send again.
//
// The position alone would not suffice. A send that the gateway has given up can arrive late, and still find its
// position free. It then lies after a fence, which hides it, as in the record format.
//
// Readers, searches and recovery all apply this rule, so they agree on what counts without a stored index. seek.go has
// the searches for offsets and timestamps.
type Batches struct {
	Deps
	marks marks
	// recent is the basis of OffsetSize. It is nil until a batch has been written or read.
	recent atomic.Pointer[volume]

	refreshing refresher
}

func (f *Batches) Encode(_ context.Context, b record.Batch, _ message.Limits) (*driver.Run, int, error) {
	m, err := message.WrapBatch(b.Bytes, f.Stamps)
	if err != nil {
		return nil, 0, err
	}
	return driver.Encode(f.Layout, []message.Message{m}), 0, nil
}

func (f *Batches) Place(run *driver.Run, header *record.Batch, at message.Mark) (*driver.Run, message.Mark) {
	messages := run.Messages()
	if _, _, placed := message.UnwrapBatch(&messages[0]); placed {
		// This batch has been placed before, and may be in the log. A new ID keeps that copy from being taken for this
		// one.
		defer run.Release()
		messages[0].Header.Id = message.RandomID()
		run = driver.Encode(f.Layout, messages)
		messages = run.Messages()
	}
	message.PlaceBatch(&messages[0], at, header)
	return run, at.After(header)
}

func (*Batches) IsBatchFormat() bool { return true }

func (f *Batches) Appended(truncations int, first, next message.Mark, runs []*driver.Run) {
	f.Bounds.ObserveTail(truncations, next, 0)
	f.marks.addWritten(truncations, first)
	if next.Offset > first.Offset { // otherwise it is filler, which has no offsets
		f.sample(driver.Size(runs), next.Offset-first.Offset)
	}
}

func (*Batches) SkipEarlier(_ context.Context, at message.Position, _ int64) (to, again message.Position) {
	return at, bounds.PastEnd
}

func (*Batches) SkipHidden(_ batchcache.View, at message.Position) message.Position { return at }

func (*Batches) Offsets(m *message.Message) (first, next int64, ok bool) {
	b, _, ok := message.CountedBatch(m)
	return b.BaseOffset, b.LastOffset() + 1, ok
}

func (*Batches) Producer(m *message.Message) (_ record.Batch, hasFirst, ok bool) {
	b, _, ok := message.CountedBatch(m)
	b.Bytes = nil // so that the caller does not keep the whole response in memory
	return b, true, ok && b.ProducerID >= 0 && !b.Control()
}

func (*Batches) Transactional(m *message.Message) (record.Batch, bool) {
	b, _, ok := message.CountedBatch(m)
	return b, ok && b.Transactional()
}

func (f *Batches) Keys(ctx context.Context, m *message.Message, visit func(Keyed) bool) (bool, error) {
	if _, _, ok := message.UnwrapBatch(m); !ok {
		f.Bounds.ObserveNative() // so that the cleaner keeps its segment
	}
	return eachRecord(ctx, m, func(b *record.Batch, r *record.Record) bool {
		return visit(Keyed{Offset: b.BaseOffset + int64(r.OffsetDelta), Key: r.Key, Tombstone: r.Value == nil, Size: StoredSize(m) / int64(b.Count)})
	})
}

func (*Batches) Times(
	ctx context.Context, memory timesearch.Partition, m *message.Message, _ batchcache.View, least int64, visit func(offset, ms int64) bool,
) (bool, error) {
	b, _, ok := message.CountedBatch(m)
	if !ok || b.Count <= 0 || b.MaxTimestamp < least {
		return true, nil
	}
	decoder, err := memory.ReserveDecoder(ctx, b)
	if err != nil {
		return false, err
	}
	defer decoder.Release()
	more := true
	err = b.ReadTimes(ctx, func(delta int32, ms int64) bool {
		more = visit(b.BaseOffset+int64(delta), ms)
		return more
	})
	return more && err == nil, undecodable(&b, err)
}

var errStopped = errors.New("the visitor has stopped")

// eachRecord visits the records of a message that counts.
func eachRecord(ctx context.Context, m *message.Message, visit func(*record.Batch, *record.Record) bool) (more bool, err error) {
	b, _, ok := message.CountedBatch(m)
	if !ok || b.Count <= 0 {
		return true, nil
	}
	err = b.Read(ctx, math.MaxInt32, func(r *record.Record) error {
		if !visit(&b, r) {
			return errStopped
		}
		return nil
	})
	if errors.Is(err, errStopped) {
		return false, nil
	}
	return err == nil, undecodable(&b, err)
}

// undecodable translates the error of reading a stored batch's records.
func undecodable(b *record.Batch, err error) error {
	if errors.Is(err, record.ErrInvalid) {
		return fmt.Errorf("%w: the batch at offset %d: %w", backend.ErrStorage, b.BaseOffset, err)
	}
	return err
}

func (f *Batches) OffsetSize() float64 {
	if v := f.recent.Load(); v != nil {
		return v.bytes / v.offsets
	}
	// Without a sample, use the log's first message, if that is known to be a batch.
	if first := f.Bounds.Snapshot().First; first.After.Offset > first.Before.Offset {
		return max(1, float64(first.Size)/float64(first.After.Offset-first.Before.Offset))
	}
	return f.Sizes.Mean()
}

// volume holds decaying sums of the bytes and the offsets of recent batches. Unlike a mean of each batch's ratio, the
// ratio of these sums is hardly changed by one small batch, such as a marker.
type volume struct{ bytes, offsets float64 }

// sample adds batches to the estimate of OffsetSize. A batch that covers a wide gap counts for no more offsets than it
// has bytes, so that the estimate stays at least 1.
func (f *Batches) sample(bytes, offsets int64) {
	const kept = 0.75 // of the earlier sums
	v := volume{float64(bytes), float64(min(offsets, bytes))}
	if earlier := f.recent.Load(); earlier != nil {
		v = volume{v.bytes + kept*earlier.bytes, v.offsets + kept*earlier.offsets}
	}
	f.recent.Store(&v)
}

func (*Batches) SkipGaps(offset int64) (readable, until int64) { return offset, math.MaxInt64 }

func (f *Batches) Located(offset int64) bool {
	low, _ := f.marks.around(f.Bounds.Snapshot(), byOffset, offset)
	return low.Offset == offset
}

func (f *Batches) Fetch(ctx context.Context, at, until int64, count int) (driver.Polled, int64, error) {
	// The caller may have derived count from a much smaller size, such as that of a marker, so limit the bytes.
	bytes := min(float64(count)*f.OffsetSize(), bounds.SafePollBytes)
	response, next, err := f.fetch(ctx, at, until, bytes)
	if !errors.Is(err, backend.ErrOffsetOutOfRange) {
		return response, next, err
	}
	// Iggy has deleted the position at which the fetch began, but the batch may be at a later one. Find the new start.
	if err := f.Refresh(ctx); err != nil {
		return driver.Polled{}, at, err
	}
	return f.fetch(ctx, at, until, bytes)
}

// fetch polls about that many bytes, beginning with the batch that includes offset at. It leaves out filler, and the
// messages that do not count.
func (f *Batches) fetch(ctx context.Context, at, until int64, bytes float64) (driver.Polled, int64, error) {
	s := f.Bounds.Snapshot()
	if at < s.Head.Offset {
		return driver.Polled{}, at, part.OutOfRange(at, f.Bounds.VisibleAt(s))
	}
	from, next := f.marks.around(s, byOffset, at)
	// If only one message lies between the two known marks, it has the offset, and a search would only poll it twice.
	if next.Position != from.Position+1 {
		var err error
		if from, err = f.Locate(ctx, at); err != nil {
			return driver.Polled{}, at, err
		}
	}
	_, limit := f.marks.around(s, byOffset, until-1)
	for from.Position < limit.Position {
		count := RoundUp(f.batchesFor(bytes), int64(limit.Position-from.Position))
		response, next, err := f.Scanner.Fetch(ctx, from.Position, limit.Position, int(min(max(count, 1), maxFetchMessages)))
		if err != nil || next == from.Position {
			return driver.Polled{}, at, err
		}
		response.Messages = slices.DeleteFunc(response.Messages, func(m message.Message) bool {
			b, _, ok := message.CountedBatch(&m)
			return !ok || message.IsFiller(&b)
		})
		if len(response.Messages) > 0 {
			return f.keepBefore(s.TruncationCount, response, until)
		}
		response.Release()
		from.Position = next
		f.marks.addRead(s.TruncationCount, from) // so that later readers need not poll these messages again
	}
	return driver.Polled{}, limit.Offset, nil
}

// batchesFor returns how many batches to poll for a reader that has room for the given bytes.
//
// The reader cannot take a batch that fits only in part. While the cache has room, that batch is polled all the same,
// which saves the next read a round trip. Without room, as with many partitions, the cache would drop the batch before
// the next read, and every batch would be polled twice.
func (f *Batches) batchesFor(bytes float64) int64 {
	const (
		tolerance = 0.125 // both sizes are estimates, so a batch that nearly fits counts
		leftFree  = 8     // batches of room that are left for the partitions that are polled at the same time
	)
	mean := f.Sizes.Mean()
	if float64(f.AheadRoom()) >= bytes+leftFree*mean {
		return int64(math.Ceil(bytes / mean))
	}
	return int64(bytes/mean + tolerance)
}

// keepBefore drops the batches that begin at or after until, and returns the offset after the rest. It remembers the
// two marks at which the next read is likely to begin: after the last batch, and before it, in case it does not fit
// the response.
func (f *Batches) keepBefore(truncations int, response driver.Polled, until int64) (_ driver.Polled, next int64, _ error) {
	var first, last, end message.Mark
	var bytes int64
	for i := range response.Messages {
		b, before, _ := message.CountedBatch(&response.Messages[i])
		if i == 0 {
			first = before
		}
		if b.BaseOffset >= until {
			response.Messages = response.Messages[:i]
			break
		}
		last, end = before, before.After(&b)
		bytes += message.Size(&response.Messages[i])
	}
	if len(response.Messages) == 0 { // the batches before until are unreadable for good
		response.Release()
		return driver.Polled{}, first.Offset, nil
	}
	f.marks.addRead(truncations, last)
	f.marks.addRead(truncations, end)
	f.sample(bytes, max(end.Offset-first.Offset, 1))
	return response, end.Offset, nil
}

func (f *Batches) Build(ctx context.Context, messages []message.Message, want Want) (batches []batchcache.Batch, err error) {
	filter := Filter{Memory: f.Memory, State: want.View.Compacted, Until: math.MaxInt64}
	for i := range messages {
		b, _, _ := message.CountedBatch(&messages[i])
		if b, err = filter.Apply(ctx, b); err != nil {
			return nil, err
		}
		if b.Bytes != nil {
			bytes, buffer := f.buffers.Clone(b.Bytes)
			b, _, _ = record.Parse(bytes)
			b.SetLeaderEpoch(want.History.At(b.LastOffset()))
			batches = append(batches, batchcache.Batch{Batch: b, Buffer: buffer})
		}
	}
	return batches, nil
}
