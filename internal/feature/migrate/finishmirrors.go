package migrate

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/iggykafka/gateway/internal/feature/migrate/cluster"
	"github.com/iggykafka/gateway/internal/feature/migrate/state"
	"github.com/iggykafka/gateway/internal/util/backoff"
)

// busy is a reason not to promote that ends when the source's clients stop.
type busy struct{ error }

// finishMirrors promotes the mirrors that have all records and commits of a quiet source.
func (r *run) finishMirrors(ctx context.Context) error {
	s, err := r.awaitQuiet(ctx)
	if err != nil {
		return err
	}
	if err := r.preparer.each(ctx, s, func(t *topic) error { return r.finishMirror(ctx, s, t) }); err != nil {
		return err
	}
	// A client may have written to the source between the last survey and the promotion.
	if s, err = r.survey(ctx, r.scope); err != nil {
		return err
	}
	groups, err := r.groups.groups.read(ctx, s)
	reportDivergence(s, groups, &r.findings)
	return err
}

// awaitQuiet watches the source for the time Observe, and copies its last commits. With Wait, it
// goes on copying and watching for as long as the source's clients are all that prevents the promotion.
func (r *run) awaitQuiet(ctx context.Context) (*survey, error) {
	for {
		earlier := r.groups.last
		if err := backoff.Sleep(ctx, r.Observe); err != nil {
			return nil, err
		}
		s, err := r.survey(ctx, r.scope)
		if err == nil {
			err = r.groups.sync(ctx, s)
		}
		if err != nil {
			return nil, err
		}
		if markCommitting(r.groups.last, earlier); !r.Wait || !r.worthWaiting(s) {
			return s, nil
		}
		for _, j := range r.jobs {
			j.end = s.from[j.source.Partition].End
		}
		if err := backoff.Sleep(ctx, idlePause-r.Observe); err != nil {
			return nil, err
		}
		r.caughtUp = false
		if err := r.copy(ctx); err != nil {
			return nil, err
		}
	}
}

func (r *run) worthWaiting(s *survey) bool {
	waiting := map[string]error{}
	for _, t := range s.topics {
		if t.promoted() {
			continue
		}
		if t.obstacle != "" || r.preparer.failed[t.name] || r.stopped(t) {
			return false
		}
		if err := r.unpromotable(s, t); errors.As(err, new(busy)) {
			waiting[t.name] = err
		}
	}
	for name, why := range waiting {
		if r.Found != nil && (r.waiting[name] == nil || r.waiting[name].Error() != why.Error()) {
			r.Found(Finding{Warning, name, "waiting: " + why.Error()})
		}
	}
	r.waiting = waiting
	return len(waiting) > 0
}

func (r *run) stopped(t *topic) bool {
	return slices.ContainsFunc(t.source.Partitions(), func(name cluster.Partition) bool {
		j := r.preparer.jobs[t.partition(name)]
		return j != nil && j.stopped != nil
	})
}

// unpromotable returns why a promotion would leave records or commits behind, or nil.
func (r *run) unpromotable(s *survey, t *topic) error {
	switch {
	case r.stopped(t):
		return errors.New("a partition is stopped")
	case s.inTransaction(t):
		return busy{errors.New("a transaction is open on the source")}
	case !s.complete(t):
		return busy{errors.New("the source is still receiving records; stop its producers")}
	}
	var behind error
	for _, g := range r.groups.last {
		switch reads := slices.ContainsFunc(g.offsets, func(o groupOffset) bool { return o.partition.Topic == t.name }); {
		case reads && g.onSource:
			return busy{fmt.Errorf("the group %s is active on the source; stop its consumers, or use --exclude-groups", g.name)}
		case reads && !g.active() && !g.copied():
			behind = fmt.Errorf("the target lacks the last commits of the group %s", g.name)
		}
	}
	for key := range r.findings.set { // such a group's topics may be unknown
		if key.severity == Error && key.kind != evident && strings.HasPrefix(key.subject, groupPrefix) {
			return fmt.Errorf("the %s cannot be copied", key.subject)
		}
	}
	return behind
}

func (r *run) finishMirror(ctx context.Context, s *survey, t *topic) error {
	if t.promoted() {
		return nil
	}
	if err := r.unpromotable(s, t); err != nil {
		return fmt.Errorf("not promoted: %w", err)
	}
	if err := r.preparer.hold(ctx, t); err != nil {
		return fmt.Errorf("not promoted: %w", err)
	}
	var seen []state.Entry
	for _, g := range r.groups.last {
		for _, o := range g.offsets {
			if p := r.state().Partition(o.partition); o.partition.Topic == t.name && p != nil && !p.Knew(g.name, o.source.At) {
				seen = append(seen, &state.Seen{Partition: o.partition, Group: g.name, Offset: o.source.At})
			}
		}
	}
	if err := r.log.Append(ctx, seen...); err != nil {
		return err
	}
	if err := r.promote(ctx, t.target); err != nil {
		return err
	}
	r.summary.Finished = append(r.summary.Finished, t.name)
	return nil
}
