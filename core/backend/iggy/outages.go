package iggy

import (
	"context"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/internal/health/fullness"
	"github.com/iggykafka/gateway/internal/health/problem"
)

// reporter is the part of a Store that tells the gateway's health checks which partitions cannot take or serve records.
// It does not report an unreachable server, which is normal during a failover. Store.Healthy reports that.
type reporter struct{ of *Store }

var (
	_ problem.Source       = (*Store)(nil)
	_ problem.Prober       = (*Store)(nil)
	_ problem.StartAuditor = (*Store)(nil)
	_ fullness.Reporter    = (*Store)(nil)
)

// Outages implements problem.Source.
func (r reporter) Outages() []problem.Outage {
	if r.of.serving() != nil {
		return nil
	}
	return r.of.logs.Outages()
}

// UnauditedStarts implements problem.StartAuditor.
func (r reporter) UnauditedStarts() []backend.Partition {
	if r.of.serving() != nil {
		return []backend.Partition{problem.AllPartitions}
	}
	return r.of.logs.UnauditedStarts()
}

// DamagedPartitions returns the partitions of this gateway in which a read has met records that
// cannot be read. It does no I/O.
func (r reporter) DamagedPartitions() (ids []backend.Partition) {
	for _, o := range r.Outages() {
		if o.Kind == problem.UnreadableRecords {
			ids = append(ids, o.Partition)
		}
	}
	return ids
}

// KnownTopics implements problem.Source.
func (r reporter) KnownTopics() (topics []backend.Topic) {
	if r.of.state.Load() != stateUp {
		return nil
	}
	for _, t := range r.of.catalog.Cached() {
		topics = append(topics, t.Info)
	}
	return topics
}

// outageResends is the most resends in a row that an outage of the server can explain. Each resend follows a poll that
// has succeeded, so more of them mean that the server responds to polls, and only writes fail.
const outageResends = 4

// ProbeWrite implements problem.Prober. It cannot try a write, because every send to Iggy leaves a message behind. So
// it reports how the partition's last sends have gone.
func (r reporter) ProbeWrite(ctx context.Context, id backend.Partition) error {
	p, err := r.of.partition(ctx, id)
	switch {
	case err != nil:
		return err
	case p.ResendCount.Load() > outageResends:
		return problem.ErrOnlyWritesFail
	case p.SendFailed.Load():
		return problem.ErrUntested
	}
	return nil
}

// Fullness implements fullness.Reporter. Only the holder of the journal knows its size.
func (r reporter) Fullness() fullness.Ratios {
	if r.of.serving() != nil {
		return nil
	}
	o := r.of.owner.Load()
	if o == nil {
		return nil
	}
	return o.groups.Fullness()
}

// MeasureOffsets implements fullness.OffsetMeter.
func (r reporter) MeasureOffsets(ctx context.Context) (fullness.OffsetSpace, error) {
	o, err := r.of.owning(ctx)
	if err != nil {
		return fullness.OffsetSpace{}, err
	}
	return o.groups.MeasureOffsets(), nil
}
