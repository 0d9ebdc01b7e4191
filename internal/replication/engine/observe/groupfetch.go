package observe

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
	"github.com/iggykafka/gateway/internal/replication/engine/pair"
)

// This file is the first step of Observer.AddGroups: it lists the groups of both sides, and fetches their offsets.
// A run goes on copying records meanwhile, so nothing here may read the parts of the state that the copying changes.

// groupOffsets are the offsets of the groups on each side, by the group's name.
type groupOffsets struct {
	source, target map[string]cluster.GroupOffsets
}

// fetch reads the groups' offsets on both sides. It also sets snapshot.GroupListing and r.sourceGroups.
func (r *groupRetriever) fetch(ctx context.Context, snapshot *Snapshot) (offsets groupOffsets, err error) {
	// Each fetch is a round. A fact that stays unknown over several rounds keeps the time of its first failure.
	r.unknownTimes.beginRound(time.Now())
	offsets.source, err = r.fetchSource(ctx, snapshot)
	if err != nil {
		return offsets, err
	}
	offsets.target, err = r.fetchTarget(ctx, snapshot)
	return offsets, err
}

// fetchSource reads the offsets of the source's selected groups. A list may omit groups, so it also asks for those that
// the previous call has found, those whose commits a run has copied, and those that the operator has named exactly.
func (r *groupRetriever) fetchSource(ctx context.Context, snapshot *Snapshot) (map[string]cluster.GroupOffsets, error) {
	expected := slices.AppendSeq(r.sourceGroups, maps.Keys(snapshot.State.CopiedGroups()))
	listing, err := r.source.allGroups(ctx, snapshot.SourceMetadata, expected...)
	if err != nil {
		return nil, err
	}
	namedByOperator := pair.LiteralNames(snapshot.Scope.GroupPatterns)
	names := selectedGroups(snapshot, union(listing.Names, namedByOperator))
	for _, name := range names {
		if r.source.listedGroups[name].ProtocolType == "connect" && r.source.hasMembers(name) {
			listing.ActiveConnectGroup = name
		}
	}
	offsets, err := r.sourceOffsets(ctx, snapshot, names)
	names = union(names, slices.Collect(maps.Keys(offsets)))
	if err == nil && len(names) > 0 {
		err = r.recheckTopics(ctx, snapshot, offsets)
	}
	if err != nil {
		return nil, err
	}
	snapshot.GroupListing = r.listingFact(listing)
	r.sourceGroups = r.relevantGroups(snapshot, names, offsets)
	return offsets, nil
}

// selectedGroups removes the groups that are outside the scope from names.
func selectedGroups(snapshot *Snapshot, names []string) []string {
	return slices.DeleteFunc(names, func(name string) bool { return !snapshot.Scope.CoversGroup(name) })
}

// recheckTopics marks the source's list of groups as incomplete if the fetched offsets may not fit the snapshot's
// topics. The source omits the offsets for a topic that has disappeared since the snapshot, and the snapshot has no
// place for those of a topic that was created since.
func (r *groupRetriever) recheckTopics(ctx context.Context, snapshot *Snapshot, groups map[string]cluster.GroupOffsets) error {
	// If this request fails, the checks below run on empty metadata. That is harmless, because the error ends the fetch.
	current, err := r.pair.Source.Metadata(ctx)
	if current.ID != snapshot.SourceMetadata.ID { // the offsets may be those of another cluster at the same address
		r.source.markIncomplete(fmt.Errorf("the cluster ID has changed: %w", cluster.ErrAgain))
	}
	for _, topic := range snapshot.Topics {
		_, exists := current.Topics[topic.Name]
		if topic.Source.Present() && !exists {
			r.source.markIncomplete(fmt.Errorf("%s: %w", topic.Name, cluster.ErrNoTopic))
		}
	}
	for _, group := range groups {
		for name := range group.OffsetResponses {
			topic, exists := current.Topics[name]
			before, existed := snapshot.SourceMetadata.Topics[name]
			created := exists && (!existed || before.ID != topic.ID)
			if created && snapshot.Scope.CoversTopic(topic) {
				r.source.markIncomplete(fmt.Errorf("the topic %s was created during the listing: %w", name, cluster.ErrAgain))
			}
		}
	}
	return err
}

// listingFact turns the source's listing into a fact, which is unknown if the list was marked as incomplete.
func (r *groupRetriever) listingFact(listing GroupListing) Fact[GroupListing] {
	fact := PresentFact(listing, r.unknownTimes.roundBeganAt)
	if r.source.whyIncomplete != nil {
		fact.Certainty = r.unknownTimes.unknown(r.source.Name, r.source.whyIncomplete)
	}
	return fact
}

// relevantGroups keeps those of the source's groups that have, or may have, offsets for a selected topic.
func (r *groupRetriever) relevantGroups(snapshot *Snapshot, groups []string, all map[string]cluster.GroupOffsets) []string {
	// These are the topics that the source has not described, for example because the client lacks the permission.
	hiddenTopics := slices.DeleteFunc(slices.Clone(snapshot.Topics), func(t *Topic) bool { return t.Source.Known() })
	isSelected := func(topic string) bool { return snapshot.Topic(topic) != nil }
	mayRead := func(group string) bool {
		offsets := all[group]
		switch {
		case slices.ContainsFunc(hiddenTopics, func(t *Topic) bool { return t.HasCopiedCommitsOf(group) }):
			return true // the source may omit the offsets for such a topic too, so the group may still have them
		case offsets.Err != nil, slices.ContainsFunc(offsets.AlsoCommitted, isSelected):
			return true
		case len(offsets.OffsetResponses) == 0 && cluster.IsShare(r.source.listedGroups[group]):
			return true // a share group without offsets may read any topic
		}
		return slices.ContainsFunc(offsets.Partitions().Topics(), isSelected)
	}
	return slices.DeleteFunc(groups, func(group string) bool { return !mayRead(group) })
}

// fetchTarget reads the target's offsets of the groups in r.sourceGroups. If the copies are mirrors, it also reads
// those of the target's other selected groups, to find the commits that only the target has.
func (r *groupRetriever) fetchTarget(ctx context.Context, snapshot *Snapshot) (map[string]cluster.GroupOffsets, error) {
	names := slices.Clone(r.sourceGroups)
	if snapshot.SameOffsets {
		expected := slices.AppendSeq(names, maps.Keys(snapshot.State.CopiedGroups()))
		listing, err := r.target.allGroups(ctx, snapshot.TargetMetadata, expected...)
		if err != nil {
			return nil, err
		}
		names = selectedGroups(snapshot, listing.Names)
	} else if len(names) > 0 {
		// The list is still needed, because it shows which groups have members on the target.
		if err := r.target.list(ctx, snapshot.TargetMetadata); err != nil {
			return nil, err
		}
	}
	// Where both sides have a group, the source decides whether it is a share group.
	groupTypes := kadm.ListedGroups{}
	maps.Copy(groupTypes, r.target.listedGroups)
	for _, name := range r.sourceGroups {
		groupTypes[name] = r.source.listedGroups[name]
	}
	return r.target.offsets(ctx, names, groupTypes)
}
