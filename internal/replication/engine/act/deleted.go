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

// A mirror deletes records only when its source does, so it would keep them for ever once the source topic is gone. A
// replica therefore applies retention to such mirrors itself, each time it has compared the settings.

// expireMirrorsOfDeletedTopics applies retention.ms to the mirrors of deleted and recreated topics, and returns a
// finding for each mirror that refuses. It ignores retention.bytes, because these mirrors no longer grow.
func expireMirrorsOfDeletedTopics(
	ctx context.Context, sides *pair.Pair, snapshot *observe.Snapshot,
) ([]assess.Finding, error) {
	var failures []assess.Finding
	target := sides.Target.WithRetryLimit(briefRetryLimit)
	descriptions, err := target.Describe(ctx, kmsg.ConfigResourceTypeTopic, namesOfDeletedTopics(snapshot))
	for name, description := range descriptions {
		topic := snapshot.TargetMetadata.Topics[name]
		mirrorSource := description.Effective[mirror.SourceConfig]     // empty unless the topic is still a mirror
		retentionMs := description.Effective.Retention("retention.ms") // -1 if records never expire
		stored := sides.StoredTopic(topic)
		topicErr := description.Err
		if stored != nil && mirrorSource != "" && retentionMs >= 0 {
			cutoffMs := time.Now().UnixMilli() - retentionMs
			lastCaughtUpMs := stored.RecordsAsOfMs // 0 if the mirror has never caught up
			copiedBeforeCutoff := 0 < lastCaughtUpMs && lastCaughtUpMs < cutoffMs
			topicErr = expire(ctx, target, topic, mirrorSource, cutoffMs, copiedBeforeCutoff)
		}
		if cluster.IsFatal(ctx, topicErr) {
			return nil, topicErr
		}
		if isLastingImportError(topicErr) {
			message := "its retention cannot be applied: " + topicErr.Error()
			failures = append(failures, assess.Finding{Severity: assess.Error, Subject: name, Message: message})
		}
	}
	return failures, err
}

// namesOfDeletedTopics returns the names of the copies whose source topic has been deleted, and perhaps recreated.
func namesOfDeletedTopics(snapshot *observe.Snapshot) []string {
	names := slices.Clone(snapshot.DeletedOnSource)
	for _, topic := range snapshot.Topics {
		if topic.RecreatedOnSource() {
			names = append(names, topic.Name)
		}
	}
	return names
}

// expire deletes a mirror's records that come before the first with a timestamp at or after the cutoff. It does so with
// an import request that carries no records.
//
// If none of those records has a timestamp, their age is unknown. They are then deleted only if copiedBeforeCutoff is true,
// which means that the mirror last caught up with its source before the cutoff.
func expire(
	ctx context.Context, target *cluster.Cluster, topic cluster.Topic, mirrorSource string,
	cutoffMs int64, copiedBeforeCutoff bool,
) error {
	partitions := topic.Partitions()
	bounds, boundsErrs, err := target.BoundsOrErrors(ctx, partitions)
	if err != nil || cutoffMs <= 0 { // no record has expired if the retention reaches back before 1970
		return err
	}
	firstWithTimestamp := firstOffsetsFrom(ctx, target, partitions, 0) // time 0 skips records without a timestamp
	firstToKeep := firstOffsetsFrom(ctx, target, partitions, cutoffMs)
	var imports []cluster.Import
	for i, partition := range partitions {
		if readErr := errors.Join(boundsErrs[partition], firstWithTimestamp[i].Err, firstToKeep[i].Err); readErr != nil {
			err = readErr
			continue
		}
		log := bounds[partition]
		newStart := firstToKeep[i].Offset
		if newStart < 0 { // there is no record to keep
			newStart = log.End
		}
		hasExpiredTimestamp := 0 <= firstWithTimestamp[i].Offset && firstWithTimestamp[i].Offset < newStart
		if newStart > log.Start && (hasExpiredTimestamp || copiedBeforeCutoff) {
			imports = append(imports, cluster.Import{
				Ref: cluster.Ref{Partition: partition, ID: topic.ID}, MirrorSource: mirrorSource,
				ExpectedEnd: log.End, NewLogStart: newStart,
			})
		}
	}
	for _, result := range target.Import(ctx, imports) {
		err = errors.Join(err, result.Err)
	}
	return err
}

// firstOffsetsFrom returns, for each partition, the offset of the first record at or after a timestamp, or -1.
func firstOffsetsFrom(
	ctx context.Context, side *cluster.Cluster, partitions []cluster.Partition, timestampMs int64,
) []cluster.Listed {
	lookups := make([]cluster.Lookup, len(partitions))
	for i, partition := range partitions {
		lookups[i] = cluster.Lookup{Partition: partition, Timestamp: timestampMs}
	}
	return side.ListOffsets(ctx, lookups, cluster.Uncommitted)
}
