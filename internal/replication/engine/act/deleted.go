package act

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/internal/replication/engine/assess"
	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
	"github.com/iggykafka/gateway/internal/replication/engine/observe"
	"github.com/iggykafka/gateway/internal/replication/engine/pair"
	"github.com/iggykafka/gateway/internal/replication/mirror"
)

// expireDeleted applies retention.ms to the mirrors of deleted topics. A mirror has no retention of its
// own, and these have no source to follow. They do not grow, so they stay within retention.bytes.
func expireDeleted(ctx context.Context, p *pair.Pair, s *observe.Snapshot) (failures []assess.Finding, _ error) {
	names := slices.Clone(s.Vanished)
	for _, t := range s.Topics {
		if t.Recreated() {
			names = append(names, t.Name)
		}
	}
	target := p.Target.Within(objectRetries)
	described, err := target.Describe(ctx, kmsg.ConfigResourceTypeTopic, names)
	for name, d := range described {
		topic, failed := s.Target.Topics[name], d.Err
		source, retention := d.Configs[mirror.SourceConfig], d.Configs.Retention("retention.ms")
		if copied := p.CopyOf(topic); copied != nil && source != "" && retention >= 0 {
			cutoff := time.Now().UnixMilli() - retention
			failed = expire(ctx, target, topic, source, cutoff, 0 < copied.Complete && copied.Complete < cutoff)
		}
		if cluster.Fatal(ctx, failed) {
			return nil, failed
		} else if importRefused(failed) {
			failures = append(failures, assess.Finding{Severity: assess.Error, Subject: name, Message: "its retention cannot be applied: " + failed.Error()})
		}
	}
	return failures, err
}

// expire deletes a mirror's records before the first whose timestamp has reached the cutoff. The age of
// records without a timestamp is known only if a later one has expired, or the whole copy is that old.
func expire(ctx context.Context, target *cluster.Cluster, t cluster.Topic, source string, cutoff int64, old bool) error {
	partitions := t.Partitions()
	bounds, failed, err := target.EachBounds(ctx, partitions)
	if err != nil || cutoff <= 0 {
		return err
	}
	firstFrom := func(timestamp int64) []cluster.Listed {
		lookups := make([]cluster.Lookup, len(partitions))
		for i, p := range partitions {
			lookups[i] = cluster.Lookup{Partition: p, Timestamp: timestamp}
		}
		return target.ListOffsets(ctx, lookups, cluster.Uncommitted)
	}
	var imports []cluster.Import
	oldest, kept := firstFrom(0), firstFrom(cutoff)
	for i, p := range partitions {
		b, start := bounds[p], kept[i].Offset
		if start < 0 {
			start = b.End
		}
		ageKnown := old || 0 <= oldest[i].Offset && oldest[i].Offset < start
		if unknown := errors.Join(failed[p], oldest[i].Err, kept[i].Err); unknown != nil {
			err = unknown
		} else if start > b.Start && ageKnown {
			imports = append(imports, cluster.Import{Ref: cluster.Ref{Partition: p, ID: t.ID}, Source: source, End: b.End, LogStart: start})
		}
	}
	for _, got := range target.Import(ctx, imports) {
		err = errors.Join(err, got.Err)
	}
	return err
}
