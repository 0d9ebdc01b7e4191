package observe

import (
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
	"github.com/iggykafka/gateway/internal/replication/engine/pair"
)

// This file takes a snapshot from the target and the state alone. The promote command uses it, because it must work
// when the source is lost. Only mirrors can be promoted, so the snapshot's SameOffsets is always true.

// TargetSnapshot is like [Observer.Snapshot], but sends no request to the source. The snapshot's topics are the copies
// on the target. The caller then calls [Observer.AddTargetOffsets] to add their bounds and the groups.
func (o *Observer) TargetSnapshot(ctx context.Context, target cluster.Metadata, scope pair.Scope) (*Snapshot, error) {
	s := &Snapshot{Scope: scope, State: o.pair.State(), SameOffsets: true, TargetOnly: true, BeganAt: time.Now(), TargetMetadata: target}
	// The round also dates the facts that topicOn and mirrorSourceOf return.
	o.unknownTimes.beginRound(s.BeganAt)
	names, err := o.copiedTopicNames(ctx, target) // those that the state lists, unless the target has deleted them
	if err != nil {
		return nil, err
	}
	// The candidates also include every other topic of the target, because the state may lack a mirror; see below.
	names = union(names, slices.Collect(maps.Keys(target.Topics)))
	names = slices.DeleteFunc(names, func(name string) bool {
		return !scope.CoversTopic(cluster.Topic{Name: name, Internal: target.Topics[name].Internal})
	})
	described, err := o.target.Describe(ctx, kmsg.ConfigResourceTypeTopic, names)
	for _, name := range names {
		t := &Topic{Name: name, Target: o.topicOn(target, "target", name), ActualMirrorSource: o.mirrorSourceOf(name, described[name])}
		// A topic that the state lacks still counts if its mirror.source begins with our source's cluster ID, because a
		// run may have been killed after it created the mirror, and before it stored that in the state.
		sourceClusterID := s.State.Claim.SourceClusterID
		mirrorsSource := strings.HasPrefix(t.ActualMirrorSource.Value, sourceClusterID+"/")
		notInState := t.Target.Known() && o.pair.StoredTopic(t.Target.Value) == nil
		if notInState && !mirrorsSource {
			continue
		}
		// Without the source, the actual value stands in for the expected one.
		t.MirrorSource = t.ActualMirrorSource.Value
		if t.ActualMirrorSource.Present() { // a mirror's configs stand in for those of its source
			t.SourceConfigs = PresentFact(described[name], s.BeganAt)
		}
		for range t.Target.Value.PartitionCount() {
			t.AddPartition()
		}
		s.Topics = append(s.Topics, t)
	}
	return s, err
}

// AddTargetOffsets completes a snapshot of [Observer.TargetSnapshot]. It adds the bounds and the state of each mirror,
// and the target's groups with their offsets.
func (o *Observer) AddTargetOffsets(ctx context.Context, s *Snapshot) error {
	if err := o.readTargetBounds(ctx, s); err != nil {
		return err
	}
	for _, t := range s.Topics {
		t.Stored = o.pair.StoredTopic(t.Target.Value)
	}
	var err error
	s.Groups, s.GroupListing, err = o.TargetGroups(ctx, s)
	return err
}
