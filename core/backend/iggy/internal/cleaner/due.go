package cleaner

import (
	"context"
	"math"
	"slices"

	"github.com/iggykafka/gateway/core/backend/internal/compaction"
	"github.com/iggykafka/gateway/core/topicconfig"
)

// dirtyPart describes a partition's dirty records, and decides when a pass over them is due. It caches
// their age and size, so that an idle partition costs no requests to Iggy.
type dirtyPart struct {
	from int64 // the first dirty offset
	// appended is when the first dirty record was appended, in ms since the epoch. It is known if dated is true.
	appended int64
	dated    bool
	// bytes is the size of the dirty records before the offset measured. The count may have stopped at
	// enough, so a value of at least enough is only a lower bound.
	measured, enough, bytes int64
	// keptSize is the mean size of the visible records before from, or 0 if unknown.
	keptSize int64
}

// end returns the offset up to which the log should be compacted now. That is the first dirty offset if no pass
// is due. done is the result of the last pass, and now is in ms since the epoch.
//
// Iggy's segments are not visible to the gateway. The dirty records count as Kafka's active segment until
// segment.ms or segment.bytes would have closed it.
func (d *dirtyPart) end(ctx context.Context, p Partition, extent Extent, done header, now int64, throttle *compaction.Throttle) (int64, error) {
	cfg := p.Settings().Config
	from := max(done.clean, extent.Start)
	if from >= extent.End {
		return from, nil
	}
	if d.from != from {
		*d = dirtyPart{from: from}
	}
	closed, err := d.fillsSegment(ctx, p.Log, &cfg, extent.End, now, throttle)
	if !closed {
		return from, err
	}

	kept := min(done.kept, from-extent.Start)
	// due applies Kafka's rules to a log of two segments: a clean one, and a dirty one up to end.
	due := func(end, cleanSize, dirtySize int64) bool {
		return compaction.Plan(cfg, now, from, slices.Values([]compaction.Segment{
			{Next: from, Size: cleanSize},
			{Next: end, Size: dirtySize, Created: d.appended, MaxTime: d.appended},
		})).Due
	}
	// The dirty ratio is first computed from numbers of records, which needs no request. If that is too low,
	// it is computed from bytes, which gives more if the dirty records are larger than the clean ones.
	dueUpTo := func(end int64) (bool, error) {
		if end <= from {
			return false, nil
		}
		if due(end, kept, end-from) {
			return true, nil
		}
		if d.keptSize == 0 && kept > 0 { // an earlier gateway made the last pass
			stored, err := p.Log.Size(ctx, extent.Start, from, math.MaxInt64, throttle)
			if err != nil {
				return false, err
			}
			d.keptSize = max(stored/(from-extent.Start), 1)
		}
		if err := d.measure(ctx, p.Log, end, math.MaxInt64, throttle); err != nil {
			return false, err
		}
		return due(end, kept*d.keptSize, d.bytes), nil
	}

	isDue, err := dueUpTo(extent.End)
	if !isDue {
		return from, err
	}
	if cfg.MinCompactionLagMs <= 0 {
		return extent.End, nil
	}
	// A pass has to leave out the youngest records, so it must be due without them too.
	end, err := cleanable(ctx, p, extent, now)
	if err != nil {
		return from, err
	}
	isDue, err = dueUpTo(end)
	if !isDue {
		return from, err
	}
	return end, nil
}

// fillsSegment reports whether the dirty records before end are old or large enough for Kafka to close their segment.
func (d *dirtyPart) fillsSegment(ctx context.Context, log Log, cfg *topicconfig.Config, end, now int64, throttle *compaction.Throttle) (bool, error) {
	if !d.dated {
		appended, found, err := log.FirstAppended(ctx, d.from, end)
		if err != nil || !found {
			return false, err
		}
		d.appended = appended
		d.dated = true
	}
	if now-d.appended >= compaction.SegmentMs(cfg) {
		return true, nil
	}
	if err := d.measure(ctx, log, end, cfg.SegmentBytes, throttle); err != nil {
		return false, err
	}
	return d.bytes >= cfg.SegmentBytes, nil
}

// cleanable returns the offset up to which a pass may compact the log. It stops before the first record
// that is younger than min.compaction.lag.ms.
func cleanable(ctx context.Context, p Partition, extent Extent, now int64) (int64, error) {
	lag := p.Settings().Config.MinCompactionLagMs
	if lag <= 0 {
		return extent.End, nil
	}
	young, err := p.Log.AppendedSince(ctx, now-lag+1)
	return min(extent.End, young), err
}

// measure sets d.bytes to the size of the dirty records before end. It may stop counting at enough.
func (d *dirtyPart) measure(ctx context.Context, log Log, end, enough int64, throttle *compaction.Throttle) error {
	isExact := d.bytes < d.enough
	if d.measured == end && (isExact || d.bytes >= enough) {
		return nil
	}
	bytes, err := log.Size(ctx, d.from, end, enough, throttle)
	if err == nil {
		d.measured, d.enough, d.bytes = end, enough, bytes
	}
	return err
}
