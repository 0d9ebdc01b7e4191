package act

import (
	"context"
	"slices"
	"time"

	"github.com/iggykafka/gateway/internal/feature/migrate/observe"
	"github.com/iggykafka/gateway/internal/feature/migrate/state"
)

// tailGuard keeps a source that was restored from a backup from rolling back the target's access and commits.
// A restore shows only as a lost tail, and can fall between any two requests. So the logs are checked after
// such a change has been read, and before it is made.
type tailGuard struct {
	worker *worker // it is idle whenever the guard is asked
	jobs   []*job  // of the last snapshot
	// timeout is how long changes wait for a partition that cannot be checked. A revocation must not wait for ever.
	timeout  time.Duration
	doubtful time.Time // since when
}

// allows reports whether the changes that were read before the call may be made. If it finds a lost tail, the state has that.
func (g *tailGuard) allows(ctx context.Context, s *observe.Snapshot) (bool, error) {
	lost := func() bool { return s.State.Notes[state.LostTail] != "" }
	if !s.Same || lost() {
		return !lost(), nil
	}
	jobs := slices.DeleteFunc(slices.Clone(g.jobs), func(j *job) bool { return j.state.Stopped != "" })
	bounds, failed, err := g.worker.brief.Source.EachBounds(ctx, partitionsOf(jobs))
	if err != nil {
		return false, err
	}
	for _, j := range jobs {
		if b, known := bounds[j.source.Partition]; known {
			j.recheck(b)
		}
	}
	if err := g.worker.confirm(ctx, jobs, time.Now().Add(time.Hour)); err != nil || lost() {
		return false, err
	}
	sure := len(failed) == 0 && !slices.ContainsFunc(jobs, func(j *job) bool { return !j.confirmed }) && !slices.ContainsFunc(s.Topics, func(t *observe.Topic) bool {
		return t.Mirrored() && slices.ContainsFunc(t.Partitions, func(p *observe.Partition) bool { return !p.Source.Known() || !p.Target.Known() })
	})
	if sure {
		g.doubtful = time.Time{}
	} else if g.doubtful.IsZero() {
		g.doubtful = time.Now()
	}
	return sure || time.Since(g.doubtful) >= g.timeout, nil
}
