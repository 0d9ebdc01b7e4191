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

// This file applies retention to the mirrors whose source topic has been deleted. A mirror normally deletes records
// only when its source does. Once the source topic is gone, the mirror would keep its records for ever. An in-gateway
// replica therefore calls expireMirrorsOfDeletedTopics each time it has compared the settings.

// expireMirrorsOfDeletedTopics applies retention.ms to the mirrors of deleted and recreated topics, and returns a
// finding for each mirror that refuses. It ignores retention.bytes, because these mirrors no longer grow.
func expireMirrorsOfDeletedTopics(ctx context.Context, p *pair.Pair, s *observe.Snapshot) (failures []assess.Finding, _ error) {
	names := slices.Clone(s.DeletedOnSource)
	for _, t := range s.Topics {
		if t.RecreatedOnSource() { // the copied topic is gone too
			names = append(names, t.Name)
		}
	}
	target := p.Target.WithRetryLimit(briefRetryLimit) // retries only briefly, so one topic cannot hold up the rest
	described, err := target.Describe(ctx, kmsg.ConfigResourceTypeTopic, names)
	for name, d := range described {
		topic := s.TargetMetadata.Topics[name]
		source := d.Effective[mirror.SourceConfig]         // empty unless the topic is still a mirror
		retention := d.Effective.Retention("retention.ms") // -1 if records never expire
		copied := p.StoredTopic(topic)
		// topicErr is the error of describing this topic, or else that of deleting its records.
		topicErr := d.Err
		if copied != nil && source != "" && retention >= 0 {
			cutoff := time.Now().UnixMilli() - retention
			copyIsOlder := 0 < copied.RecordsAsOfMs && copied.RecordsAsOfMs < cutoff
			topicErr = expire(ctx, target, topic, source, cutoff, copyIsOlder)
		}
		if cluster.IsFatal(ctx, topicErr) {
			return nil, topicErr
		}
		if importRefused(topicErr) { // an error that a retry will not repair
			failures = append(failures, assess.Finding{Severity: assess.Error, Subject: name, Message: "its retention cannot be applied: " + topicErr.Error()})
		}
	}
	return failures, err
}

// expire deletes the expired records of the mirror t. In each partition, it keeps the first record whose timestamp has
// reached cutoff, in Unix milliseconds, and all later ones. source is the topic's mirror.source, which every import
// must name.
//
// Records without a timestamp have no known age, so expire needs other evidence that they are old. It deletes them only
// if the partition also has an expired record with a timestamp, or if the whole copy was made before the cutoff
// (copyIsOlder).
func expire(ctx context.Context, target *cluster.Cluster, t cluster.Topic, source string, cutoff int64, copyIsOlder bool) error {
	partitions := t.Partitions()
	bounds, failed, err := target.BoundsOrErrors(ctx, partitions)
	if err != nil || cutoff <= 0 { // no record has expired if the retention reaches back before 1970
		return err
	}
	// firstFrom returns, for each partition, the offset of the first record at or after a timestamp, or -1.
	firstFrom := func(timestamp int64) []cluster.Listed {
		lookups := make([]cluster.Lookup, len(partitions))
		for i, p := range partitions {
			lookups[i] = cluster.Lookup{Partition: p, Timestamp: timestamp}
		}
		return target.ListOffsets(ctx, lookups, cluster.Uncommitted)
	}
	var imports []cluster.Import
	firstDated := firstFrom(0) // the first record that has any timestamp
	firstKept := firstFrom(cutoff)
	for i, p := range partitions {
		if unknown := errors.Join(failed[p], firstDated[i].Err, firstKept[i].Err); unknown != nil {
			err = unknown
			continue
		}
		b := bounds[p]
		start := firstKept[i].Offset
		if start < 0 { // no record has reached the cutoff
			start = b.End
		}
		datedExpired := 0 <= firstDated[i].Offset && firstDated[i].Offset < start
		if start > b.Start && (datedExpired || copyIsOlder) {
			// An import without records only moves the log start offset.
			imports = append(imports, cluster.Import{Ref: cluster.Ref{Partition: p, ID: t.ID}, MirrorSource: source, ExpectedEnd: b.End, NewLogStart: start})
		}
	}
	for _, got := range target.Import(ctx, imports) {
		err = errors.Join(err, got.Err)
	}
	return err
}
