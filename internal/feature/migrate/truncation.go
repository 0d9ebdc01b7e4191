package migrate

import (
	"context"
	"fmt"

	"github.com/iggykafka/gateway/internal/feature/migrate/cluster"
	"github.com/iggykafka/gateway/internal/feature/migrate/state"
)

func errSourceTruncated(end, next int64) error {
	return fmt.Errorf("the source has lost records: its log ends at offset %d, but %d were copied; %s", end, next, startOver)
}

// sourceReplaced finds a source that was truncated and has grown again. From the last copied record
// up to the partition's position, it must have that record and no other. stable is its last stable offset.
func sourceReplaced(ctx context.Context, source *cluster.Cluster, ref cluster.Ref, p *state.Partition, stable int64) (problem, err error) {
	if p.Records == 0 || stable <= p.LastOffset {
		return nil, nil
	}
	replaced := func(offset int64) error {
		return fmt.Errorf("the source has lost records: offset %d has changed since it was copied; %s", offset, startOver)
	}
	found := false
	if err := source.Scan(ctx, cluster.Read{Ref: ref, Offset: p.LastOffset}, min(p.Next, stable), cluster.Committed, func(r *cluster.Record) bool {
		if found = r.Offset == p.LastOffset && state.Fingerprint(r) == p.Last; !found {
			problem = replaced(r.Offset)
		}
		return found
	}); err != nil || problem != nil || found {
		return problem, err
	}
	bounds, err := source.Bounds(ctx, []cluster.Partition{ref.Partition})
	if b, exists := bounds[ref.Partition]; !exists || b.Start > p.LastOffset {
		return nil, err
	}
	if c, err := cleanupOf(ctx, source, ref.Topic); err != nil || c.compacts {
		return nil, err
	}
	return replaced(p.LastOffset), nil
}

// confirm stops the job if the source has replaced records while nothing was reading it.
func (j *job) confirm(ctx context.Context, source, target *cluster.Cluster, log *state.Log, stable int64) error {
	if j.confirmed {
		return nil
	}
	var problem, err error
	if j.mirror != "" {
		problem, err = mirrorReplaced(ctx, source, target, j.source, j.target, j.state, stable)
	} else {
		problem, err = sourceReplaced(ctx, source, j.source, j.state, stable)
	}
	switch {
	case fatal(ctx, err):
		return err
	case err != nil:
		j.stop(err)
	case problem != nil:
		return log.Append(ctx, j.abandon(problem))
	}
	j.confirmed = stable >= j.state.Next
	return nil
}
