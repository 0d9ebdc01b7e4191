package observe

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/iggykafka/gateway/internal/groups/failedjobs"
	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
)

// This file has what is special about reading share groups.
//
// A failed job is either unfinished in its group's window, or has a dead letter that the group's bookmark shows as open.
// The bookmarks are the commits of a group of their own; see package failedjobs. A reading in which a job is in neither
// place would lose it in a failover. The source changes the two in these orders:
//
//	a first failure  commits the bookmark, writes the letter, and then finishes the job in the window
//	a retry          reopens the job in the window, and then moves the bookmark past its letter
//
// So the bookmarks are read before the windows, and those that are new by then are added afterwards. No list of groups
// has the bookmarks, so the first reading finds them only through the windows, and then reads both again.

// sourceOffsets reads the offsets of the named groups, and of their bookmarks.
func (r *groupRetriever) sourceOffsets(ctx context.Context, snapshot *Snapshot, names []string) (map[string]cluster.GroupOffsets, error) {
	all, err := r.readInOrder(ctx, snapshot, names)
	if err != nil {
		return nil, err
	}
	var outOfOrder []string
	for id, owner := range bookmarkOwners(snapshot, all) {
		_, found := all[id]
		if _, readFirst := slices.BinarySearch(names, id); found && !readFirst {
			outOfOrder = append(outOfOrder, id, owner)
		}
	}
	if len(outOfOrder) == 0 {
		return all, nil
	}
	reread, err := r.readInOrder(ctx, snapshot, union(outOfOrder, bookmarksOf(all, outOfOrder)))
	maps.Copy(all, reread)
	return all, err
}

// bookmarksOf returns the bookmark groups in all that belong to some share groups.
func bookmarksOf(all map[string]cluster.GroupOffsets, owners []string) (ids []string) {
	owners = union(owners)
	for id := range all {
		owner, _, isBookmark := failedjobs.OwnerOfBookmarks(id)
		if _, wanted := slices.BinarySearch(owners, owner); isBookmark && wanted {
			ids = append(ids, id)
		}
	}
	return ids
}

// readInOrder reads the bookmarks among the named groups, then the other groups, and then the new bookmarks of those.
func (r *groupRetriever) readInOrder(ctx context.Context, snapshot *Snapshot, names []string) (map[string]cluster.GroupOffsets, error) {
	isOther := func(name string) bool { return !failedjobs.IsBookmarkGroup(name) }
	all, err := r.source.offsets(ctx, slices.DeleteFunc(slices.Clone(names), isOther), nil)
	if err != nil {
		return nil, err
	}
	others, err := r.source.offsets(ctx, slices.DeleteFunc(slices.Clone(names), failedjobs.IsBookmarkGroup), r.source.listedGroups)
	if err != nil {
		return nil, err
	}
	maps.Copy(all, others)
	return all, r.addNewBookmarks(ctx, snapshot, all)
}

// bookmarkOwners returns the share groups by the IDs that their selected bookmarks would have.
func bookmarkOwners(snapshot *Snapshot, all map[string]cluster.GroupOffsets) map[string]string {
	owners := map[string]string{}
	for name, offsets := range all {
		for topic := range offsets.OffsetResponses {
			if id := failedjobs.BookmarkGroup(name, topic); offsets.Share.KnowsWindows && snapshot.Scope.CoversGroup(id) {
				owners[id] = name
			}
		}
	}
	return owners
}

// addNewBookmarks reads the bookmarks of all share groups again. It gives a share group an error if they cannot be
// copied together with its windows.
func (r *groupRetriever) addNewBookmarks(ctx context.Context, snapshot *Snapshot, all map[string]cluster.GroupOffsets) error {
	owners := bookmarkOwners(snapshot, all)
	later, err := r.source.FetchOffsets(ctx, slices.Collect(maps.Keys(owners)), nil)
	for id, bookmarks := range later {
		earlier := all[id]
		if err := whyNotCopyable(snapshot, earlier, bookmarks); err != nil {
			all[owners[id]] = cluster.GroupOffsets{Err: fmt.Errorf("its open dead letters are in the group %s: %w", id, err)}
			continue
		}
		bookmarks.Each(func(o kadm.OffsetResponse) {
			if _, known := earlier.Lookup(o.Topic, o.Partition); !known {
				earlier.Add(o)
				all[id] = earlier
			}
		})
	}
	return err
}

func whyNotCopyable(snapshot *Snapshot, readings ...cluster.GroupOffsets) error {
	for _, bookmarks := range readings {
		if bookmarks.Err != nil {
			return bookmarks.Err
		}
		for topic := range bookmarks.OffsetResponses {
			if _, existed := snapshot.SourceMetadata.Topics[topic]; !existed && snapshot.Scope.CoversTopicName(topic) {
				return fmt.Errorf("the topic %s was created during the listing: %w", topic, cluster.ErrAgain)
			}
		}
	}
	return nil
}

// decideOnWindows keeps the windows that a run can copy. For the other offsets of a share group, it notes how many
// finished records would be delivered again.
func (g *Group) decideOnWindows(snapshot *Snapshot, source, target cluster.ShareProgress) {
	for i := range g.Offsets {
		o := &g.Offsets[i]
		o.MetadataIsState = true
		if snapshot.SameOffsets && source.HasWindow[o.Partition] && target.KnowsWindows {
			continue
		}
		o.Source.Metadata = ""
		partition := snapshot.Partition(o.Partition)
		if partition == nil || !partition.SourceBounds.Present() { // the topic's own verdict says so
			continue
		}
		beyondStart := partition.SourceBounds.Value.End - max(o.Source.At, partition.SourceBounds.Value.Start)
		switch lag := source.Lags[o.Partition]; {
		case lag >= 0:
			o.Repeats = max(beyondStart-lag, 0)
		case beyondStart > 0:
			o.Repeats = UnknownJobs
		}
	}
}

// countLettersLeftBehind sets Offset.LettersLeftBehind. Translated offsets leave all open letters behind, because a letter
// names its job by the source's offset. So does a selection without their dead-letter topic. It returns only a fatal error.
func (r *groupRetriever) countLettersLeftBehind(ctx context.Context, snapshot *Snapshot, g *Group, source map[string]cluster.GroupOffsets) error {
	leavesLetters := func(o Offset) bool {
		for topic := range source[failedjobs.BookmarkGroup(g.Name, o.Partition.Topic)].OffsetResponses {
			if snapshot.Topic(topic) == nil {
				return true
			}
		}
		return !snapshot.SameOffsets
	}
	// Kafka and older gateways have no open letters.
	if !source[g.Name].Share.KnowsWindows || !slices.ContainsFunc(g.Offsets, leavesLetters) {
		return nil
	}
	counts, err := failedjobs.Client{Requestor: r.source.Client}.Counts(ctx, g.Name)
	if cluster.IsFatal(ctx, err) {
		return err
	}
	open := make(map[cluster.Partition]int64, len(counts))
	for _, p := range counts {
		open[cluster.Partition{Topic: p.Topic, Index: p.Partition}] = max(p.OpenLetters, UnknownJobs)
	}
	for i := range g.Offsets {
		o := &g.Offsets[i]
		switch {
		case !leavesLetters(*o):
		case err != nil:
			o.LettersLeftBehind = UnknownJobs
		default:
			o.LettersLeftBehind = open[o.Partition]
		}
	}
	return nil
}

// linkBookmarks sets Group.Bookmarks for the groups that hold bookmarks.
func linkBookmarks(groups []*Group) {
	byName := make(map[string]*Group, len(groups))
	for _, g := range groups {
		byName[g.Name] = g
	}
	for _, g := range groups {
		name, topic, isBookmark := failedjobs.OwnerOfBookmarks(g.Name)
		if !isBookmark {
			continue
		}
		g.Bookmarks = &Bookmarks{Owner: byName[name], JobTopic: topic}
		isPromoted := func(o Offset) bool { return o.Partition.Topic == topic && o.TopicPromoted }
		isMissing := func(o Offset) bool { return o.Target.At < 0 }
		if owner := byName[name]; owner != nil && !slices.ContainsFunc(g.Offsets, isMissing) {
			g.Bookmarks.Switched = owner.ActiveOnTarget() || slices.ContainsFunc(owner.Offsets, isPromoted)
		}
	}
}
