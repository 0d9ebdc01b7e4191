package observe

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
	"github.com/iggykafka/gateway/internal/replication/engine/pair"
)

// This file reads the target and the state alone. The promote command takes its snapshot that way, because it must work
// when the source is lost. Only mirrors can be promoted, so that snapshot's SameOffsets is always true.

// TargetSnapshot is like [Observer.Snapshot], but sends no request to the source. The snapshot's topics are the copies
// on the target. The caller then calls [Observer.AddTargetOffsets] to add their bounds and the groups.
func (o *Observer) TargetSnapshot(ctx context.Context, target cluster.Metadata, scope pair.Scope) (*Snapshot, error) {
	snapshot := &Snapshot{
		Scope: scope, State: o.pair.State(), SameOffsets: true, TargetOnly: true, BeganAt: time.Now(), TargetMetadata: target,
	}
	o.unknownTimes.beginRound(snapshot.BeganAt)
	names, err := o.selectedTargetTopics(ctx, target, scope)
	if err != nil {
		return nil, err
	}
	configs, err := o.target.Describe(ctx, kmsg.ConfigResourceTypeTopic, names)
	if err != nil {
		return nil, err
	}
	for _, name := range names {
		topic := o.topicWithoutSource(snapshot, name, configs[name])
		if o.mayBeCopy(topic, snapshot.State.Claim.SourceClusterID) {
			snapshot.Topics = append(snapshot.Topics, topic)
		}
	}
	return snapshot, nil
}

// selectedTargetTopics returns the topics in a scope that the target lists, or that were copied and may still be there.
func (o *Observer) selectedTargetTopics(ctx context.Context, target cluster.Metadata, scope pair.Scope) ([]string, error) {
	copied, err := o.copiedTopicNames(ctx, target)
	if err != nil {
		return nil, err
	}
	listed := slices.Collect(maps.Keys(target.Topics))
	outOfScope := func(name string) bool {
		return !scope.CoversTopic(cluster.Topic{Name: name, Internal: target.Topics[name].Internal})
	}
	return slices.DeleteFunc(union(copied, listed), outOfScope), nil
}

// topicWithoutSource builds a Topic from the target's metadata and configs. Only a mirror has the config mirror.source,
// which names its source topic. Without the source, the value that it should have (MirrorSource) is taken to be the one
// that it has (ActualMirrorSource), and the source's configs are taken to be the mirror's.
func (o *Observer) topicWithoutSource(snapshot *Snapshot, name string, configs cluster.Description) *Topic {
	topic := &Topic{Name: name}
	topic.Target = o.topicInMetadata(snapshot.TargetMetadata, "target", name)
	topic.ActualMirrorSource = o.mirrorSourceInConfigs(name, configs)
	topic.MirrorSource = topic.ActualMirrorSource.Value
	if topic.ActualMirrorSource.Present() {
		topic.SourceConfigs = PresentFact(configs, snapshot.BeganAt)
	}
	for range topic.Target.Value.PartitionCount() {
		topic.AddPartition()
	}
	return topic
}

// mayBeCopy reports whether a target topic belongs to the migration, or may. A run can be killed after it has created a
// mirror, and before it has stored that in the state. So a topic also counts if its config mirror.source names the source.
func (o *Observer) mayBeCopy(topic *Topic, sourceClusterID string) bool {
	mayBeInState := !topic.Target.Known() || o.pair.StoredTopic(topic.Target.Value) != nil
	return mayBeInState || strings.HasPrefix(topic.ActualMirrorSource.Value, sourceClusterID+"/") // "clusterID/topic/topicID"
}

// AddTargetOffsets completes a snapshot of [Observer.TargetSnapshot]. It adds the bounds and the state of each mirror,
// and the target's groups with their offsets.
func (o *Observer) AddTargetOffsets(ctx context.Context, snapshot *Snapshot) error {
	if err := o.readTargetBounds(ctx, snapshot); err != nil {
		return err
	}
	for _, topic := range snapshot.Topics {
		topic.Stored = o.pair.StoredTopic(topic.Target.Value)
	}
	var err error
	snapshot.Groups, snapshot.GroupListing, err = o.TargetGroups(ctx, snapshot)
	return err
}

// TargetGroups returns all groups of the target, selected or not, with their offsets there. The listing is unknown if
// it may lack some. It does not track for how long a fact has been unknown: every fact dates from the snapshot.
func (o *Observer) TargetGroups(ctx context.Context, snapshot *Snapshot) ([]*Group, Fact[GroupListing], error) {
	target := o.groups.target
	expected := slices.Collect(maps.Keys(snapshot.State.CopiedGroups()))
	listing, err := target.allGroups(ctx, snapshot.TargetMetadata, expected...)
	if err != nil {
		return nil, Fact[GroupListing]{}, err
	}
	offsets, err := target.offsets(ctx, listing.Names, target.listedGroups)
	var groups []*Group
	for _, name := range listing.Names {
		group := targetGroup(snapshot, name, offsets[name])
		group.HasTargetMembers = target.hasMembers(name)
		groups = append(groups, group)
	}
	listed := PresentFact(listing, snapshot.BeganAt)
	if target.whyIncomplete != nil {
		listed.Certainty = Certainty{Since: snapshot.BeganAt, Err: target.whyIncomplete}
	}
	return groups, listed, err
}

func targetGroup(snapshot *Snapshot, name string, offsets cluster.GroupOffsets) *Group {
	group := &Group{Name: name, Certainty: Certainty{Presence: Present, Since: snapshot.BeganAt}}
	if offsets.Err != nil {
		group.Certainty = Certainty{Since: snapshot.BeganAt, Err: fmt.Errorf("its offsets cannot be read: %w", offsets.Err)}
	}
	for _, commit := range offsets.Sorted() {
		if commit.At < 0 { // nothing is committed
			continue
		}
		partition := cluster.Partition{Topic: commit.Topic, Index: commit.Partition}
		stored := snapshot.State.Partition(partition)
		group.Offsets = append(group.Offsets, offsetOnTarget(partition, name, commit.Offset, stored))
		if stored != nil && !stored.IsCopiedCommit(name, commit.At) {
			group.HasOwnTargetOffset = true
		}
	}
	return group
}

// AbsentOnTarget returns those of the named groups that certainly have no offset on the target. It omits a group if a
// request for it fails. It overwrites names.
func (o *Observer) AbsentOnTarget(ctx context.Context, snapshot *Snapshot, names []string) ([]string, error) {
	target := o.groups.target
	if err := target.list(ctx, snapshot.TargetMetadata); err != nil {
		return nil, err
	}
	offsets, err := target.offsets(ctx, names, target.listedGroups)
	if err != nil {
		return nil, err
	}
	mayHaveOffsets := func(name string) bool {
		if offsets[name].Err != nil || len(offsets[name].OffsetResponses) > 0 {
			return true
		}
		starts, err := target.StartOffsets(ctx, name) // it may be a share group that the target does not list
		answered := err == nil || cluster.Unsupported(err) || errors.Is(err, kerr.GroupIDNotFound)
		return len(starts) > 0 || !answered
	}
	return slices.DeleteFunc(names, mayHaveOffsets), nil
}
