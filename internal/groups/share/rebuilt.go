package share

import (
	"context"
	"errors"
	"slices"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/record"
	"github.com/iggykafka/gateway/internal/groups/share/window"
)

// Batches that the backend has built
//
// A member normally acquires whole batches, which are as large as their producers made them. In Iggy's
// record format, the backend may merge records that were produced one at a time. A worker that asks for
// one slow job would get dozens, and their locks would expire. On such topics, a member that has lowered
// its limit therefore acquires no more than that. It is also sent only those records, or a batch would
// count against its quota once for each job.

// defaultMaxRecords is the default of max.poll.records. A member with that limit or more wants throughput.
const defaultMaxRecords = 500

// rebuildsBatches reports whether a partition's batches may be larger than those that were produced. The
// caller holds p.reading.
func (s *Service) rebuildsBatches(ctx context.Context, p *partition) (bool, error) {
	if p.rebuilt == nil { // a topic's format never changes
		rebuilt := false
		if _, hasFormats := backend.As[backend.TopicFormats](s.store); hasFormats {
			topic, err := s.store.TopicByID(ctx, p.Topic)
			if err != nil {
				return false, err
			}
			rebuilt = !topic.Config.BatchFormat
		}
		p.rebuilt = &rebuilt
	}
	return *p.rebuilt, nil
}

// trimmer removes the records that a member has not acquired from its batches.
type trimmer struct {
	memory  workMemory
	builder record.Builder
}

// trim overwrites whole batches with their trimmed versions, and returns those.
func (t *trimmer) trim(ctx context.Context, batches []byte, acquired []window.Delivered) []byte {
	size := 0
	for rest := batches; len(rest) > 0; {
		b, after, err := record.Parse(rest)
		if err != nil { // describe has parsed them before
			return batches[:size+copy(batches[size:], rest)]
		}
		size += copy(batches[size:], t.trimBatch(ctx, b, acquired))
		rest = after
	}
	return batches[:size:size]
}

// The errors that end the reading of a batch.
var (
	errAllCopied = errors.New("no later record is acquired")
	errNoMemory  = errors.New("no memory for the records")
)

// trimBatch returns the batch itself if it cannot make it smaller. The member then skips the other records.
func (t *trimmer) trimBatch(ctx context.Context, b record.Batch, acquired []window.Delivered) []byte {
	whole := window.Range{First: b.BaseOffset, Last: b.LastOffset()}
	var (
		wanted []window.Range
		count  int64
	)
	for _, d := range acquired {
		if part := d.Intersect(whole); part.Len() > 0 {
			wanted = append(wanted, part)
			count += part.Len()
		}
	}
	// A new checksum must not hide damage from the member.
	if count >= int64(b.Count) || !b.ValidCRC() || !t.memory.ensure(ctx, b.DecoderMemory()) {
		return b.Bytes
	}
	t.builder.Begin(nil, record.Start{BaseOffset: b.BaseOffset, BaseTimestamp: b.BaseTimestamp, Codec: b.Codec(), Transactional: b.Transactional()})
	err := t.copyRecords(ctx, b, wanted)
	trimmed, _, parseErr := record.Parse(t.builder.Finish(-1))
	if err != nil || parseErr != nil || len(trimmed.Bytes) >= len(b.Bytes) {
		return b.Bytes
	}
	trimmed.SetLeaderEpoch(b.LeaderEpoch)
	trimmed.SetProducer(b.ProducerID, b.ProducerEpoch, b.BaseSequence)
	if b.LogAppendTime() {
		trimmed.SetLogAppendTime(b.MaxTimestamp)
	}
	return trimmed.Bytes
}

// copyRecords adds a batch's records in some ascending ranges to the builder. It decodes none after them.
func (t *trimmer) copyRecords(ctx context.Context, b record.Batch, wanted []window.Range) error {
	decoder := b.DecoderMemory()
	err := b.Read(ctx, maxScannedRecord, func(r *record.Record) error {
		offset := b.BaseOffset + int64(r.OffsetDelta)
		next := slices.IndexFunc(wanted, func(part window.Range) bool { return offset <= part.Last })
		if next < 0 {
			return errAllCopied
		}
		wanted = wanted[next:]
		if offset < wanted[0].First {
			return nil
		}
		// The builder's buffer grows in steps, and a compressed batch needs a second one.
		if !t.memory.ensure(ctx, decoder+3*int64(t.builder.Size()+record.RecordSize(r))) {
			return errNoMemory
		}
		t.builder.Add(r)
		return nil
	})
	if errors.Is(err, errAllCopied) {
		return nil
	}
	return err
}
