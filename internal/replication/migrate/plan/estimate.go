package plan

import (
	"context"
	"slices"

	"github.com/iggykafka/gateway/core/record"
	"github.com/iggykafka/gateway/core/topicconfig"
	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
	"github.com/iggykafka/gateway/internal/replication/engine/observe"
)

const (
	// samples is the number of equal parts into which a topic is divided. The first records of each part are measured.
	samples = 16
	// sampleBytes limits a sample, before compression.
	sampleBytes = 128 << 10
)

// estimate predicts the bytes that the uncopied records of a topic will take on the target. The source's size says
// little about that, because Iggy's record format does not compress.
type estimate struct {
	planned *PlannedTopic
	samples []*sample
	err     error // of the sample that could not be read
}

// newEstimate spreads the samples evenly over the offsets that are left to copy, as if the partitions were one log.
// With 1600 offsets left, a sample begins every 100.
func newEstimate(t *observe.Topic, planned *PlannedTopic) *estimate {
	e := &estimate{planned: planned}
	part := max(1, (t.Lag()+samples-1)/samples)
	skip := int64(0) // from the start of a partition to the next sample
	for _, partition := range t.Partitions {
		offset, bounds := partition.SourcePosition()+skip, partition.SourceBounds.Value
		for ; offset < bounds.End; offset += part {
			e.samples = append(e.samples, &sample{
				from:     cluster.Read{Ref: partition.SourceRef(), Offset: offset},
				end:      min(offset+part, bounds.LastStable),
				weight:   float64(min(part, bounds.End-offset)),
				byRecord: planned.Format == topicconfig.FormatRecord,
			})
		}
		skip = min(offset-bounds.End, part)
	}
	return e
}

// bytes returns the estimate, once the samples have been read: their weighted average size per offset, times the
// offsets that are left.
func (e *estimate) bytes() int64 {
	var bytes, measured float64
	for _, s := range e.samples {
		if offsets := s.end - s.from.Offset; offsets > 0 {
			bytes += s.weight * float64(s.size) / float64(offsets)
			measured += s.weight
		}
	}
	return int64(bytes / max(1, measured) * float64(e.planned.Offsets))
}

// readSamples reads the samples of several topics in shared fetches: the first of each topic, then the second, and so
// on. It returns only a fatal error.
func readSamples(ctx context.Context, source *cluster.Cluster, estimates []*estimate) error {
	left := slices.Clone(estimates)
	for round := 0; len(left) > 0; round++ {
		left = slices.DeleteFunc(left, func(e *estimate) bool { return e.err != nil || round == len(e.samples) })
		ranges := make([]cluster.Range, len(left))
		for i, e := range left {
			s := e.samples[round]
			ranges[i] = cluster.Range{From: s.from, End: s.end, Visit: s.add}
		}
		for i, err := range source.ScanEach(ctx, ranges, cluster.Committed) {
			if cluster.IsFatal(ctx, err) {
				return err
			}
			left[i].err = err
			left[i].samples[round].finish()
		}
	}
	return nil
}

// sample measures the first records of one part of a topic.
type sample struct {
	from     cluster.Read
	end      int64   // the offset after the sample; add lowers it to the first record that does not fit
	weight   float64 // the number of offsets in the part
	byRecord bool    // the target stores each record as an Iggy message

	batch *record.Builder // nil before the first record, and after finish
	count int32
	size  int // on the target
}

// add takes the next record, unless the sample is full.
func (s *sample) add(r *cluster.Record) (more bool) {
	switch {
	case s.count == 0:
		s.batch = new(record.Builder)
		s.batch.Begin(nil, record.Start{Codec: r.Codec})
	case s.batch == nil: // the sample is full
		s.end = r.Offset
		return false
	}
	s.batch.Add(&record.Record{OffsetDelta: s.count, Key: r.Key, Value: r.Value, Headers: r.Headers})
	s.count++
	s.size += iggySize(r)
	if s.batch.Size() > sampleBytes {
		s.finish() // at once, so that the samples of many topics do not each hold a huge record
	}
	return true
}

// finish sets the size, and releases the records.
func (s *sample) finish() {
	if s.batch != nil && !s.byRecord {
		s.size = len(s.batch.Finish(-1))
	}
	s.batch = nil
}

// iggySize returns about the size of a record as an Iggy message, in which the key, each header, the
// codec and the layout's version are user headers.
func iggySize(r *cluster.Record) int {
	const messageHeader, userHeader = 48, 18
	const writerHeaders = 54 // kafka.d and kafka.w, which every message has on Iggy 0.10
	headers := 1 + r.Headers.Len()
	if r.Key != nil {
		headers++
	}
	if r.Codec != record.None {
		headers++
	}
	return messageHeader + writerHeaders + headers*userHeader + r.Size()
}
