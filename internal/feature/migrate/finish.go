package migrate

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/iggykafka/gateway/internal/feature/migrate/cluster"
	"github.com/iggykafka/gateway/internal/feature/migrate/state"
	"github.com/iggykafka/gateway/internal/util/backoff"
)

// finish finishes the topics that are complete, and then sets the source's quotas.
func (r *run) finish(ctx context.Context) error {
	finishTopics := r.applyConfigs
	if r.same() {
		finishTopics = r.finishMirrors
	}
	if err := finishTopics(ctx); err != nil {
		return err
	}
	if err := r.addQuotas(ctx); err != nil {
		return err
	}
	if r.same() { // so that promote does not set them again
		if err := r.storeSource(ctx, r.last); err != nil {
			return err
		}
	}
	return r.storeQuotaProblem(ctx)
}

// applyConfigs gives the topics with translated offsets the source's configs.
func (r *run) applyConfigs(ctx context.Context) error {
	s := r.last
	if err := backoff.Sleep(ctx, r.Observe); err != nil {
		return err
	}
	later, err := r.survey(ctx, r.scope)
	if err != nil {
		return err
	}
	if err := r.preparer.each(ctx, s, func(t *topic) error { return r.finishTopic(ctx, s, later, t) }); err != nil {
		return err
	}
	reportStreams(s, r.groups.last, &r.findings)
	for _, g := range r.groups.last {
		if g.onSource {
			r.findings.add(Warning, g.subject(), "it still has members on the source; once they have stopped, run finish again to copy its last offsets")
		}
	}
	return nil
}

func (r *run) finishTopic(ctx context.Context, s, later *survey, t *topic) error {
	if t.state != nil && t.state.Applied && later.complete(t) { // its configs may have been changed on purpose since
		return nil
	}
	stopped := slices.ContainsFunc(t.source.Partitions(), func(name cluster.Partition) bool {
		j := r.preparer.jobs[t.partition(name)]
		return j != nil && j.stopped != nil && (!errors.Is(j.stopped, errForeign) || !s.complete(t))
	})
	switch {
	case stopped:
		return errors.New("not finished: a partition is stopped")
	case later.inTransaction(t):
		return errors.New("not finished: a transaction is open on the source")
	case !later.complete(t):
		return errors.New("not finished: the source is still receiving records; stop its producers first")
	}
	c, err := r.configsOf(ctx, r.preparer.profile, t, &r.findings)
	if err == nil {
		err = r.checkRetention(ctx, s, t, c.effective.cleanup(), &r.findings)
	}
	if err != nil {
		return fmt.Errorf("not finished: %w", err)
	}
	// The entry comes first, so that no run copies to a topic with the source's configs.
	if err := r.log.Append(ctx, &state.Finish{Topic: t.name, Finished: true}); err != nil {
		return err
	}
	if err := r.setConfigs(ctx, t.name, c.final); err != nil {
		return fmt.Errorf("the source's configs cannot be set: %w", err)
	}
	r.summary.Finished = append(r.summary.Finished, t.name)
	return r.log.Append(ctx, &state.Finish{Topic: t.name, Finished: true, Applied: true})
}
