package commits

import (
	"context"
	"errors"
	"fmt"
	"slices"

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
	stateLog *state.Log // the state topic
	observer *observe.Observer
	findings *assess.Findings // the warnings and errors for the operator
	sender   sender           // sends requests to the target in parallel

	gate       gate       // holds the commits for mirrors until the records have been copied
	translator translator // decides which commits are due for translated copies

	guard          *tailguard.Guard // holds back changes that may come from a restored backup of the source
	removesCommits bool             // whether to delete the copied commits that the source has deleted
}

// New returns a Copier. The state topic must exist already.
func New(
	clusters *pair.Pair, observer *observe.Observer, guard *tailguard.Guard, findings *assess.Findings, removesCommits bool,
) *Copier {
	return &Copier{
		stateLog:       clusters.StateLog,
		observer:       observer,
		findings:       findings,
		sender:         sender{clusters: clusters, observer: observer, clients: []*cluster.Cluster{clusters.Target}},
		translator:     translator{stateLog: clusters.StateLog},
		guard:          guard,
		removesCommits: removesCommits,
	}
}

// commitsByGroup has some of each group's commits, in the order of the group's Offsets.
type commitsByGroup map[*observe.Group][]observe.Offset

// Sync reads the groups of both sides into the snapshot, makes the commits that are due, and removes those that the
// source has deleted. It leaves a group alone that cannot be read, or that has members or its own offsets on the target.
// The jobs are what copies the records, one for each partition.
func (c *Copier) Sync(ctx context.Context, snapshot *observe.Snapshot, jobs []*copier.Job) error {
	if err := c.observer.AddGroups(ctx, snapshot); err != nil {
		return err
	}
	leftAlone := func(group *observe.Group) bool { return !group.Known() || group.ActiveOnTarget() }
	groups := slices.DeleteFunc(slices.Clone(snapshot.Groups), leftAlone)
	due, err := c.dueCommits(ctx, snapshot, groups, jobs)
	if err != nil {
		return err
	}
	removals, _ := assess.ReconcileCommits(snapshot, c.removesCommits) // the run's status reports the other differences
	if len(removals) > 0 || due.hasRewind() {
		// A source that was restored from a backup has older commits, or none. That must not move the groups back.
		allowed, err := c.guard.Allows(ctx, snapshot)
		if err != nil {
			return err
		}
		if !allowed {
			removals = nil
			due.dropRewinds()
		}
	}
	if err := c.writeInOrder(ctx, snapshot, groups, due); err != nil {
		return err
	}
	if err := c.remove(ctx, snapshot, removals); err != nil {
		return err
	}
	c.gate.prolongRunForFirstCommits(jobs) // a run must not end while its first commits still wait for records
	return nil
}

// isRewind reports whether a commit would move the group back on the target.
func isRewind(commit observe.Offset) bool { return commit.Translated < commit.Target.At }

func (due commitsByGroup) hasRewind() bool {
	for _, commits := range due {
		if slices.ContainsFunc(commits, isRewind) {
			return true
		}
	}
	return false
}

func (due commitsByGroup) dropRewinds() {
	for group, commits := range due {
		due[group] = slices.DeleteFunc(commits, isRewind)
	}
}

// write announces the due commits in the state topic, sends them to the target, and confirms those that have succeeded.
func (c *Copier) write(ctx context.Context, snapshot *observe.Snapshot, groups []*observe.Group, due commitsByGroup) error {
	// Even without a due commit, a share group may have configs to copy.
	nothingToSend := func(group *observe.Group) bool { return len(due[group]) == 0 && group.Share == nil }
	groups = slices.DeleteFunc(groups, nothingToSend)
	var announcements []state.Entry
	for _, group := range groups {
		for _, commit := range due[group] {
			announcements = append(announcements, announcement(group, commit))
		}
	}
	if err := c.stateLog.Append(ctx, announcements...); err != nil {
		return err
	}
	commitGroup := func(ctx context.Context, target *cluster.Cluster, i int) error {
		return sendCommits(ctx, target, snapshot, groups[i], due[groups[i]])
	}
	errs, err := c.sender.sendAll(ctx, snapshot, len(groups), commitGroup)
	if err != nil {
		return err
	}
	var confirmations []state.Entry
	refusedCount := 0
	for i, group := range groups {
		switch err := errs[i]; {
		case err == nil:
			applyToSnapshot(group, due[group])
			for _, commit := range due[group] {
				confirmations = append(confirmations, confirmation(group, commit))
			}
		case cluster.IsFatal(ctx, err):
			return err
		case refusedForMembers(err):
			group.HasTargetMembers = true
		case cluster.IsTemporary(err): // the next sync tries again
			c.observer.MarkGroupUnknown(group, fmt.Errorf("its offsets cannot be committed: target: %w", err))
		default:
			refusedCount++
			text := fmt.Sprintf("its offsets cannot be committed: target: %v", err)
			c.findings.PutLabeled("commit", assess.Finding{Severity: assess.Error, Subject: group.Subject(), Message: text})
		}
	}
	c.translator.syncEnded(snapshot, refusedCount)
	return c.stateLog.Append(ctx, confirmations...)
}

func announcement(group *observe.Group, commit observe.Offset) state.Entry {
	return &state.Commit{Partition: commit.Partition, Group: group.Name, Offset: commit.Translated}
}

func confirmation(group *observe.Group, commit observe.Offset) state.Entry {
	return &state.Commit{Partition: commit.Partition, Group: group.Name, Offset: commit.Translated, Confirmed: true}
}

// applyToSnapshot updates a group in the snapshot after the target has accepted its commits, which are in the order of
// the group's Offsets.
func applyToSnapshot(group *observe.Group, accepted []observe.Offset) {
	for i := range group.Offsets {
		offset := &group.Offsets[i]
		if len(accepted) == 0 || accepted[0].Partition != offset.Partition {
			continue
		}
		commit := accepted[0]
		accepted = accepted[1:]
		offset.Target.At = commit.Translated
		offset.Target.Metadata = commit.Source.Metadata
		offset.TargetAsOf = commit.TargetAsOf
		offset.EverCopied = true
		offset.BelowLastCopied = false // the target's offset now is the last copied one
	}
	if group.Share != nil {
		group.Share.MissingConfigs = nil // they have been set too
	}
}

// refusedForMembers reports whether the target has refused a commit because the group has members there.
func refusedForMembers(err error) bool {
	return errors.Is(err, kerr.UnknownMemberID) || errors.Is(err, kerr.IllegalGeneration) ||
		errors.Is(err, kerr.RebalanceInProgress) || errors.Is(err, kerr.NonEmptyGroup)
}

// comparedCommit is one group's commit in one partition on both sides. Source is nil if the source has deleted it.
type comparedCommit = observe.ItemPair[observe.Commit]

// remove announces the removal of commits in the state topic, deletes them on the target, and drops them from the
// snapshot. A commit that cannot be deleted stays in the snapshot, so the run's status reports it.
func (c *Copier) remove(ctx context.Context, snapshot *observe.Snapshot, removals []comparedCommit) error {
	// The entries turn each commit back into one that is announced but not confirmed, which the target may or may not
	// have. So it is not reported as lost if the deletion succeeds, nor taken for the group's own if the deletion fails.
	var entries []state.Entry
	for _, removal := range removals {
		commit := removal.Target
		stored := snapshot.State.Partition(commit.Partition)
		entries = append(entries, stored.EntriesToWithdrawCommit(commit.Partition, commit.Group, commit.Offset)...)
	}
	if err := c.stateLog.Append(ctx, entries...); err != nil || len(removals) == 0 {
		return err
	}
	deleteCommit := func(ctx context.Context, target *cluster.Cluster, i int) error {
		return sendDeletion(ctx, target, snapshot, removals[i].Target)
	}
	errs, err := c.sender.sendAll(ctx, snapshot, len(removals), deleteCommit)
	if err != nil {
		return err
	}
	deleted := map[*observe.Commit]bool{}
	for i, removal := range removals {
		deleted[removal.Target] = errs[i] == nil
	}
	comparison := &snapshot.CommitComparison.Value
	comparison.Pairs = slices.DeleteFunc(comparison.Pairs, func(pair comparedCommit) bool { return deleted[pair.Target] })
	return nil
}

// PendingMark returns the source offsets that the mirrors must reach before the next commits are due. It returns nil if
// no commits are waiting.
func (c *Copier) PendingMark() *observe.Mark { return c.gate.mark }
