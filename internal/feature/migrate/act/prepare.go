package act

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/iggykafka/gateway/internal/feature/migrate/assess"
	"github.com/iggykafka/gateway/internal/feature/migrate/cluster"
	"github.com/iggykafka/gateway/internal/feature/migrate/observe"
	"github.com/iggykafka/gateway/internal/feature/migrate/pair"
	"github.com/iggykafka/gateway/internal/feature/migrate/provision"
	"github.com/iggykafka/gateway/internal/feature/migrate/state"
)

// preparer makes the target's topics ready for a run, and keeps a job for each partition.
type preparer struct {
	pair     *pair.Pair
	observer *observe.Observer
	target   provision.Target
	profile  *provision.Profile
	findings *assess.Findings
	follow   bool
	producer int64 // for partitions that begin in this run

	configured map[string]cluster.Configs // the source's configs from which this run has last set a topic's; settingsSync keeps those of mirrors
	created    map[string]bool            // topics that this run has created, and not yet adopted
	failed     map[string]bool            // topics with an error since prepare last began
	jobs       map[*state.Partition]*job
}

// prepare observes both sides, creates what is missing, and returns the jobs of the partitions that are known and open.
func (p *preparer) prepare(ctx context.Context, scope pair.Scope) (s *observe.Snapshot, jobs []*job, err error) {
	clear(p.failed)
	if s, err = p.observer.Snapshot(ctx, scope); err != nil {
		return nil, nil, err
	}
	grown := map[string]int{}
	if err := p.each(ctx, s, func(t *observe.Topic) error { return p.shape(ctx, t, grown) }); err != nil {
		return nil, nil, err
	}
	if len(grown) > 0 {
		if _, err := p.target.AwaitTopics(ctx, grown); err != nil {
			return nil, nil, err
		}
		if s, err = p.observer.Snapshot(ctx, scope); err != nil {
			return nil, nil, err
		}
	}
	if err := p.begin(ctx, s); err != nil {
		return nil, nil, err
	}
	err = p.each(ctx, s, func(t *observe.Topic) error {
		open, err := p.resume(ctx, s, t)
		jobs = append(jobs, open...)
		return err
	})
	return s, jobs, err
}

func (p *preparer) workable(t *observe.Topic) bool { return assess.Copyable(t) && !p.failed[t.Name] }

// waiting reports whether a partition that can be copied has not begun, because a broker does not show it yet.
func (p *preparer) waiting(s *observe.Snapshot) bool {
	return slices.ContainsFunc(s.Topics, func(t *observe.Topic) bool {
		return p.workable(t) && !t.Promoted() && t.Configs.Known() && slices.ContainsFunc(t.Partitions, func(p *observe.Partition) bool {
			return p.Copy() == nil && p.Source.Known() && p.Target.Known()
		})
	})
}

// each calls do for the topics that can be copied. An error that concerns only a topic leaves it out from then on.
func (p *preparer) each(ctx context.Context, s *observe.Snapshot, do func(*observe.Topic) error) error {
	for _, t := range s.Topics {
		if !p.workable(t) {
			continue
		}
		if err := do(t); Ends(ctx, err) {
			return err
		} else if err != nil {
			p.failed[t.Name] = true
			p.findings.Update("failed", assess.Finding{Severity: assess.Error, Subject: t.Name, Message: err.Error()})
		}
	}
	return nil
}

// Ends reports whether an error ends the operation, rather than the work on one topic.
func Ends(ctx context.Context, err error) bool {
	return cluster.Fatal(ctx, err) || errors.Is(err, state.ErrSuperseded)
}

// shape gives a target topic its partitions and the configs for the copy.
func (p *preparer) shape(ctx context.Context, t *observe.Topic, grown map[string]int) error {
	if t.Promoted() || !t.Configs.Known() {
		return nil
	}
	partitions := len(t.Partitions)
	if !t.Target.Present() {
		created := false
		c, err := p.profile.ConfigsFor(ctx, t, p.findings)
		if err == nil {
			created, err = p.target.CreateTopic(ctx, t.Name, partitions, c.Copying)
		}
		if err != nil {
			return fmt.Errorf("the topic cannot be created: %w", err)
		}
		// If something else has created the topic meanwhile, the next snapshot finds it.
		if p.configured[t.Name], p.created[t.Name] = nil, created; created {
			grown[t.Name], p.configured[t.Name] = partitions, t.Configs.Value.Configs
		}
		return nil
	}
	if last := p.configured[t.Name]; t.State == nil || t.Mirror == "" && !t.Finished() && (last == nil || !maps.Equal(last, t.Configs.Value.Configs)) {
		if err := p.hold(ctx, t); err != nil {
			return err
		}
	}
	if partitions > len(t.Target.Value.Leaders) {
		if err := p.target.GrowTopic(ctx, t.Name, t.Mirror, partitions); err != nil {
			return fmt.Errorf("partitions cannot be added: %w", err)
		}
		grown[t.Name] = partitions
	}
	return nil
}

// hold gives a topic the configs that it has while it is being copied.
func (p *preparer) hold(ctx context.Context, t *observe.Topic) error {
	c, err := p.profile.ConfigsFor(ctx, t, p.findings)
	if err = cmp.Or(t.Configs.Reason, err); err == nil {
		err = p.target.SetConfigs(ctx, t.Name, c.Copying)
	}
	if err != nil {
		return fmt.Errorf("the configs cannot be set: %w", err)
	}
	p.configured[t.Name] = t.Configs.Value.Configs
	return nil
}

// begin adds new topics and partitions to the state.
func (p *preparer) begin(ctx context.Context, s *observe.Snapshot) error {
	var (
		entries []state.Entry
		adopted []*observe.Topic
		source  = s.State.Source
	)
	for _, t := range s.Topics {
		if !p.workable(t) || !t.Target.Present() || t.Promoted() || t.State == nil && p.configured[t.Name] == nil {
			continue
		}
		if t.State == nil || p.created[t.Name] && t.Target.Value.ID == (cluster.TopicID{}) {
			t.State, adopted = nil, append(adopted, t)
			if i := slices.Index(source.DeletedTopics, t.Name); i >= 0 { // or else discard would take the new copy for the old one
				source.DeletedTopics = slices.Delete(slices.Clone(source.DeletedTopics), i, i+1)
				entries = append(entries, new(source))
			}
			entries = append(entries, &state.Adopt{Topic: t.Name, Source: t.Source.Value.ID, Target: t.Target.Value.ID})
		}
		delete(p.created, t.Name)
		for _, partition := range t.Partitions {
			// Beginning at the target's log start offset makes any records there foreign.
			switch name, from, to := partition.Name, partition.Source.Value, partition.Target.Value; {
			case !partition.Source.Present() || !partition.Target.Present() || partition.Copy() != nil:
			case s.Same:
				entries = append(entries, &state.Begin{Partition: name, Next: to.End, End: to.End, Time: time.Now().UnixMilli()}, &state.Trimmed{Partition: name, Start: from.Start})
			default:
				entries = append(entries, &state.Begin{Partition: name, Next: from.Start, End: to.Start, Producer: p.producer, Time: time.Now().UnixMilli()})
			}
		}
	}
	if err := p.pair.Log.Append(ctx, entries...); err != nil {
		return err
	}
	for _, t := range adopted {
		t.State = s.State.Topics[t.Name]
	}
	return nil
}

// resume reconciles a topic's partitions with the target, and returns their jobs.
func (p *preparer) resume(ctx context.Context, s *observe.Snapshot, t *observe.Topic) (jobs []*job, err error) {
	behind := slices.ContainsFunc(t.Partitions, func(p *observe.Partition) bool { return p.Source.Present() && !p.Complete() })
	for _, partition := range t.Partitions {
		copied := partition.Copy()
		if t.Promoted() || t.Finished() && !behind {
			partition.Fault = observe.FaultOf(nil, s.Began)
			continue
		}
		if copied == nil || !partition.Source.Present() || !partition.Target.Present() {
			continue
		}
		j := p.jobs[copied]
		if j == nil {
			j = newJob(partition, s.Began)
			j.positions.configure(t, p.follow, p.pair.Options.PositionTopics)
			p.jobs[copied] = j
		}
		j.keys.configure(t)
		j.aim(partition.Source.Value, s.Began)
		if err := p.reconcile(ctx, partition.Target.Value, j); cluster.Temporary(err) {
			j.tolerate(p.pair.Target, err)
			j.confirmed, j.checked = false, -1
		} else if err != nil {
			return nil, err
		}
		jobs = append(jobs, j)
	}
	if len(jobs) == 0 || !t.Finished() {
		return jobs, nil
	}
	if i := slices.IndexFunc(jobs, func(j *job) bool { return j.stopped != nil }); i >= 0 {
		return nil, fmt.Errorf("the source has received %d offsets after finish, which cannot be copied: %w", t.Lag(), jobs[i].stopped)
	}
	p.findings.Add(assess.Warning, t.Name, "the source has received records after finish, so the topic must be finished again")
	if err := p.hold(ctx, t); err != nil {
		return nil, err
	}
	return jobs, p.pair.Log.Append(ctx, &state.Finish{Topic: t.Name})
}

// reconcile finds a batch that an earlier run has stored without noting it, foreign records, and losses on the target.
func (p *preparer) reconcile(ctx context.Context, to cluster.Bounds, j *job) error {
	if j.state.Stopped != "" {
		j.stop(errors.New(j.state.Stopped))
	}
	if j.stopped != nil || j.mirror != "" { // nothing else can write to a mirror, and what it loses is copied again
		return nil
	}
	if err := observe.LostHead(j.state, to); err != nil {
		j.stop(err)
		return nil
	}
	if j.checked >= 0 && (to.End == j.state.End || to.End == j.checked) {
		return nil
	}
	t, err := observe.ReadTail(ctx, p.pair.Target.Within(objectRetries), j.target, j.state, to.End)
	if err != nil || j.resending && t.Copied == nil && errors.Is(t.Problem, observe.ErrForeign) {
		return err // it may be a part of the batch, which the worker finds out
	}
	if j.checked, j.stopped = to.End, t.Problem; t.Copied != nil {
		return p.pair.Log.Append(ctx, t.Copied)
	}
	return nil
}
