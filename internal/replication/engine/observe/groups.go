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

// groupReader reads the groups of both sides, and translates their offsets.
type groupReader struct {
	pair           *pair.Pair
	source, target *lister
	ages           ages
	// last are the groups of the last read, which are asked for by name if a list omits them.
	last []string
	// translations are those of the last read, most of which are needed again.
	translations map[sourceOffset]int64
	// copiedIn is the target's leader epoch when an offset there was last seen to be a copy.
	copiedIn map[string]map[cluster.Partition]int32
}

type sourceOffset struct {
	partition *state.Partition
	offset    int64
}

// Groups adds the selected groups to a snapshot.
func (o *Observer) Groups(ctx context.Context, s *Snapshot) error {
	var read groupOffsets
	if err := o.Await(ctx, s, func(ctx context.Context) (err error) {
		read, err = o.groups.fetch(ctx, s)
		return err
	}); err != nil {
		return err
	}
	return o.groups.add(ctx, s, read)
}

// GroupFailed makes a group of the last snapshot unknown.
func (o *Observer) GroupFailed(g *Group, reason error) { o.groups.fail(g, reason) }

func (r *groupReader) fail(g *Group, reason error) { g.Certainty = r.ages.unknown(g.Subject(), reason) }

// groupOffsets are the offsets of the groups on both sides, by name.
type groupOffsets struct {
	from, to map[string]cluster.GroupOffsets
}

// fetch reads the offsets, and sets last to the groups that have some on the source, or may have. It reads
// nothing of the state that the copy of records changes.
func (r *groupReader) fetch(ctx context.Context, s *Snapshot) (read groupOffsets, _ error) {
	r.ages.beginRound(time.Now())
	listing, err := r.source.all(ctx, s.Source, slices.AppendSeq(r.last, maps.Keys(s.State.GroupNames()))...)
	if err != nil {
		return read, err
	}
	names := slices.Compact(slices.Sorted(slices.Values(slices.Concat(listing.Names, pair.Literals(s.Scope.Groups)))))
	names = slices.DeleteFunc(names, func(name string) bool { return !s.Scope.Group(name) })
	for _, name := range names {
		if r.source.listed[name].ProtocolType == "connect" && r.source.hasMembers(name) {
			listing.ConnectWorkers = name
		}
	}
	from, err := r.source.offsets(ctx, names, r.source.listed)
	if err == nil && len(names) > 0 {
		err = r.checkTopics(ctx, s, from)
	}
	if err != nil {
		return read, err
	}
	s.Listing = r.listingOf(r.source, listing)
	hidden := slices.DeleteFunc(slices.Clone(s.Topics), func(t *Topic) bool { return t.Source.Known() })
	names = slices.DeleteFunc(names, func(name string) bool {
		if slices.ContainsFunc(hidden, func(t *Topic) bool { return t.HasCommitsOf(name) }) {
			return false // the source omits those offsets, and the group may have no others
		}
		offsets := from[name]
		if offsets.Err != nil || len(offsets.OffsetResponses) == 0 && cluster.IsShare(r.source.listed[name]) {
			return false // the configs of such a share group decide where it starts
		}
		return !slices.ContainsFunc(offsets.Partitions().Topics(), func(t string) bool { return s.Topic(t) != nil })
	})
	switch r.last, read.from = slices.Clone(names), from; {
	case s.Same:
		listing, err = r.target.all(ctx, s.Target, slices.AppendSeq(names, maps.Keys(s.State.GroupNames()))...)
		names = slices.DeleteFunc(listing.Names, func(name string) bool { return !s.Scope.Group(name) })
	case len(names) > 0:
		err = r.target.list(ctx, s.Target)
	}
	if err == nil {
		kinds := kadm.ListedGroups{}
		maps.Copy(kinds, r.target.listed)
		for _, name := range r.last {
			kinds[name] = r.source.listed[name]
		}
		read.to, err = r.target.offsets(ctx, names, kinds)
	}
	return read, err
}

// add adds the groups and the comparison of their commits to a snapshot.
func (r *groupReader) add(ctx context.Context, s *Snapshot, read groupOffsets) error {
	if r.pair.Log != nil && len(read.to) > 0 { // a run that is going on may have made those commits
		if err := r.pair.Log.Refresh(ctx); err != nil {
			return err
		}
	}
	var source, target []Commit
	before := r.copiedIn
	r.copiedIn, s.Groups = map[string]map[cluster.Partition]int32{}, nil
	for _, name := range slices.Sorted(maps.Keys(read.to)) {
		_, onSource := slices.BinarySearch(r.last, name)
		if !onSource && len(read.to[name].OffsetResponses) == 0 {
			continue
		}
		if r.copiedIn[name] = before[name]; before[name] == nil {
			r.copiedIn[name] = map[cluster.Partition]int32{}
		}
		g, err := r.group(ctx, s, name, read.from[name], read.to[name])
		if err != nil {
			return err
		}
		if onSource {
			s.Groups = append(s.Groups, g)
		} else if cluster.IsShare(r.target.listed[name]) {
			g.Share = &ShareGroup{}
		}
		if s.Same && g.Known() {
			source, target = append(source, commitsOf(s, g, read.from[name])...), append(target, commitsOf(s, g, read.to[name])...)
		}
	}
	s.Commits = Fact[Comparison[Commit]]{s.Listing.Certainty, Compare(source, target, true, Identical)}
	return r.translate(ctx, s)
}

// checkTopics makes the source's list incomplete if a topic has disappeared since the snapshot. The
// source omits the offsets for a topic that it does not describe. The list is also incomplete if a
// group has offsets for a selected topic that was created since, because the snapshot cannot take them.
func (r *groupReader) checkTopics(ctx context.Context, s *Snapshot, groups map[string]cluster.GroupOffsets) error {
	now, err := r.pair.Source.Metadata(ctx)
	if now.ID != s.Source.ID { // the offsets may be those of another cluster at the same address
		r.source.incomplete = cmp.Or(r.source.incomplete, fmt.Errorf("the cluster ID has changed: %w", cluster.ErrAgain))
	}
	for _, t := range s.Topics {
		if _, listed := now.Topics[t.Name]; t.Source.Present() && !listed {
			r.source.incomplete = cmp.Or(r.source.incomplete, fmt.Errorf("%s: %w", t.Name, cluster.ErrNoTopic))
		}
	}
	for _, g := range groups {
		for name := range g.OffsetResponses {
			t, listed := now.Topics[name]
			if before, known := s.Source.Topics[name]; listed && (!known || before.ID != t.ID) && s.Scope.Topic(t) {
				r.source.incomplete = cmp.Or(r.source.incomplete, fmt.Errorf("the topic %s was created during the listing: %w", name, cluster.ErrAgain))
			}
		}
	}
	return err
}

func (r *groupReader) listingOf(l *lister, listing Listing) Fact[Listing] {
	fact := Found(listing, r.ages.now)
	if l.incomplete != nil {
		fact.Certainty = r.ages.unknown(l.Name, l.incomplete)
	}
	return fact
}

func (r *groupReader) group(ctx context.Context, s *Snapshot, name string, from, to cluster.GroupOffsets) (g *Group, err error) {
	g = &Group{Name: name, Certainty: Certainty{Presence: Present, Since: r.ages.now}, OnSource: r.source.hasMembers(name), OnTarget: r.target.hasMembers(name)}
	if err := cmp.Or(from.Err, to.Err); err != nil {
		r.fail(g, fmt.Errorf("its offsets cannot be read: %w", err))
		return g, nil
	}
	listed := r.source.listed[name]
	if cluster.IsShare(listed) {
		if g.Share, err = r.shareGroup(ctx, name); cluster.Fatal(ctx, err) {
			return nil, err
		} else if err != nil {
			r.fail(g, fmt.Errorf("its configs cannot be read: %w", err))
			return g, nil
		}
	}
	if g.addOffsets(s, from.OffsetResponses, to.OffsetResponses); g.Share != nil && g.promoted(s) {
		g.Share.Missing = nil
	}
	to.Each(func(o kadm.OffsetResponse) {
		g.Moved = g.Moved || o.At >= 0 && s.Topic(o.Topic) != nil && !r.isCopy(ctx, s, name, o.Offset)
	})
	g.Streams, g.Changelogs = isStreams(s, listed, g), changelogsOf(s, r.source.listed, name)
	return g, ctx.Err()
}

func (g *Group) addOffsets(s *Snapshot, from, to kadm.OffsetResponses) {
	for _, o := range from.Sorted() {
		name, t := cluster.Partition{Topic: o.Topic, Index: o.Partition}, s.Topic(o.Topic)
		if t == nil {
			if s.Source.MayHave(o.Topic) && !slices.Contains(g.Others, o.Topic) {
				g.Others = append(g.Others, o.Topic)
			}
			continue
		}
		var bounds Fact[cluster.Bounds]
		if p := s.Partition(name); p != nil {
			bounds = p.Source
		}
		if o.At < 0 { // only a share group has such offsets
			if !g.Share.FromEarliest && bounds.Value.Start < bounds.Value.End {
				g.Share.Unplaced = name.String()
			}
			continue
		}
		target, exists := to.Lookup(o.Topic, o.Partition)
		if !exists {
			target.At = -1
		}
		copied := s.Partition(name).Copy()
		offset := offsetIn(name, g.Name, target.Offset, copied)
		// An active group may have committed since the bounds were read.
		offset.Source, offset.BeyondEnd = o.Offset, !g.OnSource && bounds.Known() && o.At > bounds.Value.End
		offset.Promoted, offset.Late = t.Promoted(), t.Promoted() && t.Source.Present() && (copied == nil || !copied.Knew(g.Name, o.At))
		g.Offsets = append(g.Offsets, offset)
	}
}

// offsetIn returns what the target and the state tell of an offset.
func offsetIn(name cluster.Partition, group string, target kadm.Offset, copied *state.Partition) Offset {
	o := Offset{Partition: name, Source: kadm.Offset{At: -1}, Target: target, Translated: -1, Begun: copied != nil}
	if copied != nil {
		last, _ := copied.Given(group)
		o.Given, o.Regressed = last >= 0, target.At < last
	}
	return o
}

// isCopy reports whether a group's offset on the target comes from a run, and not from the group.
//
// The state has only the latest offsets that the runs have committed, and a power failure of the
// target can bring back any older one. Like every copy, that has no leader epoch. An operator's reset
// looks the same, so the offset counts as a copy only if the target may have restarted since it had a known one.
func (r *groupReader) isCopy(ctx context.Context, s *Snapshot, group string, o kadm.Offset) bool {
	name, t := cluster.Partition{Topic: o.Topic, Index: o.Partition}, s.Topic(o.Topic)
	// Even a recreated topic has copies, or the group would be left alone in its other topics too.
	if t.State == nil || t.State.Partitions[o.Partition] == nil {
		return false
	}
	copied := t.State.Partitions[o.Partition]
	if copied.Wrote(group, o.At) {
		if p := s.Partition(name); p != nil && p.Target.Present() {
			r.copiedIn[group][name] = p.Target.Value.Epoch
		}
		return true
	}
	if _, highest := copied.Given(group); !s.Same || t.Promoted() || o.LeaderEpoch >= 0 || o.At > highest || slices.Contains(t.State.Groups.LeftAlone, group) {
		return false
	}
	epoch, seen := r.copiedIn[group][name]
	if !seen {
		return true
	}
	now, _ := r.target.Bounds(ctx, []cluster.Partition{name}) // the snapshot's may be older than the restart
	b, known := now[name]
	return !known || b.Epoch != epoch
}

func (r *groupReader) translate(ctx context.Context, s *Snapshot) error {
	known := map[sourceOffset]int64{}
	for _, g := range s.Groups {
		for i := range g.Offsets {
			o := &g.Offsets[i]
			key := sourceOffset{s.Partition(o.Partition).Copy(), o.Source.At}
			if key.partition == nil {
				continue
			}
			translated, ok := r.translations[key]
			if !ok || s.Same { // a mirror can lose its tail
				var err error
				if translated, ok, err = r.pair.Log.Translate(ctx, o.Partition, o.Source.At); err != nil {
					return err
				}
			}
			if ok {
				o.Translated = translated
			}
			if ok && translated < key.partition.End { // the next record may follow a gap
				known[key] = translated
			}
		}
	}
	r.translations = known
	return nil
}

func (r *groupReader) shareGroup(ctx context.Context, name string) (*ShareGroup, error) {
	overrides := func(l *lister) (cluster.Configs, error) {
		described, err := l.Describe(ctx, kmsg.ConfigResourceTypeGroupConfig, []string{name})
		return described[name].Overrides, cmp.Or(err, described[name].Err)
	}
	wanted, err := overrides(r.source)
	g := &ShareGroup{Missing: wanted, FromEarliest: wanted["share.auto.offset.reset"] == "earliest"}
	if r.pair.Options.Replica != nil { // it copies the configs of all groups, and must know that it has
		g.Missing = nil
	}
	if len(g.Missing) == 0 {
		return g, err
	}
	present, err := overrides(r.target)
	for config := range present { // the target's own value may be deliberate
		delete(g.Missing, config)
	}
	return g, err
}

// promoted reports whether all topics of a share group are promoted, so that its configs are the
// target's own. A group without start offsets may read any topic.
func (g *Group) promoted(s *Snapshot) bool {
	if len(g.Offsets) > 0 {
		return !slices.ContainsFunc(g.Offsets, func(o Offset) bool { return !o.Promoted })
	}
	return len(s.Topics) > 0 && !slices.ContainsFunc(s.Topics, func(t *Topic) bool { return !t.Promoted() })
}

// TargetGroups returns all groups of the target, selected or not, with their offsets there.
func (o *Observer) TargetGroups(ctx context.Context, s *Snapshot) (groups []*Group, _ Fact[Listing], _ error) {
	r := &o.groups
	if s.TargetOnly {
		r.ages.beginRound(s.Began)
	}
	listing, err := r.target.all(ctx, s.Target, slices.Collect(maps.Keys(s.State.GroupNames()))...)
	if err != nil {
		return nil, Fact[Listing]{}, err
	}
	all, err := r.target.offsets(ctx, listing.Names, r.target.listed)
	for _, name := range listing.Names {
		g := &Group{Name: name, Certainty: Certainty{Presence: Present, Since: s.Began}, OnTarget: r.target.hasMembers(name)}
		if groups = append(groups, g); all[name].Err != nil {
			g.Certainty = Certainty{Since: s.Began, Reason: fmt.Errorf("its offsets cannot be read: %w", all[name].Err)}
		}
		for _, o := range all[name].Sorted() {
			if partition := (cluster.Partition{Topic: o.Topic, Index: o.Partition}); o.At >= 0 {
				copied := s.State.Partition(partition)
				g.Offsets, g.Moved = append(g.Offsets, offsetIn(partition, name, o.Offset, copied)), g.Moved || copied != nil && !copied.Wrote(name, o.At)
			}
		}
	}
	return groups, r.listingOf(r.target, listing), err
}

// AbsentOnTarget returns those of some groups for which the target is proven to have no offset.
func (o *Observer) AbsentOnTarget(ctx context.Context, s *Snapshot, names []string) ([]string, error) {
	target := o.groups.target
	if err := target.list(ctx, s.Target); err != nil {
		return nil, err
	}
	all, err := target.offsets(ctx, names, target.listed)
	if err != nil {
		return nil, err
	}
	return slices.DeleteFunc(names, func(name string) bool {
		if all[name].Err != nil || len(all[name].OffsetResponses) > 0 {
			return true
		}
		starts, err := target.StartOffsets(ctx, name) // it may be a share group that the target does not list
		return len(starts) > 0 || err != nil && !cluster.Unsupported(err) && !errors.Is(err, kerr.GroupIDNotFound)
	}), nil
}
