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

// Guard decides whether changes that were read from the source may be made on the target. It uses the workers' clients
// and jobs, so it may be asked only while no worker copies.
type Guard struct {
	pool    *copier.Pool // the workers, which copy the records between reviews
	timeout time.Duration
	jobs    []*copier.Job
	// unsureSince is the time since which some partition could not be checked. It is zero if the last check covered all
	// partitions.
	unsureSince time.Time
}

// New returns a Guard. timeout is how long changes wait while a partition cannot be checked. After that they are
// allowed, because the removal of a permission must not wait for ever for an offline partition.
func New(pool *copier.Pool, timeout time.Duration) *Guard {
	return &Guard{pool: pool, timeout: timeout}
}

// Watch sets the jobs whose partitions Allows checks. Each review calls it.
func (g *Guard) Watch(jobs []*copier.Job) { g.jobs = jobs }

// Allows checks the source for lost tails, and reports whether the changes that the caller has read before this call
// may be made. If it finds a lost tail, that is stored in the state topic, and Allows returns false until an operator
// has dealt with the loss.
func (g *Guard) Allows(ctx context.Context, s *observe.Snapshot) (bool, error) {
	if s.State.HasLostTail() {
		return false, nil
	}
	// The guard protects only a target with mirrors.
	if !s.SameOffsets {
		return true, nil
	}
	// A job that has found a lost tail is Abandoned for good. There is no note of a loss at this point, so an operator
	// has accepted those losses. Leave such jobs out, or the source would never count as intact again.
	jobs := slices.DeleteFunc(slices.Clone(g.jobs), func(j *copier.Job) bool { return j.State() == partition.Abandoned })
	intact, err := g.pool.CheckTails(ctx, jobs) // intact: every job was checked, and none has a loss
	if err != nil || s.State.HasLostTail() {    // s.State is not frozen, so it shows a loss that the check has just stored
		return false, err
	}
	if intact && !slices.ContainsFunc(s.Topics, hasUnknownMirror) {
		g.unsureSince = time.Time{}
		return true, nil
	}
	now := time.Now()
	// No loss was found, but some partition could not be checked. The changes wait until the timeout.
	if g.unsureSince.IsZero() {
		g.unsureSince = now
	}
	return now.Sub(g.unsureSince) >= g.timeout, nil
}

// hasUnknownMirror reports whether a mirrored topic has a partition that could not be read on one side. Such a
// partition has no job, so CheckTails does not cover it.
func hasUnknownMirror(t *observe.Topic) bool {
	return t.IsLiveMirror() && slices.ContainsFunc(t.Partitions, func(p *observe.Partition) bool { return !p.SourceBounds.Known() || !p.TargetBounds.Known() })
}
