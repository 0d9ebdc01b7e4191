package cleaner

import (
	"context"
	"math"
	"slices"

	"github.com/iggykafka/gateway/core/backend/internal/compaction"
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

// end returns the offset up to which the log should be compacted now. That is the
// first dirty offset if no pass is due.
//
// Iggy's segments are not visible to the gateway. The dirty records count as Kafka's
// active segment until segment.ms or segment.bytes would have closed it.
func (d *dirtyPart) end(ctx context.Context, p Partition, extent Extent, done header, now int64, throttle *compaction.Throttle) (_ int64, err error) {
	cfg, from := p.Settings().Config, max(done.clean, extent.Start)
	if from >= extent.End {
		return from, nil
	}
	if d.from != from {
		*d = dirtyPart{from: from}
	}
	if !d.dated {
		d.appended, d.dated, err = p.Log.FirstAppended(ctx, from, extent.End)
		if d.dated = d.dated && err == nil; !d.dated {
			return from, err
		}
	}
	if now-d.appended < compaction.SegmentMs(&cfg) {
		if err := d.measure(ctx, p.Log, extent.End, cfg.SegmentBytes, throttle); err != nil || d.bytes < cfg.SegmentBytes {
			return from, err
		}
	}
	kept := min(done.kept, from-extent.Start)
	due := func(end, cleanSize, dirtySize int64) bool {
		return compaction.Plan(cfg, now, from, slices.Values([]compaction.Segment{
			{Next: from, Size: cleanSize},
			{Next: end, Size: dirtySize, Created: d.appended, MaxTime: d.appended},
		})).Due
	}
	// The dirty ratio is first computed from numbers of records, which needs no request. If that is too low,
	// it is computed from bytes, which gives more if the dirty records are larger than the clean ones.
	dueUpTo := func(end int64) (bool, error) {
		if end <= from || due(end, kept, end-from) {
			return end > from, nil
		}
		if d.keptSize == 0 && kept > 0 { // an earlier gateway made the last pass
			stored, err := p.Log.Size(ctx, extent.Start, from, math.MaxInt64, throttle)
			if err != nil {
				return false, err
			}
			d.keptSize = max(stored/(from-extent.Start), 1)
		}
		err := d.measure(ctx, p.Log, end, math.MaxInt64, throttle)
		return err == nil && due(end, kept*d.keptSize, d.bytes), err
	}
	end := extent.End
	isDue, err := dueUpTo(end)
	if isDue && cfg.MinCompactionLagMs > 0 {
		if end, err = cleanable(ctx, p, extent, now); err != nil {
			return from, err
		}
		if isDue, err = dueUpTo(end); err != nil {
			return from, err
		}
	}
	if !isDue {
		return from, err
	}
	return end, nil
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
	if d.measured == end && (d.bytes < d.enough || d.bytes >= enough) {
		return nil
	}
	bytes, err := log.Size(ctx, d.from, end, enough, throttle)
	if err == nil {
		d.measured, d.enough, d.bytes = end, enough, bytes
	}
	return err
}
