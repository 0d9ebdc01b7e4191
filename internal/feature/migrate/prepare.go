package migrate

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/iggykafka/gateway/internal/feature/migrate/cluster"
	"github.com/iggykafka/gateway/internal/feature/migrate/state"
)

// preparer makes the target's topics ready for a run, and keeps a job for each partition.
type preparer struct {
	*Migration
	profile  *profile
	findings *findings
	producer int64 // for partitions that begin in this run

	configured map[string]bool    // topics that this run has given their configs
	created    map[string]bool    // topics that this run has created, and not yet adopted
	failed     map[string]bool    // topics with an error since prepare last began
	cleanups   map[string]cleanup // of the source's topics
	copied     map[string]configs // the source's configs when those of a topic were last set
	jobs       map[*state.Partition]*job
}

// prepare surveys both sides, creates what is missing, and returns the jobs of the topics that are open.
func (p *preparer) prepare(ctx context.Context, scope scope) (s *survey, jobs []*job, err error) {
	clear(p.failed)
	if s, err = p.survey(ctx, scope); err != nil {
		return nil, nil, err
	}
	grown := map[string]int{}
	if err := p.each(ctx, s, func(t *topic) error { return p.shape(ctx, t, grown) }); err != nil {
		return nil, nil, err
	}
	if len(grown) > 0 {
		if _, err := p.awaitTopics(ctx, grown); err != nil {
			return nil, nil, err
		}
		if s, err = p.survey(ctx, scope); err != nil {
			return nil, nil, err
		}
	}
	s.report(p.findings)
	if err := p.begin(ctx, s); err != nil {
		return nil, nil, err
	}
	err = p.each(ctx, s, func(t *topic) error {
		open, err := p.resume(ctx, s, t)
		jobs = append(jobs, open...)
		return err
	})
	return s, jobs, err
}

// waiting reports whether a partition that can be copied has not begun, because a broker does not show it yet.
func (p *preparer) waiting(s *survey) bool {
	return slices.ContainsFunc(s.topics, func(t *topic) bool {
		return t.obstacle == "" && !p.failed[t.name] && !t.promoted() && (t.state == nil || len(t.state.Partitions) < len(t.source.Leaders))
	})
}

// each calls do for the topics that can be copied. An error that concerns only a topic leaves it out from then on.
func (p *preparer) each(ctx context.Context, s *survey, do func(*topic) error) error {
	for _, t := range s.topics {
		if t.obstacle != "" || p.failed[t.name] {
			continue
		}
		if err := do(t); fatal(ctx, err) || errors.Is(err, state.ErrSuperseded) {
			return err
		} else if err != nil {
			p.failed[t.name] = true
			p.findings.update("failed", Finding{Error, t.name, err.Error()})
		}
	}
	return nil
}

// shape gives a target topic its partitions and the configs for the copy.
func (p *preparer) shape(ctx context.Context, t *topic, grown map[string]int) error {
	if t.promoted() {
		return nil
	}
	partitions := len(t.source.Leaders)
	if !t.exists() {
		created := false
		c, err := p.configsOf(ctx, p.profile, t, p.findings)
		if err == nil {
			created, err = p.createTopic(ctx, t.name, partitions, c.copying)
		}
		if err != nil {
			return fmt.Errorf("the topic cannot be created: %w", err)
		}
		// If something else has created the topic meanwhile, the next survey finds it.
		if p.configured[t.name], p.created[t.name] = created, created; created {
			grown[t.name], p.copied[t.name] = partitions, c.effective
		}
		return nil
	}
	if t.state == nil || !t.state.Finished && !p.configured[t.name] {
		if err := p.hold(ctx, t); err != nil {
			return err
		}
	}
	if partitions > len(t.target.Leaders) {
		if err := p.growTopic(ctx, t.name, t.mirror, partitions); err != nil {
			return fmt.Errorf("partitions cannot be added: %w", err)
		}
		grown[t.name] = partitions
	}
	return nil
}

func (p *preparer) hold(ctx context.Context, t *topic) error {
	c, err := p.configsOf(ctx, p.profile, t, p.findings)
	if err == nil {
		err = p.setConfigs(ctx, t.name, c.copying)
	}
	if err != nil {
		return fmt.Errorf("the configs cannot be set: %w", err)
	}
	p.configured[t.name], p.copied[t.name] = true, c.effective
	return nil
}

// begin adds new topics and partitions to the state.
func (p *preparer) begin(ctx context.Context, s *survey) error {
	var entries []state.Entry
	var adopted []*topic
	for _, t := range s.topics {
		if t.obstacle != "" || p.failed[t.name] || !t.exists() || t.promoted() || t.state == nil && !p.configured[t.name] {
			continue
		}
		if t.state == nil || p.created[t.name] && t.target.ID == (cluster.TopicID{}) {
			t.state, adopted = nil, append(adopted, t)
			entries = append(entries, &state.Adopt{Topic: t.name, Source: t.source.ID, Target: t.target.ID})
		}
		delete(p.created, t.name)
		for _, name := range t.source.Partitions() {
			from, onSource := s.from[name]
			// Beginning at the target's log start offset makes any records there foreign.
			switch to, onTarget := s.to[name]; {
			case !onSource || !onTarget || t.partition(name) != nil:
			case s.same:
				entries = append(entries, &state.Begin{Partition: name, Next: to.End, End: to.End, Time: time.Now().UnixMilli()}, &state.Trimmed{Partition: name, Start: from.Start})
			default:
				entries = append(entries, &state.Begin{Partition: name, Next: from.Start, End: to.Start, Producer: p.producer, Time: time.Now().UnixMilli()})
			}
		}
	}
	if err := p.log.Append(ctx, entries...); err != nil {
		return err
	}
	for _, t := range adopted {
		t.state = p.log.State.Topics[t.name]
	}
	return nil
}

// resume reconciles a topic's partitions with the target, and returns their jobs.
func (p *preparer) resume(ctx context.Context, s *survey, t *topic) (jobs []*job, err error) {
	if t.state == nil || t.promoted() || t.state.Finished && s.complete(t) {
		return nil, nil
	}
	if _, known := p.cleanups[t.name]; !known {
		if p.cleanups[t.name], err = cleanupOf(ctx, p.source, t.name); err != nil {
			return nil, err
		}
	}
	var entries []state.Entry
	for _, name := range t.source.Partitions() {
		copied := t.partition(name)
		if copied == nil {
			continue
		}
		j := p.jobs[copied]
		if j == nil {
			j = &job{source: t.sourceRef(name), target: t.targetRef(name), state: copied, mirror: t.mirror, end: s.from[name].End, checked: -1}
			p.jobs[copied] = j
		}
		j.cleanup = p.cleanups[t.name]
		j.aim(s)
		if err := p.reconcile(ctx, s, j); err != nil {
			return nil, err
		}
		jobs, entries = append(jobs, j), append(entries, j.noteCaughtUp(s)...)
	}
	if err := p.log.Append(ctx, entries...); err != nil {
		return nil, err
	}
	if !t.state.Finished {
		return jobs, nil
	}
	if i := slices.IndexFunc(jobs, func(j *job) bool { return j.stopped != nil }); i >= 0 {
		return nil, fmt.Errorf("the source has received %d offsets after finish, which cannot be copied: %w", s.lag(t), jobs[i].stopped)
	}
	p.findings.add(Warning, t.name, "the source has received records after finish, so the topic must be finished again")
	if err := p.hold(ctx, t); err != nil {
		return nil, err
	}
	return jobs, p.log.Append(ctx, &state.Finish{Topic: t.name})
}

// reconcile finds a batch that an earlier run has stored without noting it, foreign records, and losses on either side.
func (p *preparer) reconcile(ctx context.Context, s *survey, j *job) error {
	to, exists := s.to[j.target.Partition]
	if !exists || j.stopped != nil {
		return nil
	}
	if j.state.Stopped != "" {
		j.stop(errors.New(j.state.Stopped))
		return nil
	}
	if !s.same { // nothing else can write to a mirror, and what it loses is copied again
		if err := p.reconcileTail(ctx, to, j); err != nil {
			return err
		}
	}
	switch from, exists := s.from[j.source.Partition]; {
	case exists && from.End < j.state.Next:
		return p.log.Append(ctx, j.abandon(errSourceTruncated(from.End, j.state.Next)))
	case exists && from.Stable <= j.state.Next: // otherwise a worker does it
		return j.confirm(ctx, p.source, p.target, p.log, from.Stable)
	}
	return nil
}

func (p *preparer) reconcileTail(ctx context.Context, to cluster.Bounds, j *job) error {
	if err := lostHead(j.state, to); err != nil {
		j.stop(err)
		return nil
	}
	if j.checked < 0 || to.End != j.state.End && to.End != j.checked {
		t, err := readTail(ctx, p.target, j.target, j.state, to.End)
		if err != nil {
			return err
		}
		if j.resending && t.copied == nil && errors.Is(t.problem, errForeign) {
			return nil // it may be a part of the batch, which the worker finds out
		}
		if j.checked, j.stopped = to.End, t.problem; t.copied != nil {
			return p.log.Append(ctx, t.copied)
		}
	}
	return nil
}
