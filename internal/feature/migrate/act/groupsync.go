package act

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/internal/feature/migrate/assess"
	"github.com/iggykafka/gateway/internal/feature/migrate/cluster"
	"github.com/iggykafka/gateway/internal/feature/migrate/observe"
	"github.com/iggykafka/gateway/internal/feature/migrate/pair"
	"github.com/iggykafka/gateway/internal/feature/migrate/state"
)

// groupSync commits the source's offsets on the target.
//
// Each commit is announced in the state topic. An offset on the target that was never announced
// is thus the group's own, and from then on the group is left alone.
type groupSync struct {
	pair     *pair.Pair
	observer *observe.Observer
	findings *assess.Findings
	// ahead holds source offsets that the copy had not reached. A consumer at the end of a live
	// topic is always ahead, so it gets such an earlier offset once that is reached.
	ahead map[observe.GroupPartition]aheadOffset
	// readAt is the time of the last read, or zero if that sync has missed a group.
	readAt time.Time
	// gate takes the place of those for mirrors.
	gate  commitGate
	guard *tailGuard
	// removes says that the run deletes the copied commits that the source has deleted.
	removes bool
	// lanes are connections to the target, whose commits then share its syncs. There are as many as were needed.
	lanes []*cluster.Cluster
}

// aheadOffset is a source offset that was read at a time.
type aheadOffset struct {
	kadm.Offset
	readAt time.Time
}

// sync adds the groups to a snapshot, commits what is due, and notes that in the snapshot.
func (y *groupSync) sync(ctx context.Context, s *observe.Snapshot) (err error) {
	if err := y.observer.Groups(ctx, s); err != nil {
		return err
	}
	if s.Same {
		if err := y.gate.admit(ctx, y.observer, s, y.guard.jobs); err != nil {
			return err
		}
	}
	var (
		announced, done []state.Entry
		groups          = slices.DeleteFunc(slices.Clone(s.Groups), func(g *observe.Group) bool { return !g.Known() || g.Active() })
		due             = map[*observe.Group][]observe.Offset{}
		ahead           = map[observe.GroupPartition]aheadOffset{}
	)
	for _, g := range groups {
		if s.Same {
			due[g] = y.gate.due(s, g)
		} else if due[g], err = y.due(ctx, g, ahead); err != nil {
			return err
		}
	}
	removals, err := y.screen(ctx, s, due)
	if err != nil {
		return err
	}
	groups = slices.DeleteFunc(groups, func(g *observe.Group) bool { return len(due[g]) == 0 && g.Share == nil })
	for _, g := range groups {
		announced = append(announced, commitEntries(g, due[g], false)...)
	}
	failed := false
	if err := y.pair.Log.Append(ctx, announced...); err != nil {
		return err
	}
	errs, err := y.inLanes(ctx, s, len(groups), func(ctx context.Context, target *cluster.Cluster, i int) error {
		return commit(ctx, target, s, groups[i], due[groups[i]])
	})
	if err != nil {
		return err
	}
	for i, g := range groups {
		switch err := errs[i]; {
		case err == nil:
			noteCommitted(g, due[g])
			done = append(done, commitEntries(g, due[g], true)...)
		case cluster.Fatal(ctx, err):
			return err
		case errors.Is(err, kerr.UnknownMemberID), errors.Is(err, kerr.IllegalGeneration), errors.Is(err, kerr.RebalanceInProgress), errors.Is(err, kerr.NonEmptyGroup):
			g.OnTarget = true
		case cluster.Temporary(err):
			y.observer.GroupFailed(g, fmt.Errorf("its offsets cannot be committed: target: %w", err))
		default:
			failed = true
			y.findings.Update("commit", assess.Finding{Severity: assess.Error, Subject: g.Subject(), Message: fmt.Sprintf("its offsets cannot be committed: target: %v", err)})
		}
	}
	if y.ahead, y.readAt = ahead, s.Began; failed || !s.AllGroupsKnown() {
		y.readAt = time.Time{}
	}
	if err := y.pair.Log.Append(ctx, done...); err != nil {
		return err
	}
	return y.remove(ctx, s, removals)
}

// screen returns the commits that are to be removed. It drops those, and the due ones that move back, if the guard objects.
func (y *groupSync) screen(ctx context.Context, s *observe.Snapshot, due map[*observe.Group][]observe.Offset) ([]observe.Setting[observe.Commit], error) {
	removals, _ := assess.ReconcileCommits(s, y.removes)
	rewinds, guarded := func(o observe.Offset) bool { return o.Translated < o.Target.At }, len(removals) > 0
	for _, offsets := range due {
		guarded = guarded || slices.ContainsFunc(offsets, rewinds)
	}
	if !guarded {
		return nil, nil
	}
	if allowed, err := y.guard.allows(ctx, s); allowed || err != nil {
		return removals, err
	}
	for g := range due {
		due[g] = slices.DeleteFunc(due[g], rewinds)
	}
	return nil, nil
}

// remove deletes commits on the target, and drops them from the snapshot. The verdict names those that stay.
func (y *groupSync) remove(ctx context.Context, s *observe.Snapshot, removals []observe.Setting[observe.Commit]) error {
	var entries []state.Entry
	for _, c := range removals {
		entries = append(entries, s.State.Partition(c.Target.Partition).Withdraw(c.Target.Partition, c.Target.Group, c.Target.At)...)
	}
	if err := y.pair.Log.Append(ctx, entries...); err != nil || len(removals) == 0 {
		return err
	}
	errs, err := y.inLanes(ctx, s, len(removals), func(ctx context.Context, target *cluster.Cluster, i int) error {
		c := removals[i].Target
		if c.Share {
			return target.DeleteStartOffsets(ctx, c.Group, c.Partition.Topic)
		}
		// A gateway takes the offset -1 for a deletion. Unlike OffsetDelete, that cannot outlast a promotion.
		return commit(ctx, target, s, &observe.Group{Name: c.Group}, []observe.Offset{{Partition: c.Partition, Translated: -1}})
	})
	removed := map[*observe.Commit]bool{}
	for i, c := range removals {
		removed[c.Target] = err == nil && errs[i] == nil
	}
	s.Commits.Value.Settings = slices.DeleteFunc(s.Commits.Value.Settings, func(c observe.Setting[observe.Commit]) bool { return removed[c.Target] })
	return err
}

// There is a lane for so many requests, up to a maximum.
const requestsPerLane, maxLanes = 8, 32

// inLanes makes n requests to the target, many at once, and returns the error of each.
func (y *groupSync) inLanes(ctx context.Context, s *observe.Snapshot, n int, request func(context.Context, *cluster.Cluster, int) error) ([]error, error) {
	lanes, errs := min(1+n/requestsPerLane, maxLanes), make([]error, n)
	for len(y.lanes) < lanes {
		lane, err := y.pair.Clone(y.pair.Target)
		if err != nil {
			return nil, err
		}
		y.lanes = append(y.lanes, lane)
	}
	return errs, y.observer.Await(ctx, s, func(ctx context.Context) error {
		var running sync.WaitGroup
		for first, lane := range y.lanes[:lanes] {
			running.Go(func() {
				for i := first; i < n; i += lanes {
					errs[i] = request(ctx, lane, i)
				}
			})
		}
		running.Wait()
		return ctx.Err()
	})
}

// noteCommitted updates a group's offsets on the target.
func noteCommitted(g *observe.Group, committed []observe.Offset) {
	for i := range g.Offsets { // both are in the same order
		if o := &g.Offsets[i]; len(committed) > 0 && committed[0].Partition == o.Partition {
			o.Target.At, o.Target.Metadata, o.AsOf = committed[0].Translated, committed[0].Source.Metadata, committed[0].AsOf
			o.Given, o.Regressed, committed = true, false, committed[1:]
		}
	}
	if g.Share != nil {
		g.Share.Missing = nil
	}
}

// due returns the offsets of a group that must be committed, and notes those that are ahead.
func (y *groupSync) due(ctx context.Context, g *observe.Group, ahead map[observe.GroupPartition]aheadOffset) (due []observe.Offset, err error) {
	for i, o := range g.Offsets {
		if key := (observe.GroupPartition{Group: g.Name, Partition: o.Partition}); o.Translated < 0 {
			earlier, noted := y.ahead[key]
			if !noted { // the last sync has left it up to date
				g.Offsets[i].AsOf = y.readAt
			}
			if ahead[key] = (aheadOffset{o.Source, g.Since}); !noted || earlier.At > o.Source.At || !o.Begun {
				continue
			}
			translated, reached, err := y.pair.Log.Translate(ctx, o.Partition, earlier.At)
			if err != nil {
				return nil, err
			}
			if !reached {
				ahead[key] = earlier
				continue
			}
			if o.Source, o.Translated, o.AsOf = earlier.Offset, translated, earlier.readAt; o.Copied() {
				g.Offsets[i].AsOf = o.AsOf
			}
		}
		if !o.Copied() {
			due = append(due, o)
		}
	}
	return due, nil
}

func commitEntries(g *observe.Group, offsets []observe.Offset, done bool) (entries []state.Entry) {
	for _, o := range offsets {
		entries = append(entries, &state.Commit{Partition: o.Partition, Group: g.Name, Offset: o.Translated, Done: done})
	}
	return entries
}

// commit commits as an admin tool does, which the target refuses while the group has members.
// Only the next sync tries again, because a target that was down may have lost the announcement.
func commit(ctx context.Context, target *cluster.Cluster, s *observe.Snapshot, g *observe.Group, due []observe.Offset) error {
	offsets, mirrors := kadm.Offsets{}, map[string]cluster.Mirror{}
	for _, o := range due {
		t := s.Topic(o.Partition.Topic)
		mirrors[t.Name] = cluster.Mirror{ID: t.Target.Value.ID, Source: t.Mirror}
		// The source's leader epoch means nothing on the target.
		offsets.Add(kadm.Offset{Topic: o.Partition.Topic, Partition: o.Partition.Index, At: o.Translated, LeaderEpoch: -1, Metadata: o.Source.Metadata})
	}
	switch {
	case g.Share != nil:
		return copyShareGroup(ctx, target, g, offsets, mirrors)
	case s.Same:
		return target.CommitToMirrors(ctx, g.Name, offsets, mirrors)
	default:
		committed, err := target.Admin.CommitOffsets(ctx, g.Name, offsets)
		return cmp.Or(err, committed.Error())
	}
}

// copyShareGroup sets a share group's configs and start offsets. The target refuses the offsets while it has members.
func copyShareGroup(ctx context.Context, target *cluster.Cluster, g *observe.Group, offsets kadm.Offsets, mirrors map[string]cluster.Mirror) error {
	if len(g.Share.Missing) > 0 {
		resource := kmsg.IncrementalAlterConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: g.Name}
		for name, value := range g.Share.Missing.Pointers() {
			resource.Configs = append(resource.Configs, kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: name, Value: value})
		}
		if err := target.AlterConfigs(ctx, resource); err != nil {
			return cluster.Needing(err, "ALTER_CONFIGS on the group")
		}
	}
	if len(offsets) == 0 {
		return nil
	}
	return target.SetStartOffsets(ctx, g.Name, offsets, mirrors)
}
