package act

import (
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/iggykafka/gateway/internal/replication/engine/act/internal/copier"
	"github.com/iggykafka/gateway/internal/replication/engine/assess"
	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
	"github.com/iggykafka/gateway/internal/replication/engine/observe"
	"github.com/iggykafka/gateway/internal/replication/engine/state"
)

// mirrorKeeper does the upkeep that only mirrors need. It raises their leader epochs and log start offsets, both with
// import requests that carry no records.
type mirrorKeeper struct{ env *environment }

// raiseLeaderEpochs keeps each mirror's leader epoch above its source's. A consumer remembers the epoch of the last
// record that it has read. If it switched to a target that does not know that epoch, it could take the log for
// truncated, and rewind.
func (m mirrorKeeper) raiseLeaderEpochs(ctx context.Context, snapshot *observe.Snapshot) {
	var imports []cluster.Import
	for _, topic := range snapshot.Topics {
		if !isUpdatableMirror(snapshot, topic) {
			continue
		}
		for _, p := range topic.Partitions {
			sourceEpoch := topic.Source.Value.LeaderEpochs[p.Name.Index]
			if p.TargetBounds.Present() && sourceEpoch >= topic.Target.Value.LeaderEpochs[p.Name.Index] {
				// The gateway picks a new epoch above SourceEpoch.
				raise := cluster.Import{Ref: p.TargetRef(), MirrorSource: topic.MirrorSource, SourceEpoch: sourceEpoch}
				imports = append(imports, raise)
			}
		}
	}
	for i, result := range m.env.pair.Target.Import(ctx, imports) {
		if isLastingImportError(result.Err) && ctx.Err() == nil {
			m.env.findings.Add(assess.Warning, imports[i].Topic,
				"its leader epoch cannot be raised, so consumers that store the source's may rewind: %v", result.Err)
		}
	}
}

// isUpdatableMirror reports whether a topic has a mirror that is not promoted, and that the run can work on now.
func isUpdatableMirror(snapshot *observe.Snapshot, topic *observe.Topic) bool {
	return snapshot.SameOffsets && topic.Stored != nil && !topic.Promoted() && assess.Copyable(topic)
}

// isLastingImportError reports whether an import has failed in a way that the next review will not repair.
// Each import names the log end offset that it expects, and OFFSET_OUT_OF_RANGE only says that the mirror has another.
func isLastingImportError(err error) bool {
	return err != nil && !cluster.IsTemporary(err) && !errors.Is(err, kerr.OffsetOutOfRange)
}

// trim deletes the mirrors' records that the source has deleted. Of the records that were deleted before they could be
// copied, it counts those that an application has purged on purpose, so that they are not reported as lost. It then drops
// what the state no longer needs. Looking for deleted groups takes requests, so checkGroups is true only now and then.
func (m mirrorKeeper) trim(ctx context.Context, snapshot *observe.Snapshot, jobs []*copier.Job, checkGroups bool) error {
	if err := m.raiseLogStarts(ctx, snapshot, jobs); err != nil {
		return err
	}
	if err := m.storePurgedCounts(ctx, snapshot, jobs); err != nil {
		return err
	}
	if checkGroups {
		if err := m.forgetDeletedGroups(ctx, snapshot); err != nil {
			return err
		}
	}
	err := m.env.pair.StateLog.DeleteOldEntries(ctx)
	if err != nil && !EndsRun(ctx, err) {
		m.env.findings.Add(assess.Warning, m.env.pair.Options.StateTopic,
			"it grows, because it cannot be trimmed: %v", cluster.WithPermissionHint(err, "DELETE on the topic"))
		return nil
	}
	return err
}

// forgetDeletedGroups drops the groups that neither side has from the state. A group that is gone only from the source
// stays, or its copied commits would look like those of a group that has switched to the target.
func (m mirrorKeeper) forgetDeletedGroups(ctx context.Context, snapshot *observe.Snapshot) error {
	// Start with all groups that have copied commits, each with the entries that would drop it if they were appended.
	entriesByGroup := snapshot.State.EntriesToForgetGroups()
	for _, stillOnSource := range snapshot.Groups {
		delete(entriesByGroup, stillOnSource.Name)
	}
	if len(entriesByGroup) == 0 {
		return nil
	}
	goneFromBoth, err := m.env.observer.AbsentOnTarget(ctx, snapshot, slices.Collect(maps.Keys(entriesByGroup)))
	if err != nil {
		return err
	}
	var entries []state.Entry
	for _, group := range goneFromBoth {
		entries = append(entries, entriesByGroup[group]...)
	}
	return m.env.pair.StateLog.Append(ctx, entries...)
}
