// Package tailguard protects the target cluster from a source cluster that was restored from a backup. Such a source
// has old ACLs, quotas, users and committed offsets, and copying them would roll the target back. So packages act and
// commits ask [Guard.Allows] before they make such a change.
//
// A lost tail is records that were copied, and that the source no longer has. A mirror is a target partition that keeps
// the source's offsets, and a job is the copy of one partition. A review is the phase in which the copying process
// takes a snapshot of both sides, and copies everything but records.
//
// The only sign of a restore is a lost tail, and a restore can happen between any two requests. Say that a user was
// removed on Tuesday. On Wednesday a review finds all logs intact, the source is restored to Monday, and the same
// review then lists the users. It would take the removed user for a new one, and create it on the target. So a review
// first reads a change, then checks the logs, and only then makes the change. If the change came from a restored
// source, the check runs against that source too.
package tailguard

import (
	"context"
	"slices"
	"time"

	"github.com/iggykafka/gateway/internal/replication/engine/act/internal/copier"
	"github.com/iggykafka/gateway/internal/replication/engine/act/internal/partition"
	"github.com/iggykafka/gateway/internal/replication/engine/observe"
)

// TailChecker is the part of a [copier.Pool] that a Guard uses.
type TailChecker interface {
	CheckTails(ctx context.Context, jobs []*copier.Job) (intact bool, err error)
}

// Guard decides whether changes that were read from the source may be made on the target. It borrows the clients and
// the jobs of the workers that copy the records, so it may be asked only while no worker copies.
type Guard struct {
	workers TailChecker
	jobs    []*copier.Job
	timeout time.Duration
	// uncheckedSince is the time since which some partition could not be checked. It is zero if all partitions
	// have been checked since, by Allows or by the jobs themselves.
	uncheckedSince time.Time
}

// New returns a Guard. timeout is how long changes wait while a partition cannot be checked. After that they are
// allowed, because the removal of a permission must not wait for ever for an offline partition.
func New(workers TailChecker, timeout time.Duration) *Guard {
	return &Guard{workers: workers, timeout: timeout}
}

// Watch sets the jobs whose partitions Allows checks. Each review calls it.
//
// Allows is called only when there is a change to make, so it may never see that an outage has ended. Watch notices
// that instead. Otherwise the next outage would count as having lasted since the earlier one, and no change would wait.
func (g *Guard) Watch(snapshot *observe.Snapshot, jobs []*copier.Job) {
	g.jobs = jobs
	if !slices.ContainsFunc(jobs, awaitsCheck) && !slices.ContainsFunc(snapshot.Topics, hasUnreadableMirror) {
		g.uncheckedSince = time.Time{}
	}
}

// Allows checks the source for lost tails, and reports whether the changes that the caller has read before this call
// may be made. If it finds a lost tail, that is stored in the state topic, and Allows returns false until an operator
// has dealt with the loss.
func (g *Guard) Allows(ctx context.Context, snapshot *observe.Snapshot) (bool, error) {
	stored := snapshot.State // always up to date with the state topic, unlike the rest of the snapshot
	if stored.HasLostTail() {
		return false, nil
	}
	if !snapshot.SameOffsets { // the guard protects only a target with mirrors
		return true, nil
	}
	// A job that has found a lost tail is abandoned for good. No loss is stored at this point, so an operator has
	// accepted those losses. Leave such jobs out, or the source would never count as intact again.
	jobs := slices.DeleteFunc(slices.Clone(g.jobs), isAbandoned)
	allJobsIntact, err := g.workers.CheckTails(ctx, jobs)
	if err != nil || stored.HasLostTail() {
		return false, err
	}
	if allJobsIntact && !slices.ContainsFunc(snapshot.Topics, hasUnreadableMirror) {
		g.uncheckedSince = time.Time{}
		return true, nil
	}
	// No loss was found, but some partition could not be checked. The changes wait until the timeout.
	now := time.Now()
	if g.uncheckedSince.IsZero() {
		g.uncheckedSince = now
	}
	return now.Sub(g.uncheckedSince) >= g.timeout, nil
}

func isAbandoned(job *copier.Job) bool { return job.State() == partition.Abandoned }

func awaitsCheck(job *copier.Job) bool { return !job.IsChecked() && !isAbandoned(job) }

// hasUnreadableMirror reports whether a mirrored topic has a partition that the review could not read on one side. Such
// a partition has no job, so CheckTails does not cover it.
func hasUnreadableMirror(topic *observe.Topic) bool {
	unreadable := func(p *observe.Partition) bool { return !p.SourceBounds.Known() || !p.TargetBounds.Known() }
	return topic.IsLiveMirror() && slices.ContainsFunc(topic.Partitions, unreadable)
}
