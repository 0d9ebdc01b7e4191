package format

import (
	"context"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/batchcache"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/message"
	"github.com/iggykafka/gateway/core/record"
	"github.com/iggykafka/gateway/internal/storage/timesearch"
)

// Records is the Format that native clients share with Kafka clients. Every message is one record, and its position is
// its offset. So Iggy assigns the offsets, and most methods of Locator have nothing to do.
type Records struct {
	Deps
	written latestWrites
}

func offsetOf(m *message.Message) int64 { return int64(message.PositionOf(m)) }

func markAt(offset int64) message.Mark {
	return message.Mark{Position: message.Position(offset), Offset: offset}
}

func (f *Records) Encode(ctx context.Context, b record.Batch, limits message.Limits) (*driver.Run, int, error) {
	limits.WriterEpoch = f.Stamps
	return driver.EncodeBatch(ctx, f.Layout, b, limits)
}

func (*Records) Place(run *driver.Run, header *record.Batch, at message.Mark) (*driver.Run, message.Mark) {
	if header.LogAppendTime() {
		run.SetAppendTime(header.MaxTimestamp)
	}
	return run, markAt(at.Offset + int64(header.Count))
}

func (*Records) IsBatchFormat() bool           { return false }
func (*Records) Refresh(context.Context) error { return nil }

func (*Records) Locate(_ context.Context, offset int64) (message.Mark, error) {
	return markAt(offset), nil
}

func (*Records) OffsetAt(_ context.Context, at message.Position) (int64, error) {
	return int64(at), nil
}

func (*Records) SurvivingEnd(_ context.Context, end message.Position) (message.Mark, error) {
	return markAt(int64(end)), nil
}

func (*Records) TimeFloor(context.Context, int64) (message.Position, error) { return 0, nil }

func (*Records) SkipHidden(v batchcache.View, at message.Position) message.Position {
	return message.Position(v.Compacted.NextVisible(int64(at)))
}

func (*Records) Offsets(m *message.Message) (first, next int64, ok bool) {
	return offsetOf(m), offsetOf(m) + 1, true
}

func (f *Records) Producer(m *message.Message) (_ record.Batch, hasFirst, ok bool) {
	id, epoch, sequence, hasFirst, ok := message.ParseID(m.Header.Id)
	ok = ok && message.FromGateway(m) && !f.Hidden.FenceList().IsCopy(m)
	return record.Batch{BaseOffset: offsetOf(m), ProducerID: id, ProducerEpoch: epoch, BaseSequence: sequence}, hasFirst, ok
}

func (f *Records) Transactional(m *message.Message) (record.Batch, bool) {
	b, ok := message.Transactional(m)
	return b, ok && !f.Hidden.FenceList().IsCopy(m)
}

func (*Records) Keys(_ context.Context, m *message.Message, visit func(Keyed) bool) (bool, error) {
	k := Keyed{Offset: offsetOf(m), Size: StoredSize(m)}
	// A message in an unknown layout counts as having no key, so it is never hidden.
	var decoded message.Record
	if message.Decode(m, &decoded) == nil {
		k.Key, k.Tombstone = decoded.Key, decoded.Value == nil
	}
	return visit(k), nil
}

func (*Records) Times(_ context.Context, _ timesearch.Partition, m *message.Message, v batchcache.View, _ int64, visit func(offset, ms int64) bool) (bool, error) {
	ms, err := message.Timestamp(m, v.LogAppendTime)
	return err != nil || visit(offsetOf(m), ms), nil // consumers skip an unreadable message too
}

func (f *Records) OffsetSize() float64 { return f.Sizes.Mean() }

func (f *Records) SkipGaps(offset int64) (readable, until int64) {
	first, next := f.Hidden.Gaps.After(message.Position(offset))
	return int64(first), int64(next)
}

func (*Records) Located(int64) bool { return true }

func (f *Records) Fetch(ctx context.Context, at, until int64, count int) (driver.Polled, int64, error) {
	response, next, err := f.Scanner.Fetch(ctx, message.Position(at), message.Position(until), count)
	return response, int64(next), err
}
