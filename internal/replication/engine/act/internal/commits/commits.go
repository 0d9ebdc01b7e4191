// Package commits copies the committed offsets of groups from the source cluster to the target cluster. A run, which
// is the process that copies, calls [Copier.Sync] in each review: the phase in which it inspects both sides.
//
// A group can switch to the target at any time, and must then keep its own offsets. Say that a run commits offset 10,
// the group switches, reads up to 15 and stops, and the source still has 10. The group has no members, so the target
// would take 10 again. Each commit is therefore announced in the state topic before it is made. An offset on the target
// that was never announced is the group's own, and from then on the group is left alone.
//
// # Terms
//
//	commit     a group's committed offset in one partition, which kadm calls At; it is -1 if there is none
//	sync       one call of [Copier.Sync]
//	snapshot   what the review has read from both sides; the run's status is computed from it after the sync
//	active     a group that has members on the target, or an offset of its own there
//	due        a commit that the target lacks, and that may be made now
//	mirror     a target partition that keeps the source's offsets; gate.go decides which of its commits are due
//	translated any other target partition, whose records have new offsets; translator.go decides for it
//	reached    a commit is reached once the records before its offset have been copied
//	mark       the log end offsets of all source partitions, read just after some commits
//	checkpoint a record in which an application, such as Kafka Connect, stores how far it has come
//	job        the copy of one partition's records; see package copier
//
// A commit's Translated offset is the one to commit on the target, or -1 if the commit is not reached.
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
	pair           *pair.Pair
	observer       *observe.Observer
	guard          *tailguard.Guard // holds back changes that may come from a restored backup; see guardRollbacks
	findings       *assess.Findings // the warnings and errors for the operator
	removesCommits bool             // whether to delete the copied commits that the source has deleted

	// gate decides which commits are due for mirrors, and translator does so for translated partitions.
	gate       gate
	translator translator
	// lanes are clients of the target. Commits are sent over them in parallel, so that the target can store many with
	// one fsync. The method inLanes adds clients as it needs them.
	lanes []*cluster.Cluster
}

// New returns a Copier. p has the clients of both sides, and the state topic, which must exist already.
func New(p *pair.Pair, observer *observe.Observer, guard *tailguard.Guard, findings *assess.Findings, removes bool) *Copier {
	return &Copier{pair: p, observer: observer, guard: guard, findings: findings, removesCommits: removes, translator: translator{stateLog: p.StateLog}, lanes: []*cluster.Cluster{p.Target}}
}

// PendingMark returns the source offsets that the mirrors must reach before the next commits can be copied. It returns
// nil if no commits are waiting.
func (y *Copier) PendingMark() *observe.Mark { return y.gate.mark }

// Sync reads the groups of both sides into the snapshot, makes the commits that are due, and removes those that the
// source has deleted. It updates the snapshot with what it has changed. Groups that are active, or that cannot be read,
// are left alone.
func (y *Copier) Sync(ctx context.Context, s *observe.Snapshot, jobs []*copier.Job) error {
	if err := y.observer.AddGroups(ctx, s); err != nil {
		return err
	}
	groups := slices.DeleteFunc(slices.Clone(s.Groups), func(g *observe.Group) bool { return !g.Known() || g.ActiveOnTarget() })
	due, err := y.due(ctx, s, groups, jobs)
	if err != nil {
		return err
	}
	removals, err := y.guardRollbacks(ctx, s, due)
	if err != nil {
		return err
	}
	// A share group stays even if no offset is due, because its configs may have to be copied.
	groups = slices.DeleteFunc(groups, func(g *observe.Group) bool { return len(due[g]) == 0 && g.Share == nil })
	if err := y.write(ctx, s, groups, due); err != nil {
		return err
	}
	if err := y.remove(ctx, s, removals); err != nil {
		return err
	}
	// A run that does not follow the source ends once each job has reached its aim, a source offset. Raise the aims to
	// the mark, so that the run copies far enough for its first commits to become due.
	y.gate.extendAims(jobs)
	return nil
}

// due returns, for each group, the commits that the target lacks, and that may be made now.
func (y *Copier) due(ctx context.Context, s *observe.Snapshot, groups []*observe.Group, jobs []*copier.Job) (map[*observe.Group][]observe.Offset, error) {
	if !s.SameOffsets {
		return y.translator.due(ctx, groups)
	}
	// A commit waits at the gate until all mirrors have reached its mark. admit lets the waiting commits pass if they
	// may, and then takes in those of this snapshot. gate.due returns the ones that have passed, and that the target
	// lacks.
	if err := y.gate.admit(ctx, y.observer, s, jobs); err != nil {
		return nil, err
	}
	due := map[*observe.Group][]observe.Offset{}
	for _, g := range groups {
		due[g] = y.gate.due(s, g)
	}
	return due, nil
}

// write announces the due commits of the groups in the state topic, sends them to the target, and stores which have
// succeeded.
func (y *Copier) write(ctx context.Context, s *observe.Snapshot, groups []*observe.Group, due map[*observe.Group][]observe.Offset) error {
	var announced, done []state.Entry
	for _, g := range groups {
		announced = append(announced, commitEntries(g, due[g], false)...)
	}
	if err := y.pair.StateLog.Append(ctx, announced...); err != nil {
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
		err := errs[i]
		switch {
		case err == nil:
			applyToSnapshot(g, due[g])
			done = append(done, commitEntries(g, due[g], true)...)
		case cluster.IsFatal(ctx, err):
			return err
		case hasMembers(err):
			g.HasTargetMembers = true
		case cluster.IsTemporary(err):
			// The next sync tries again.
			y.observer.MarkGroupUnknown(g, fmt.Errorf("its offsets cannot be committed: target: %w", err))
		default:
			failed = true
			y.findings.PutLabeled("commit", assess.Finding{Severity: assess.Error, Subject: g.Subject(), Message: fmt.Sprintf("its offsets cannot be committed: target: %v", err)})
		}
	}
	// If every group is now up to date, the translator remembers this sync's time, to use it as the TargetAsOf of later
	// commits.
	everyGroupDone := !failed && s.AllGroupsKnown()
	y.translator.synced(s.BeganAt, everyGroupDone)
	return y.pair.StateLog.Append(ctx, done...)
}

// hasMembers reports whether the target has refused a commit because the group has members there.
func hasMembers(err error) bool {
	return errors.Is(err, kerr.UnknownMemberID) || errors.Is(err, kerr.IllegalGeneration) ||
		errors.Is(err, kerr.RebalanceInProgress) || errors.Is(err, kerr.NonEmptyGroup)
}

// guardRollbacks protects the target from a source that was restored from a backup. Such a source has older commits, or
// none, and to copy that would move the groups back. So if a due commit is lower than the target's, or a commit is to
// be removed, guardRollbacks asks the guard whether the source has lost records.
//
// If the guard allows the changes, guardRollbacks returns the commits to remove. Otherwise it returns none, and also
// changes the map due: it takes out each commit that would move a group back.
func (y *Copier) guardRollbacks(ctx context.Context, s *observe.Snapshot, due map[*observe.Group][]observe.Offset) ([]observe.ItemPair[observe.Commit], error) {
	// The removals are the copied commits that the source has deleted. In each, Target is the commit to delete.
	removals, _ := assess.ReconcileCommits(s, y.removesCommits)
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

// remove announces the removal of commits in the state topic, deletes them on the target, and drops them from the
// snapshot. A commit that cannot be deleted stays in the snapshot, so the run's status reports it.
func (y *Copier) remove(ctx context.Context, s *observe.Snapshot, removals []observe.ItemPair[observe.Commit]) error {
	var entries []state.Entry
	for _, c := range removals {
		// These entries fit either outcome. If the deletion succeeds, the missing commit is not reported as lost. If it
		// fails, the remaining commit is not taken for the group's own.
		entries = append(entries, s.State.Partition(c.Target.Partition).EntriesToWithdrawCommit(c.Target.Partition, c.Target.Group, c.Target.Offset)...)
	}
	if err := y.pair.StateLog.Append(ctx, entries...); err != nil || len(removals) == 0 {
		return err
	}
	errs, err := y.inLanes(ctx, s, len(removals), func(ctx context.Context, target *cluster.Cluster, i int) error {
		c := removals[i].Target
		if c.OfShareGroup { // a share group has start offsets in place of commits
			return target.DeleteStartOffsets(ctx, c.Group, c.Partition.Topic)
		}
		// Delete the commit by committing the offset -1, which a gateway takes for a deletion. OffsetDelete would be
		// unsafe: if it arrived late, it could delete an offset that the group has committed after switching. A late
		// commit cannot, because the gateway refuses it once the topic is no longer a mirror.
		return commit(ctx, target, s, &observe.Group{Name: c.Group}, []observe.Offset{{Partition: c.Partition, Translated: -1}})
	})
	removed := map[*observe.Commit]bool{}
	for i, c := range removals {
		removed[c.Target] = err == nil && errs[i] == nil
	}
	s.CommitComparison.Value.Pairs = slices.DeleteFunc(s.CommitComparison.Value.Pairs, func(c observe.ItemPair[observe.Commit]) bool { return removed[c.Target] })
	return err
}

// inLanes uses one more client for every requestsPerLane requests, up to maxLanes clients.
const requestsPerLane, maxLanes = 8, 32

// inLanes calls request for each index below n, in parallel over several clients of the target, and returns the error
// of each call. The calls can take long, so they run inside Observer.RunSlowRequests. In a replica, that hook keeps
// copying records until they have returned.
func (y *Copier) inLanes(ctx context.Context, s *observe.Snapshot, n int, request func(context.Context, *cluster.Cluster, int) error) ([]error, error) {
	lanes, errs := min(1+n/requestsPerLane, maxLanes), make([]error, n)
	for len(y.lanes) < lanes {
		lane, err := y.pair.Clone(y.pair.Target)
		if err != nil {
			return nil, err
		}
		y.lanes = append(y.lanes, lane)
	}
	sendAll := func(ctx context.Context) error {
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
	}
	return errs, y.observer.RunSlowRequests(ctx, s, sendAll)
}

// applyToSnapshot updates a group in the snapshot after the target has accepted its commits. committed is a subset of
// g.Offsets, in the same order.
func applyToSnapshot(g *observe.Group, committed []observe.Offset) {
	for i := range g.Offsets {
		o := &g.Offsets[i]
		if len(committed) == 0 || committed[0].Partition != o.Partition {
			continue
		}
		made := committed[0]
		committed = committed[1:]
		o.Target.At, o.Target.Metadata = made.Translated, made.Source.Metadata
		o.TargetAsOf = made.TargetAsOf
		o.EverCopied, o.BelowLastCopied = true, false
	}
	if g.Share != nil {
		g.Share.MissingConfigs = nil // they have been set too
	}
}

// commitEntries returns the entries for the state topic that announce a group's commits or, with done, confirm them.
func commitEntries(g *observe.Group, offsets []observe.Offset, done bool) (entries []state.Entry) {
	for _, o := range offsets {
		entries = append(entries, &state.Commit{Partition: o.Partition, Group: g.Name, Offset: o.Translated, Confirmed: done})
	}
	return entries
}
