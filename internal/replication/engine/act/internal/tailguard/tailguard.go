// Package tailguard keeps a source that was restored from a backup from rolling back the target's access and commits.
//
// A restore shows only as a lost tail, and can fall between any two requests. Say that a user was removed on Tuesday.
// On Wednesday a review finds all logs intact, the source is restored to Monday, and the same review then lists the
// users. It would take the removed user for a new one, and create it on the target. So the logs are checked after such
// a change has been read, and before it is made: a restore that the reading has seen is one that the check sees too.
package tailguard

import (
	"context"
	"slices"
	"time"

	"github.com/iggykafka/gateway/internal/replication/engine/act/internal/copier"
	"github.com/iggykafka/gateway/internal/replication/engine/act/internal/partition"
	"github.com/iggykafka/gateway/internal/replication/engine/observe"
	"github.com/iggykafka/gateway/internal/replication/engine/state"
)

// Guard may be asked only while no worker copies.
type Guard struct {
	pool    *copier.Pool
	timeout time.Duration
	jobs    []*copier.Job
	// unsureSince is when a partition could first not be checked. It is zero if the last check has covered all.
	unsureSince time.Time
}

// New returns a Guard. The timeout is how long changes wait for a partition that cannot be checked, because
// a revocation must not wait for ever.
func New(pool *copier.Pool, timeout time.Duration) *Guard {
	return &Guard{pool: pool, timeout: timeout}
}

// Watch replaces the jobs with those of a new snapshot.
func (g *Guard) Watch(jobs []*copier.Job) { g.jobs = jobs }

// Allows reports whether the changes that were read before the call may be made. If it finds a lost tail, the state has that.
func (g *Guard) Allows(ctx context.Context, s *observe.Snapshot) (bool, error) {
	if tailLost(s) {
		return false, nil
	}
	if !s.Same {
		return true, nil
	}
	// An operator has accepted the losses of the abandoned copies, or else the note would still be there.
	jobs := slices.DeleteFunc(slices.Clone(g.jobs), func(j *copier.Job) bool { return j.State() == partition.Abandoned })
	intact, err := g.pool.CheckTails(ctx, jobs)
	if err != nil || tailLost(s) {
		return false, err
	}
	if intact && !slices.ContainsFunc(s.Topics, hasUnknownMirror) {
		g.unsureSince = time.Time{}
		return true, nil
	}
	now := time.Now()
	if g.unsureSince.IsZero() {
		g.unsureSince = now
	}
	return now.Sub(g.unsureSince) >= g.timeout, nil
}

func tailLost(s *observe.Snapshot) bool { return s.State.Notes[state.LostTail] != "" }

// hasUnknownMirror reports whether a partition has no job to check, because one side does not show it.
func hasUnknownMirror(t *observe.Topic) bool {
	return t.Mirrored() && slices.ContainsFunc(t.Partitions, func(p *observe.Partition) bool { return !p.Source.Known() || !p.Target.Known() })
}
