package commits

import (
	"context"
	"maps"
	"slices"

	"github.com/iggykafka/gateway/internal/replication/engine/observe"
)

// This file orders the commits of a share group. A failed job is either unfinished in the group's window, or has a dead
// letter that a bookmark keeps open. The target may refuse any commit, as it does once the workers have switched, and the
// source may be lost at any time. So the target gets the changes in the order in which the source makes them:
//
//  1. a new bookmark, before the window that has finished the jobs of its letters
//  2. the window
//  3. a moved bookmark, after the window that has reopened the jobs of the letters that it closes

// writeInOrder makes the commits that are due, except those whose precondition the target lacks.
func (c *Copier) writeInOrder(ctx context.Context, snapshot *observe.Snapshot, groups []*observe.Group, due commitsByGroup) error {
	added, moved := due.takeBookmarks()
	if err := c.writeBookmarks(ctx, snapshot, added); err != nil {
		return err
	}
	for group, commits := range added {
		if !targetHas(group, commits) {
			delete(due, group.Bookmarks.Owner)
		}
	}
	if err := c.write(ctx, snapshot, groups, due); err != nil {
		return err
	}
	maps.DeleteFunc(moved, func(group *observe.Group, _ []observe.Offset) bool { return !c.gate.targetHasWindows(group.Bookmarks) })
	return c.writeBookmarks(ctx, snapshot, moved)
}

func (c *Copier) writeBookmarks(ctx context.Context, snapshot *observe.Snapshot, due commitsByGroup) error {
	if len(due) == 0 {
		return nil
	}
	return c.write(ctx, snapshot, slices.Collect(maps.Keys(due)), due)
}

// takeBookmarks removes the commits of bookmarks. It returns those that the target lacks, and those that it has.
func (due commitsByGroup) takeBookmarks() (added, moved commitsByGroup) {
	added, moved = commitsByGroup{}, commitsByGroup{}
	for group, commits := range due {
		if group.Bookmarks == nil {
			continue
		}
		delete(due, group)
		for _, commit := range commits {
			if commit.Target.At < 0 {
				added[group] = append(added[group], commit)
			} else {
				moved[group] = append(moved[group], commit)
			}
		}
	}
	return added, moved
}

// targetHas reports whether the target has an offset of a group in the partition of each commit.
func targetHas(group *observe.Group, commits []observe.Offset) bool {
	return !slices.ContainsFunc(group.Offsets, func(o observe.Offset) bool {
		return o.Target.At < 0 && slices.ContainsFunc(commits, func(c observe.Offset) bool { return c.Partition == o.Partition })
	})
}

// targetHasWindows reports whether the target has the windows that were released together with some bookmarks.
func (g *gate) targetHasWindows(bookmarks *observe.Bookmarks) bool {
	owner := bookmarks.Owner
	if owner == nil {
		return true
	}
	lacks := func(o observe.Offset) bool {
		released, isReleased := g.releasedCommit(owner, o)
		has := isReleased && o.Target.At == released.At && o.Target.Metadata == released.Metadata
		return o.Partition.Topic == bookmarks.JobTopic && !has
	}
	return owner.Known() && !slices.ContainsFunc(owner.Offsets, lacks)
}
