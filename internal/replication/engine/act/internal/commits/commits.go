// Package commits commits the source's offsets on the target.
//
// A group can switch to the target at any time, and must then keep its own offsets. Say that a run commits offset 10,
// the group switches, reads up to 15 and stops, and the source still has 10. The group has no members, so the target
// would take 10 again. Each commit is therefore announced in the state topic before it is made. An offset on the target
// that was never announced is the group's own, and from then on the group is left alone.
package commits

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/iggykafka/gateway/internal/replication/engine/act/internal/copier"
	"github.com/iggykafka/gateway/internal/replication/engine/act/internal/tailguard"
	"github.com/iggykafka/gateway/internal/replication/engine/assess"
	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
	"github.com/iggykafka/gateway/internal/replication/engine/observe"
	"github.com/iggykafka/gateway/internal/replication/engine/pair"
	"github.com/iggykafka/gateway/internal/replication/engine/state"
)

// Copier copies the commits of one run.
type Copier struct {
	pair     *pair.Pair
	observer *observe.Observer
	guard    *tailguard.Guard
	findings *assess.Findings
	removes  bool

	// gate decides what is due for mirrors, and translator for other copies.
	gate       gate
	translator translator
	// lanes are connections to the target, whose commits then share its syncs. There are as many as were needed.
	lanes []*cluster.Cluster
}

// New returns a Copier for a pair that has its state topic. With removes, it deletes the copied commits that the source has deleted.
func New(p *pair.Pair, observer *observe.Observer, guard *tailguard.Guard, findings *assess.Findings, removes bool) *Copier {
	return &Copier{pair: p, observer: observer, guard: guard, findings: findings, removes: removes, translator: translator{log: p.Log}, lanes: []*cluster.Cluster{p.Target}}
}

// Mark returns the offsets that the mirrors must reach for the next commits, or nil if none wait.
func (y *Copier) Mark() *observe.Mark { return y.gate.mark }

// Sync adds the groups to a snapshot, commits what is due, and notes that in the snapshot.
func (y *Copier) Sync(ctx context.Context, s *observe.Snapshot, jobs []*copier.Job) error {
	if err := y.observer.Groups(ctx, s); err != nil {
		return err
	}
	groups := slices.DeleteFunc(slices.Clone(s.Groups), func(g *observe.Group) bool { return !g.Known() || g.Active() })
	due, err := y.due(ctx, s, groups, jobs)
	if err != nil {
		return err
	}
	removals, err := y.screen(ctx, s, due)
	if err != nil {
		return err
	}
	groups = slices.DeleteFunc(groups, func(g *observe.Group) bool { return len(due[g]) == 0 && g.Share == nil })
	if err := y.write(ctx, s, groups, due); err != nil {
		return err
	}
	if err := y.remove(ctx, s, removals); err != nil {
		return err
	}
	y.gate.extendAims(jobs)
	return nil
}

// due returns the offsets that the target lacks, and may have now.
func (y *Copier) due(ctx context.Context, s *observe.Snapshot, groups []*observe.Group, jobs []*copier.Job) (map[*observe.Group][]observe.Offset, error) {
	if !s.Same {
		return y.translator.due(ctx, groups)
	}
	if err := y.gate.admit(ctx, y.observer, s, jobs); err != nil {
		return nil, err
	}
	due := map[*observe.Group][]observe.Offset{}
	for _, g := range groups {
		due[g] = y.gate.due(s, g)
	}
	return due, nil
}

// write announces commits, makes them, and stores which have succeeded.
func (y *Copier) write(ctx context.Context, s *observe.Snapshot, groups []*observe.Group, due map[*observe.Group][]observe.Offset) error {
	var announced, done []state.Entry
	for _, g := range groups {
		announced = append(announced, commitEntries(g, due[g], false)...)
	}
	if err := y.pair.Log.Append(ctx, announced...); err != nil {
		return err
	}
	errs, err := y.inLanes(ctx, s, len(groups), func(ctx context.Context, target *cluster.Cluster, i int) error {
		return commit(ctx, target, s, groups[i], due[groups[i]])
	})
	if err != nil {
		return err
	}
	failed := false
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
	y.translator.synced(s.Began, !failed && s.AllGroupsKnown())
	return y.pair.Log.Append(ctx, done...)
}

// screen returns the commits that are to be removed. It drops those, and the due ones that move back, if the guard objects.
func (y *Copier) screen(ctx context.Context, s *observe.Snapshot, due map[*observe.Group][]observe.Offset) ([]observe.Setting[observe.Commit], error) {
	removals, _ := assess.ReconcileCommits(s, y.removes)
	rewinds := func(o observe.Offset) bool { return o.Translated < o.Target.At }
	guarded := len(removals) > 0
	for _, offsets := range due {
		guarded = guarded || slices.ContainsFunc(offsets, rewinds)
	}
	if !guarded {
		return nil, nil
	}
	if allowed, err := y.guard.Allows(ctx, s); allowed || err != nil {
		return removals, err
	}
	for g := range due {
		due[g] = slices.DeleteFunc(due[g], rewinds)
	}
	return nil, nil
}

// remove deletes commits on the target, and drops them from the snapshot. The verdict names those that stay.
func (y *Copier) remove(ctx context.Context, s *observe.Snapshot, removals []observe.Setting[observe.Commit]) error {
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
func (y *Copier) inLanes(ctx context.Context, s *observe.Snapshot, n int, request func(context.Context, *cluster.Cluster, int) error) ([]error, error) {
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
			o.Target.At, o.Target.Metadata = committed[0].Translated, committed[0].Source.Metadata
			o.AsOf = committed[0].AsOf
			o.Given, o.Regressed = true, false
			committed = committed[1:]
		}
	}
	if g.Share != nil {
		g.Share.Missing = nil
	}
}

func commitEntries(g *observe.Group, offsets []observe.Offset, done bool) (entries []state.Entry) {
	for _, o := range offsets {
		entries = append(entries, &state.Commit{Partition: o.Partition, Group: g.Name, Offset: o.Translated, Done: done})
	}
	return entries
}
