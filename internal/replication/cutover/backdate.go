package cutover

import (
	"context"
	"slices"

	"github.com/iggykafka/gateway/internal/replication/engine/assess"
	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
	"github.com/iggykafka/gateway/internal/replication/engine/observe"
	"github.com/iggykafka/gateway/internal/topics/recordage"
)

// The embedded store keeps a segment for a week after its last write, if retention.ms is at least that long. A copy is
// written later than its original, so it would stay longer, and the disk would need room for another week of records.
//
// Kafka goes by timestamps alone, so a mirror of Kafka can do the same without losing what its source keeps. A mirror
// of a gateway cannot: its source may be keeping a backfill.

// backdate lets a mirror of Kafka expire when its original would. It returns only a fatal error, because any other
// only keeps records longer.
func (f *finisher) backdate(ctx context.Context, t *observe.Topic) error {
	if f.run.Profile.Iggy || !recordage.KeepsForAWeek(t.SourceConfigs.Value.Effective.Retention("retention.ms")) {
		return nil
	}
	ofKafka, err := f.sourceIsKafka(ctx)
	if ofKafka {
		err = f.backdatePartitions(ctx, t)
	}
	if cluster.IsFatal(ctx, err) {
		return err
	}
	if err != nil {
		f.run.Findings.Add(assess.Warning, t.Name, "its copied records may stay up to a week longer than on the source, so the disk needs room for them: %v", err)
	}
	return nil
}

// sourceIsKafka asks the source's brokers once. It returns an error if none of them responds.
func (f *finisher) sourceIsKafka(ctx context.Context) (bool, error) {
	if f.sourceBrokers == nil {
		brokers, err := f.pair.Source.DescribeBrokers(ctx, f.run.Snapshot.SourceMetadata.Brokers, cluster.GatewayTraits)
		if err != nil || len(brokers) == 0 {
			return false, err
		}
		f.sourceBrokers = brokers
	}
	i := slices.IndexFunc(f.sourceBrokers, func(b cluster.BrokerConfigs) bool { return b.Err == nil })
	if i < 0 {
		return false, f.sourceBrokers[0].Err
	}
	return f.sourceBrokers[i].Effective.AreOfKafka(), nil
}

func (f *finisher) backdatePartitions(ctx context.Context, t *observe.Topic) error {
	var imports []cluster.Import
	for _, p := range t.Partitions {
		imports = append(imports, cluster.Import{Ref: p.TargetRef(), MirrorSource: t.MirrorSource, ExpectedEnd: p.TargetBounds.Value.End, Backdate: true})
	}
	for _, result := range f.pair.Target.Import(ctx, imports) {
		if result.Err != nil {
			return result.Err
		}
	}
	return nil
}
