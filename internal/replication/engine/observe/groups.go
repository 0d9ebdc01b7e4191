package observe

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
	"github.com/iggykafka/gateway/internal/replication/engine/pair"
	"github.com/iggykafka/gateway/internal/replication/engine/state"
)

// This file adds the groups to a snapshot. Observer.AddGroups works in two steps. groupReader.fetch requests the
// offsets of both sides, using a lister (lister.go) for each. groupReader.add then builds a Group (group.go) from them,
// finds out from the state whether a run or the group itself has committed the target's offsets, and translates the
// source's offsets into the target's.

// groupReader reads the groups of both sides, and translates their offsets.
type groupReader struct {
	pair           *pair.Pair
	source, target *lister
	unknownTimes   unknownTimes // since when each unknown fact has been unknown
	// sourceGroups are the sorted names of the source's groups that have, or may have, offsets for a selected topic.
	// fetchSource sets it, and fetchTarget and add then work on these groups. The next fetchSource asks for them by
	// name, even if the source no longer lists them.
	sourceGroups []string
	// translations caches the target offsets of the last read, because most commits stay the same until the next.
	translations map[sourceOffset]int64
	// epochOfCopiedCommit has a leader epoch of the target for each group and partition. It is the epoch in which the
	// group's offset there was last seen to be one that a run has committed. If the epoch has changed since, the target
	// may have restarted, which committedByRun needs to know.
	epochOfCopiedCommit map[string]map[cluster.Partition]int32
}

// sourceOffset is the key of groupReader.translations: an offset in the source of one partition's copy.
type sourceOffset struct {
	partition *state.Partition
	offset    int64
}

// AddGroups adds the selected groups to a snapshot. The slow requests are made within o.RunSlowRequests, so that a run
// can keep copying records while it waits.
func (o *Observer) AddGroups(ctx context.Context, s *Snapshot) error {
	var read groupOffsets
	err := o.RunSlowRequests(ctx, s, func(ctx context.Context) (err error) {
		read, err = o.groups.fetch(ctx, s)
		return err
	})
	if err != nil {
		return err
	}
	return o.groups.add(ctx, s, read)
}

// MarkGroupUnknown marks a group of the last snapshot as unknown, for a reason that the caller has found.
func (o *Observer) MarkGroupUnknown(g *Group, reason error) { o.groups.fail(g, reason) }

func (r *groupReader) fail(g *Group, reason error) {
	g.Certainty = r.unknownTimes.unknown(g.Subject(), reason)
}

// groupOffsets are the offsets of the groups on the source (from) and on the target (to), by name.
type groupOffsets struct {
	from, to map[string]cluster.GroupOffsets
}

// fetch reads the groups' offsets on both sides. It runs within Observer.RunSlowRequests, while a run goes on copying
// records. So it must not read the parts of the state that the copying changes.
func (r *groupReader) fetch(ctx context.Context, s *Snapshot) (read groupOffsets, err error) {
	r.unknownTimes.beginRound(time.Now())
	read.from, err = r.fetchSource(ctx, s)
	if err != nil {
		return read, err
	}
	read.to, err = r.fetchTarget(ctx, s)
	return read, err
}

// fetchSource reads the offsets of the source's selected groups. It also sets s.GroupListing and r.sourceGroups.
func (r *groupReader) fetchSource(ctx context.Context, s *Snapshot) (map[string]cluster.GroupOffsets, error) {
	// Beside the groups that the source lists, ask for those that the previous call has left in r.sourceGroups, and for
	// those whose commits a run has copied.
	expected := slices.AppendSeq(r.sourceGroups, maps.Keys(s.State.CopiedGroups()))
	listing, err := r.source.allGroups(ctx, s.SourceMetadata, expected...)
	if err != nil {
		return nil, err
	}
	// A group that the operator has named exactly may exist although no list has it.
	names := selectedGroups(s, union(listing.Names, pair.LiteralNames(s.Scope.GroupPatterns)))
	for _, name := range names {
		if r.source.listedGroups[name].ProtocolType == "connect" && r.source.hasMembers(name) {
			listing.ActiveConnectGroup = name
		}
	}
	offsets, err := r.source.offsets(ctx, names, r.source.listedGroups)
	if err == nil && len(names) > 0 {
		err = r.checkTopics(ctx, s, offsets)
	}
	if err != nil {
		return nil, err
	}
	s.GroupListing = r.listingOf(r.source, listing)
	hidden := slices.DeleteFunc(slices.Clone(s.Topics), func(t *Topic) bool { return t.Source.Known() })
	r.sourceGroups = slices.DeleteFunc(names, func(name string) bool { return !r.matters(s, hidden, name, offsets[name]) })
	return offsets, nil
}

// matters reports whether a group of the source has offsets for a selected topic, or may have. hidden are the topics
// that the source does not describe, for example because the client lacks the permission.
func (r *groupReader) matters(s *Snapshot, hidden []*Topic, group string, offsets cluster.GroupOffsets) bool {
	switch {
	// The source omits the offsets for a hidden topic. If a run has copied the group's offsets for such a topic, assume
	// that the group still has them.
	case slices.ContainsFunc(hidden, func(t *Topic) bool { return t.HasCopiedCommitsOf(group) }):
		return true
	case offsets.Err != nil:
		return true
	case len(offsets.OffsetResponses) == 0 && cluster.IsShare(r.source.listedGroups[group]):
		return true // a share group without offsets may read any topic; its configs decide where it starts
	}
	return slices.ContainsFunc(offsets.Partitions().Topics(), func(topic string) bool { return s.Topic(topic) != nil })
}

// fetchTarget reads the target's offsets of the groups in r.sourceGroups. If the copies are mirrors, it also reads
// those of the target's other selected groups, to find the commits that only the target has.
func (r *groupReader) fetchTarget(ctx context.Context, s *Snapshot) (map[string]cluster.GroupOffsets, error) {
	names := slices.Clone(r.sourceGroups)
	if s.SameOffsets {
		expected := slices.AppendSeq(names, maps.Keys(s.State.CopiedGroups()))
		listing, err := r.target.allGroups(ctx, s.TargetMetadata, expected...)
		if err != nil {
			return nil, err
		}
		names = selectedGroups(s, listing.Names)
	} else if len(names) > 0 {
		// The list is still needed, because it shows which groups have members on the target.
		if err := r.target.list(ctx, s.TargetMetadata); err != nil {
			return nil, err
		}
	}
	// Where both sides have a group, the source decides whether it is a share group.
	kinds := kadm.ListedGroups{}
	maps.Copy(kinds, r.target.listedGroups)
	for _, name := range r.sourceGroups {
		kinds[name] = r.source.listedGroups[name]
	}
	return r.target.offsets(ctx, names, kinds)
}

// selectedGroups removes the groups that are outside the scope from names.
func selectedGroups(s *Snapshot, names []string) []string {
	return slices.DeleteFunc(names, func(name string) bool { return !s.Scope.CoversGroup(name) })
}

// add sets s.Groups from the offsets that fetch has read. It also sets s.CommitComparison, which pairs the commits that
// both sides have for mirrors.
func (r *groupReader) add(ctx context.Context, s *Snapshot, read groupOffsets) error {
	// Read the state again, because a run may have committed some of the target's offsets since it was last read. They
	// would otherwise look like the group's own. StateLog is nil until the state topic exists.
	if r.pair.StateLog != nil && len(read.to) > 0 {
		if err := r.pair.StateLog.Refresh(ctx); err != nil {
			return err
		}
	}
	// source and target collect each side's commits for mirrors, which mirrorCommitsOf picks from a group's offsets.
	var source, target []Commit
	before := r.epochOfCopiedCommit
	// The loop carries over the epochs of the groups that still exist, and so forgets the others. It meets three cases:
	//   - A group in r.sourceGroups (onSource) is added to s.Groups, and its commits are compared.
	//   - Any other group with offsets on the target is built only so that its commits are compared.
	//   - Any other group without offsets there is skipped.
	r.epochOfCopiedCommit = map[string]map[cluster.Partition]int32{}
	s.Groups = nil
	for _, name := range slices.Sorted(maps.Keys(read.to)) { // read.to also has an entry for each group in r.sourceGroups
		_, onSource := slices.BinarySearch(r.sourceGroups, name)
		if !onSource && len(read.to[name].OffsetResponses) == 0 {
			continue
		}
		r.epochOfCopiedCommit[name] = before[name]
		if before[name] == nil {
			r.epochOfCopiedCommit[name] = map[cluster.Partition]int32{}
		}
		g, err := r.group(ctx, s, name, read.from[name], read.to[name])
		if err != nil {
			return err
		}
		if onSource {
			s.Groups = append(s.Groups, g)
		} else if cluster.IsShare(r.target.listedGroups[name]) {
			g.Share = &ShareGroup{} // mirrorCommitsOf needs the group's type, which r.group takes only from the source
		}
		if s.SameOffsets && g.Known() {
			source = append(source, mirrorCommitsOf(s, g, read.from[name])...)
			target = append(target, mirrorCommitsOf(s, g, read.to[name])...)
		}
	}
	// The comparison is unknown if the source's list of groups is. The argument true says that a commit which the
	// source has not returned does not exist there.
	s.CommitComparison = Fact[Comparison[Commit]]{s.GroupListing.Certainty, Compare(source, target, true, Identical)}
	return r.translate(ctx, s)
}

// checkTopics reads the source's metadata again, after its offsets were fetched, and marks the list of groups as
// incomplete if those offsets do not fit the snapshot. That is so if a topic has disappeared since the snapshot,
// because the source omits the offsets for a topic that it does not describe. It is also so if a group has offsets for
// a selected topic that was created since, because the snapshot has no place for them.
func (r *groupReader) checkTopics(ctx context.Context, s *Snapshot, groups map[string]cluster.GroupOffsets) error {
	now, err := r.pair.Source.Metadata(ctx)
	if now.ID != s.SourceMetadata.ID { // the offsets may be those of another cluster at the same address
		r.source.markIncomplete(fmt.Errorf("the cluster ID has changed: %w", cluster.ErrAgain)) // ErrAgain makes it temporary
	}
	for _, t := range s.Topics {
		if _, listed := now.Topics[t.Name]; t.Source.Present() && !listed {
			r.source.markIncomplete(fmt.Errorf("%s: %w", t.Name, cluster.ErrNoTopic))
		}
	}
	for _, g := range groups {
		for name := range g.OffsetResponses {
			topic, exists := now.Topics[name]
			before, existed := s.SourceMetadata.Topics[name]
			created := exists && (!existed || before.ID != topic.ID)
			if created && s.Scope.CoversTopic(topic) {
				r.source.markIncomplete(fmt.Errorf("the topic %s was created during the listing: %w", name, cluster.ErrAgain))
			}
		}
	}
	return err
}

// listingOf turns a listing into a fact, which is unknown if the lister may have missed groups.
func (r *groupReader) listingOf(l *lister, listing GroupListing) Fact[GroupListing] {
	fact := PresentFact(listing, r.unknownTimes.now)
	if l.whyIncomplete != nil {
		fact.Certainty = r.unknownTimes.unknown(l.Name, l.whyIncomplete)
	}
	return fact
}

// group builds a Group from its offsets on the source and on the target. It returns only a fatal error.
func (r *groupReader) group(ctx context.Context, s *Snapshot, name string, from, to cluster.GroupOffsets) (g *Group, err error) {
	g = &Group{
		Name: name, Certainty: Certainty{Presence: Present, Since: r.unknownTimes.now},
		HasSourceMembers: r.source.hasMembers(name), HasTargetMembers: r.target.hasMembers(name),
	}
	if err := cmp.Or(from.Err, to.Err); err != nil {
		r.fail(g, fmt.Errorf("its offsets cannot be read: %w", err))
		return g, nil
	}
	listed := r.source.listedGroups[name]
	if cluster.IsShare(listed) {
		g.Share, err = r.shareGroup(ctx, name)
		if cluster.IsFatal(ctx, err) {
			return nil, err
		}
		if err != nil {
			r.fail(g, fmt.Errorf("its configs cannot be read: %w", err))
			return g, nil
		}
	}
	g.addOffsets(s, from.OffsetResponses, to.OffsetResponses)
	if g.Share != nil && g.readsOnlyPromoted(s) {
		g.Share.MissingConfigs = nil // once the group's topics are promoted, no run copies its configs
	}
	to.Each(func(o kadm.OffsetResponse) {
		if !g.HasOwnTargetOffset && o.At >= 0 && s.Topic(o.Topic) != nil {
			g.HasOwnTargetOffset = !r.committedByRun(ctx, s, name, o.Offset)
		}
	})
	g.IsStreamsApp = isStreams(s, listed, g)
	g.Changelogs = changelogsOf(s, r.source.listedGroups, name)
	return g, ctx.Err()
}

// addOffsets pairs each of the group's offsets on the source with the one on the target.
func (g *Group) addOffsets(s *Snapshot, from, to kadm.OffsetResponses) {
	for _, o := range from.Sorted() {
		name := cluster.Partition{Topic: o.Topic, Index: o.Partition}
		t := s.Topic(o.Topic)
		if t == nil { // the topic is not selected
			// Omit a topic that the source has certainly deleted.
			if s.SourceMetadata.MayHave(o.Topic) && !slices.Contains(g.UnselectedTopics, o.Topic) {
				g.UnselectedTopics = append(g.UnselectedTopics, o.Topic)
			}
			continue
		}
		var bounds Fact[cluster.Bounds]
		if p := s.Partition(name); p != nil {
			bounds = p.SourceBounds
		}
		if o.At < 0 { // only a share group has such offsets, so g.Share is not nil
			// The group has no start offset here. Unless it starts at the earliest record, or the partition is empty, a
			// run cannot tell where it should continue.
			if !g.Share.FromEarliest && bounds.Value.Start < bounds.Value.End {
				g.Share.PartitionWithoutStart = name.String()
			}
			continue
		}
		target, exists := to.Lookup(o.Topic, o.Partition)
		if !exists {
			target.At = -1
		}
		copied := s.Partition(name).Stored()
		offset := offsetIn(name, g.Name, target.Offset, copied)
		offset.Source = o.Offset
		if !g.HasSourceMembers { // a group with members may have committed since the bounds were read
			offset.BeyondSourceEnd = bounds.Known() && o.At > bounds.Value.End
		}
		offset.TopicPromoted = t.Promoted()
		if offset.TopicPromoted && t.Source.Present() {
			offset.MissedByPromotion = copied == nil || !copied.KnewCommitAtPromotion(g.Name, o.At)
		}
		g.Offsets = append(g.Offsets, offset)
	}
}

// offsetIn returns an Offset with the fields that depend only on the target and the state. copied is the state of the
// partition's copy, or nil. The caller adds the source's offset.
func offsetIn(name cluster.Partition, group string, target kadm.Offset, copied *state.Partition) Offset {
	o := Offset{Partition: name, Source: kadm.Offset{At: -1}, Target: target, Translated: -1, PartitionHasCopy: copied != nil}
	if copied != nil {
		last := copied.LastCopiedCommit(group)
		o.EverCopied = last >= 0
		o.BelowLastCopied = target.At < last
	}
	return o
}

// committedByRun reports whether a run, and not the group or an operator, has set a group's offset on the target.
//
// Usually the state has that very offset. But it keeps only the latest ones, and a power failure of the target can bring
// back an older one. Say that a run commits 10 and then 20, and the target now has 10. Either the target has restarted and
// lost the 20, or an operator has reset the group to 10. The two look the same, because neither a run nor a reset puts a
// leader epoch into the commit. But a restart changes the partition's leader epoch. So the 10 counts as a run's unless that
// epoch is still the one in which the 20 was seen. An earlier call has stored that epoch in r.epochOfCopiedCommit. A commit
// that has a leader epoch of its own comes from a consumer, so it never counts as such an older one.
func (r *groupReader) committedByRun(ctx context.Context, s *Snapshot, group string, o kadm.Offset) bool {
	name := cluster.Partition{Topic: o.Topic, Index: o.Partition}
	t := s.Topic(o.Topic)
	// This reads t.Stored directly, because Partition.Stored returns nil if the source has recreated the topic. A run's
	// commits for such a topic must still be recognized. Otherwise the group would seem to be in use on the target, and
	// runs would stop copying its offsets for its other topics too.
	if t.Stored == nil || t.Stored.Partitions[o.Partition] == nil {
		return false
	}
	copied := t.Stored.Partitions[o.Partition]
	if copied.IsCopiedCommit(group, o.At) {
		if p := s.Partition(name); p != nil && p.TargetBounds.Present() {
			r.epochOfCopiedCommit[group][name] = p.TargetBounds.Value.LeaderEpoch
		}
		return true
	}
	// An older offset can count as a run's only in a mirror that is not promoted. It never does for the groups that a
	// run has already found in use on the target.
	if !s.SameOffsets || t.Promoted() || slices.Contains(t.Stored.CommitStatus.SwitchedGroups, group) {
		return false
	}
	_, highest := copied.CopiedCommits(group)
	mayBeOlderCopy := o.LeaderEpoch < 0 && o.At <= highest
	if !mayBeOlderCopy {
		return false
	}
	epoch, seen := r.epochOfCopiedCommit[group][name]
	if !seen { // this process has no epoch to compare with, so the target may have restarted
		return true
	}
	// Read the epoch again, because the snapshot's may date from before the restart.
	now, _ := r.target.Bounds(ctx, []cluster.Partition{name})
	b, known := now[name]
	return !known || b.LeaderEpoch != epoch
}

// translate sets Translated in the offsets of all groups, by looking the source's offsets up in the state.
func (r *groupReader) translate(ctx context.Context, s *Snapshot) error {
	known := map[sourceOffset]int64{}
	for _, g := range s.Groups {
		for i := range g.Offsets {
			o := &g.Offsets[i]
			key := sourceOffset{s.Partition(o.Partition).Stored(), o.Source.At}
			if key.partition == nil {
				continue
			}
			translated, ok := r.translations[key]
			// The cache is not used for a mirror, whose position moves back if the target loses records.
			if !ok || s.SameOffsets {
				var err error
				translated, ok, err = r.pair.StateLog.Translate(ctx, o.Partition, o.Source.At)
				if err != nil {
					return err
				}
			}
			if !ok {
				continue
			}
			o.Translated = translated
			// Do not cache a result at the end of the copy. It can still change, because the target may skip offsets
			// before it stores the next record.
			if translated < key.partition.TargetEnd {
				known[key] = translated
			}
		}
	}
	r.translations = known
	return nil
}

// shareGroup reads the configs of a share group, and finds those that the target lacks.
func (r *groupReader) shareGroup(ctx context.Context, name string) (*ShareGroup, error) {
	overrides := func(l *lister) (cluster.Configs, error) {
		described, err := l.Describe(ctx, kmsg.ConfigResourceTypeGroupConfig, []string{name})
		return described[name].Overrides, cmp.Or(err, described[name].Err)
	}
	wanted, err := overrides(r.source)
	g := &ShareGroup{MissingConfigs: wanted, FromEarliest: wanted["share.auto.offset.reset"] == "earliest"}
	// A replica copies group configs together with its other settings, so that it can also change or remove them later.
	// Nothing is then left to copy along with the offsets.
	if r.pair.Options.InGateway() {
		g.MissingConfigs = nil
	}
	if len(g.MissingConfigs) == 0 {
		return g, err
	}
	present, err := overrides(r.target)
	for config := range present { // the target's own value may be deliberate
		delete(g.MissingConfigs, config)
	}
	return g, err
}

// readsOnlyPromoted reports whether all topics that a share group reads are promoted. From then on, no run changes the
// group's configs on the target. A group without start offsets may read any topic, so then all topics must be promoted.
func (g *Group) readsOnlyPromoted(s *Snapshot) bool {
	if len(g.Offsets) > 0 {
		return !slices.ContainsFunc(g.Offsets, func(o Offset) bool { return !o.TopicPromoted })
	}
	return len(s.Topics) > 0 && !slices.ContainsFunc(s.Topics, func(t *Topic) bool { return !t.Promoted() })
}

// TargetGroups returns all groups of the target, selected or not, with their offsets there.
func (o *Observer) TargetGroups(ctx context.Context, s *Snapshot) (groups []*Group, _ Fact[GroupListing], _ error) {
	r := &o.groups
	// A snapshot without the source has not been through fetch, which would begin the round.
	if s.TargetOnly {
		r.unknownTimes.beginRound(s.BeganAt)
	}
	listing, err := r.target.allGroups(ctx, s.TargetMetadata, slices.Collect(maps.Keys(s.State.CopiedGroups()))...)
	if err != nil {
		return nil, Fact[GroupListing]{}, err
	}
	all, err := r.target.offsets(ctx, listing.Names, r.target.listedGroups)
	for _, name := range listing.Names {
		g := &Group{Name: name, Certainty: Certainty{Presence: Present, Since: s.BeganAt}, HasTargetMembers: r.target.hasMembers(name)}
		groups = append(groups, g)
		if all[name].Err != nil {
			g.Certainty = Certainty{Since: s.BeganAt, Err: fmt.Errorf("its offsets cannot be read: %w", all[name].Err)}
		}
		for _, o := range all[name].Sorted() {
			if o.At < 0 {
				continue
			}
			partition := cluster.Partition{Topic: o.Topic, Index: o.Partition}
			copied := s.State.Partition(partition)
			g.Offsets = append(g.Offsets, offsetIn(partition, name, o.Offset, copied))
			if copied != nil && !copied.IsCopiedCommit(name, o.At) { // no run has committed that offset
				g.HasOwnTargetOffset = true
			}
		}
	}
	return groups, r.listingOf(r.target, listing), err
}

// AbsentOnTarget returns those of the named groups that certainly have no offset on the target. It omits a group if a
// request for it fails. It overwrites names.
func (o *Observer) AbsentOnTarget(ctx context.Context, s *Snapshot, names []string) ([]string, error) {
	target := o.groups.target
	if err := target.list(ctx, s.TargetMetadata); err != nil {
		return nil, err
	}
	all, err := target.offsets(ctx, names, target.listedGroups)
	if err != nil {
		return nil, err
	}
	return slices.DeleteFunc(names, func(name string) bool {
		if all[name].Err != nil || len(all[name].OffsetResponses) > 0 {
			return true
		}
		starts, err := target.StartOffsets(ctx, name) // it may be a share group that the target does not list
		answered := err == nil || cluster.Unsupported(err) || errors.Is(err, kerr.GroupIDNotFound)
		return len(starts) > 0 || !answered
	}), nil
}
