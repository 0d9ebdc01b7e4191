package act

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/iggykafka/gateway/internal/replication/engine/act/internal/copier"
	"github.com/iggykafka/gateway/internal/replication/engine/assess"
	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
	"github.com/iggykafka/gateway/internal/replication/engine/observe"
	"github.com/iggykafka/gateway/internal/replication/engine/state"
)

// preparer makes the target's topics ready for a run, and keeps a job for each partition.
type preparer struct {
	*setup
	producer int64 // for partitions that begin in this run

	// configured has, by topic, the source's configs at the time when this run last set the target's. The later
	// changes of a mirror's configs are left to settingsSync.
	configured map[string]cluster.Configs
	created    map[string]bool // topics that this run has created, and not yet added to the state
	failed     map[string]bool // topics with an error since prepare last began
	jobs       jobSet
	missing    cluster.Outage // of topics that the target does not show yet
}

func newPreparer(u *setup, producer int64) *preparer {
	return &preparer{
		setup: u, producer: producer, configured: map[string]cluster.Configs{}, created: map[string]bool{}, failed: map[string]bool{},
		jobs: jobSet{setup: u, byState: map[*state.Partition]*copier.Job{}},
	}
}

// prepare observes both sides, creates what is missing, and returns the jobs of the partitions that are known and open.
func (p *preparer) prepare(ctx context.Context) (s *observe.Snapshot, jobs []*copier.Job, err error) {
	clear(p.failed)
	s, err = p.provisionAll(ctx)
	if err != nil {
		return nil, nil, err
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

// provisionAll creates the topics and partitions that the target lacks, and returns a snapshot that has them.
func (p *preparer) provisionAll(ctx context.Context) (*observe.Snapshot, error) {
	s, err := p.observer.Snapshot(ctx, p.scope)
	if err != nil {
		return nil, err
	}
	grown := map[string]int{} // the partition counts that the target does not show yet
	err = p.each(ctx, s, func(t *observe.Topic) error { return p.provision(ctx, t, grown) })
	if err != nil || len(grown) == 0 {
		return s, err
	}
	if _, err := p.target.AwaitTopics(ctx, grown); err != nil {
		return nil, err
	}
	return p.observer.Snapshot(ctx, p.scope)
}

// workable reports whether a topic can be copied, and has had no error in this review.
func (p *preparer) workable(t *observe.Topic) bool { return assess.Copyable(t) && !p.failed[t.Name] }

// waiting reports whether a partition that can be copied has not begun, because a broker does not show it yet.
// It fails once that has lasted for the timeout.
func (p *preparer) waiting(s *observe.Snapshot) (bool, error) {
	for _, t := range s.Topics {
		if !p.workable(t) || t.Promoted() || !t.Configs.Known() {
			continue
		}
		for _, partition := range t.Partitions {
			if partition.Copy() == nil && partition.Source.Known() && partition.Target.Known() {
				return true, p.pair.Target.Tolerate(&p.missing, cluster.ErrNoTopic)
			}
		}
	}
	p.missing = cluster.Outage{}
	return false, nil
}

// each calls do for the topics that can be copied. An error that concerns only a topic leaves it out from then on.
func (p *preparer) each(ctx context.Context, s *observe.Snapshot, do func(*observe.Topic) error) error {
	for _, t := range s.Topics {
		if !p.workable(t) {
			continue
		}
		err := do(t)
		if Ends(ctx, err) {
			return err
		}
		if err != nil {
			p.failed[t.Name] = true
			p.findings.Update("failed", assess.Finding{Severity: assess.Error, Subject: t.Name, Message: err.Error()})
		}
	}
	return nil
}

// provision gives a target topic its partitions and the configs for the copy.
func (p *preparer) provision(ctx context.Context, t *observe.Topic, grown map[string]int) error {
	if t.Promoted() || !t.Configs.Known() {
		return nil
	}
	if !t.Target.Present() {
		if err := p.create(ctx, t, grown); err != nil {
			return fmt.Errorf("the topic cannot be created: %w", err)
		}
		return nil
	}
	if p.needsConfigs(t) {
		if err := p.setCopyConfigs(ctx, t); err != nil {
			return err
		}
	}
	if partitions := len(t.Partitions); partitions > len(t.Target.Value.Leaders) {
		if err := p.target.GrowTopic(ctx, t.Name, t.Mirror, partitions); err != nil {
			return fmt.Errorf("partitions cannot be added: %w", err)
		}
		grown[t.Name] = partitions
	}
	return nil
}

// create creates a topic on the target, with the configs for the copy.
func (p *preparer) create(ctx context.Context, t *observe.Topic, grown map[string]int) error {
	configs, err := p.profile.ConfigsFor(ctx, t, p.findings)
	if err != nil {
		return err
	}
	created, err := p.target.CreateTopic(ctx, t.Name, len(t.Partitions), configs.Copying)
	if err != nil {
		return err
	}
	p.created[t.Name] = created
	if !created {
		// Something else has created the topic meanwhile. The next snapshot finds it.
		p.configured[t.Name] = nil
		return nil
	}
	p.configured[t.Name] = t.Configs.Value.Configs
	grown[t.Name] = len(t.Partitions)
	return nil
}

// needsConfigs reports whether an existing target topic may lack the configs for the copy.
func (p *preparer) needsConfigs(t *observe.Topic) bool {
	if t.State == nil {
		return true
	}
	if t.Mirror != "" || t.Finished() {
		return false
	}
	last := p.configured[t.Name]
	return last == nil || !maps.Equal(last, t.Configs.Value.Configs)
}

// setCopyConfigs gives a topic the configs that it has while it is being copied.
func (p *preparer) setCopyConfigs(ctx context.Context, t *observe.Topic) error {
	c, err := p.profile.ConfigsFor(ctx, t, p.findings)
	err = cmp.Or(t.Configs.Reason, err)
	if err == nil {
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
		if !p.canBegin(t) {
			continue
		}
		if p.isNewCopy(t) {
			t.State = nil // so that all of its partitions begin
			adopted = append(adopted, t)
			entries = append(entries, adoption(t, &source)...)
		}
		delete(p.created, t.Name)
		for _, partition := range t.Partitions {
			if partition.Copy() == nil && onBothSides(partition) {
				entries = append(entries, p.beginning(s, partition)...)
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

// canBegin reports whether a topic is on the target, and is either being copied or has the configs for that.
func (p *preparer) canBegin(t *observe.Topic) bool {
	if !p.workable(t) || !t.Target.Present() || t.Promoted() {
		return false
	}
	return t.State != nil || p.configured[t.Name] != nil
}

// isNewCopy reports whether the state does not describe the target topic. On a target without topic
// IDs, only this run knows that it has recreated one.
func (p *preparer) isNewCopy(t *observe.Topic) bool {
	recreated := p.created[t.Name] && t.Target.Value.ID == (cluster.TopicID{})
	return t.State == nil || recreated
}

func onBothSides(p *observe.Partition) bool { return p.Source.Present() && p.Target.Present() }

// adoption returns the entries that add a topic to the state. It also removes the name from the list of deleted
// topics. Otherwise the command discard would delete the new copy in place of the old one.
func adoption(t *observe.Topic, source *state.Source) (entries []state.Entry) {
	if i := slices.Index(source.DeletedTopics, t.Name); i >= 0 {
		source.DeletedTopics = slices.Delete(slices.Clone(source.DeletedTopics), i, i+1)
		entries = append(entries, new(*source))
	}
	return append(entries, &state.Adopt{Topic: t.Name, Source: t.Source.Value.ID, Target: t.Target.Value.ID})
}

// beginning returns the entries that add a partition to the state.
func (p *preparer) beginning(s *observe.Snapshot, partition *observe.Partition) []state.Entry {
	from, to := partition.Source.Value, partition.Target.Value
	now := time.Now().UnixMilli()
	if s.Same {
		first := from.Start
		if to.Start < to.End { // the mirror has outlived its state, and may have records that the source has lost
			first = min(first, to.Start)
		}
		return []state.Entry{
			&state.Begin{Partition: partition.Name, Next: to.End, End: to.End, Time: now},
			&state.Trimmed{Partition: partition.Name, Start: first},
		}
	}
	// The copy begins at the target's log start offset, so any record that is already there is reported as foreign.
	return []state.Entry{&state.Begin{Partition: partition.Name, Next: from.Start, End: to.Start, Producer: p.producer, Time: now}}
}

// resume reconciles a topic's partitions with the target, and returns their jobs.
func (p *preparer) resume(ctx context.Context, s *observe.Snapshot, t *observe.Topic) (jobs []*copier.Job, err error) {
	if needsNoCopying(t) {
		for _, partition := range t.Partitions {
			partition.Fault = observe.FaultOf(nil, s.Began)
		}
		return nil, nil
	}
	for _, partition := range t.Partitions {
		if partition.Copy() == nil || !onBothSides(partition) {
			continue
		}
		j := p.jobs.jobFor(s, partition)
		if err := j.Reconcile(ctx, p.pair.Target.Within(objectRetries), p.pair.Log, partition.Target.Value); err != nil {
			return nil, err
		}
		jobs = append(jobs, j)
	}
	if len(jobs) > 0 && t.Finished() {
		return p.undoFinish(ctx, t, jobs)
	}
	return jobs, nil
}

// needsNoCopying reports whether a topic is promoted, or is finished and has received nothing since.
func needsNoCopying(t *observe.Topic) bool {
	if t.Promoted() {
		return true
	}
	behind := func(p *observe.Partition) bool { return p.Source.Present() && !p.Complete() }
	return t.Finished() && !slices.ContainsFunc(t.Partitions, behind)
}

// undoFinish resumes the copy of a finished topic whose source has received more records. It returns the jobs that may run.
func (p *preparer) undoFinish(ctx context.Context, t *observe.Topic, jobs []*copier.Job) ([]*copier.Job, error) {
	if i := slices.IndexFunc(jobs, func(j *copier.Job) bool { return j.Err() != nil }); i >= 0 {
		return nil, fmt.Errorf("the source has received %d offsets after finish, which cannot be copied: %w", t.Lag(), jobs[i].Err())
	}
	p.findings.Add(assess.Warning, t.Name, "the source has received records after finish, so the topic must be finished again")
	if err := p.setCopyConfigs(ctx, t); err != nil {
		return nil, err
	}
	return jobs, p.pair.Log.Append(ctx, &state.Finish{Topic: t.Name})
}
