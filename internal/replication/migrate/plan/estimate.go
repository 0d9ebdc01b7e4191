package plan

import (
	"context"

	"github.com/iggykafka/gateway/core/record"
	"github.com/iggykafka/gateway/core/topicconfig"
	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
	"github.com/iggykafka/gateway/internal/replication/engine/observe"
)

const (
	// samples is the number of equal parts of a topic whose first records are measured.
	samples = 16
	// sampleBytes limits a sample, before compression.
	sampleBytes = 128 << 10
)

// estimate returns the bytes that the rest of a topic will take on the target. The source's size says
// little about that, because Iggy's record format does not compress.
func (p *planner) estimate(ctx context.Context, t *observe.Topic, format string) (int64, error) {
	total := t.Lag()
	part := max(1, (total+samples-1)/samples)
	var bytes, measured float64
	skip := int64(0) // from the start of a partition to the next sample
	for _, partition := range t.Partitions {
		offset, bounds := partition.SourcePosition()+skip, partition.SourceBounds.Value
		for ; offset < bounds.End; offset += part {
			size, offsets, err := p.sample(ctx, cluster.Read{Ref: partition.SourceRef(), Offset: offset}, min(offset+part, bounds.LastStable), format)
			if err != nil {
				return 0, err
			}
			if weight := float64(min(part, bounds.End-offset)); offsets > 0 {
				bytes, measured = bytes+weight*float64(size)/float64(offsets), measured+weight
			}
		}
		skip = min(offset-bounds.End, part)
	}
	return int64(bytes / max(1, measured) * float64(total)), nil
}

// sample returns the size on the target of the first records before end, and how many offsets they span.
func (p *planner) sample(ctx context.Context, from cluster.Read, end int64, format string) (size int, offsets int64, err error) {
	var (
		b     record.Builder
		count int32
	)
	offsets = end - from.Offset
	err = p.Source.ScanFew(ctx, from, end, func(r *cluster.Record) bool {
		if count == 0 {
			b.Begin(nil, record.Start{Codec: r.Codec})
		} else if b.Size() > sampleBytes {
			offsets = r.Offset - from.Offset
			return false
		}
		b.Add(&record.Record{OffsetDelta: count, Key: r.Key, Value: r.Value, Headers: r.Headers})
		count, size = count+1, size+iggySize(r)
		return true
	})
	if count > 0 && format != topicconfig.FormatRecord {
		size = len(b.Finish(-1))
	}
	return size, offsets, err
}

// iggySize returns about the size of a record as an Iggy message, in which the key, each header, the
// codec and the layout's version are user headers.
func iggySize(r *cluster.Record) int {
	const messageHeader, userHeader = 64, 18
	headers := 1 + r.Headers.Len()
	if r.Key != nil {
		headers++
	}
	if r.Codec != record.None {
		headers++
	}
	return messageHeader + headers*userHeader + r.Size()
}
