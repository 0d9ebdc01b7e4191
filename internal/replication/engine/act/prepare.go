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

// This file has the first step of each review. Run.Review calls prepare, which takes the snapshot and then brings each
// topic through three stages. provision creates the topic and its partitions on the target. begin adds them to the
// state, which makes them copies. resume returns a job for each partition that has to be copied.
//
// Until it is finished, a target topic has special configs for the copy. For example, a translated topic has no
// retention, so that the target deletes nothing while the run is still copying.

// preparer makes the target's topics ready for a run, and keeps a job for each partition.
type preparer struct {
	*setup
	// producerID is the producer ID for the translated partitions that begin in this run.
	producerID int64

	// configured has, for each topic, the source's configs from which this run has last derived the target's. The
	// preparer sets a mirror's configs only when its copy begins, and settingsSync copies later changes.
	configured map[string]cluster.Configs
	created    map[string]bool // topics that this run has created, and not yet added to the state
	failed     map[string]bool // topics with an error since prepare last began
	jobs       jobSet          // keeps each partition's job from one review to the next
	missing    cluster.Outage  // how long a new partition has been missing on a broker; see awaitsPartition
}

func newPreparer(u *setup, producer int64) *preparer {
	return &preparer{
		setup: u, producerID: producer, configured: map[string]cluster.Configs{}, created: map[string]bool{}, failed: map[string]bool{},
		jobs: jobSet{setup: u, byState: map[*state.Partition]*copier.Job{}},
	}
}

// prepare takes a snapshot of both sides, and creates what the target lacks. It returns the jobs of the partitions that
// both sides show, and that still need copying.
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
		topicJobs, err := p.resume(ctx, s, t)
		jobs = append(jobs, topicJobs...)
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

// awaitsPartition reports whether a partition that can be copied has not begun, because a broker does not show it yet.
// It fails once that has lasted for the timeout.
func (p *preparer) awaitsPartition(s *observe.Snapshot) (bool, error) {
	for _, t := range s.Topics {
		if !p.workable(t) || t.Promoted() || !t.SourceConfigs.Known() {
			continue
		}
		for _, partition := range t.Partitions {
			if partition.Stored() == nil && partition.SourceBounds.Known() && partition.TargetBounds.Known() {
				// Both sides have responded, yet the partition is not in the state, so one of them lacks it.
				return true, p.pair.Target.TolerateUntilTimeout(&p.missing, cluster.ErrNoTopic)
			}
		}
	}
	p.missing = cluster.Outage{}
	return false, nil
}

// each calls do for every workable topic. An error that concerns only one topic becomes a finding, and that topic is
// left out for the rest of the review. each returns only an error that ends the run.
func (p *preparer) each(ctx context.Context, s *observe.Snapshot, do func(*observe.Topic) error) error {
	for _, t := range s.Topics {
		if !p.workable(t) {
			continue
		}
		err := do(t)
		if EndsRun(ctx, err) {
			return err
		}
		if err != nil {
			p.failed[t.Name] = true
			p.findings.PutLabeled("failed", assess.Finding{Severity: assess.Error, Subject: t.Name, Message: err.Error()})
		}
	}
	return nil
}

// provision creates the target topic, or gives an existing one the configs for the copy and any missing partitions. If
// it has added partitions, it notes the topic's new partition count in grown, so that the caller can wait for them.
func (p *preparer) provision(ctx context.Context, t *observe.Topic, grown map[string]int) error {
	if t.Promoted() || !t.SourceConfigs.Known() {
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
	partitions, onTarget := len(t.Partitions), t.Target.Value.PartitionCount()
	if partitions > onTarget {
		if err := p.target.GrowTopic(ctx, t.Name, t.MirrorSource, partitions); err != nil {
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
	created, err := p.target.CreateTopic(ctx, t.Name, len(t.Partitions), configs.WhileCopying)
	if err != nil {
		return err
	}
	p.created[t.Name] = created
	if !created {
		// Something else has created the topic meanwhile. The next snapshot finds it.
		p.configured[t.Name] = nil // the configs for the copy have yet to be set
		return nil
	}
	p.configured[t.Name] = t.SourceConfigs.Value.Effective
	grown[t.Name] = len(t.Partitions)
	return nil
}

// needsConfigs reports whether an existing target topic may lack the configs for the copy. That is so if the topic is
// not in the state yet. It is also so for an unfinished translated copy, if this run has not set its configs since the
// source's last changed.
func (p *preparer) needsConfigs(t *observe.Topic) bool {
	if t.Stored == nil {
		return true
	}
	if t.SameOffsets() || t.Finished() {
		return false
	}
	last := p.configured[t.Name]
	return last == nil || !maps.Equal(last, t.SourceConfigs.Value.Effective)
}

// setCopyConfigs gives a topic the configs that it has while it is being copied.
func (p *preparer) setCopyConfigs(ctx context.Context, t *observe.Topic) error {
	c, err := p.profile.ConfigsFor(ctx, t, p.findings)
	err = cmp.Or(t.SourceConfigs.Err, err)
	if err == nil {
		err = p.target.SetConfigs(ctx, t.Name, c.WhileCopying)
	}
	if err != nil {
		return fmt.Errorf("the configs cannot be set: %w", err)
	}
	p.configured[t.Name] = t.SourceConfigs.Value.Effective
	return nil
}

// begin adds the new topics and partitions to the state. A topic that it adds is said to be adopted.
func (p *preparer) begin(ctx context.Context, s *observe.Snapshot) error {
	var (
		entries []state.Entry
		adopted []*observe.Topic
		source  = s.State.SourceSummary // the entry that lists the topics that the source has deleted
	)
	for _, t := range s.Topics {
		if !p.canBegin(t) {
			continue
		}
		if p.isNewCopy(t) {
			t.Stored = nil // forget any earlier topic of this name, so that the loop below adds every partition
			adopted = append(adopted, t)
			entries = append(entries, adoption(t, &source)...)
		}
		delete(p.created, t.Name)
		for _, partition := range t.Partitions {
			if partition.Stored() == nil && onBothSides(partition) { // the state lacks the partition
				entries = append(entries, p.beginning(s, partition)...)
			}
		}
	}
	if err := p.pair.StateLog.Append(ctx, entries...); err != nil {
		return err
	}
	// Append has added the adopted topics to the state, so the snapshot can now refer to them.
	for _, t := range adopted {
		t.Stored = s.State.Topics[t.Name]
	}
	return nil
}

// canBegin reports whether a topic is on the target, and is either being copied or has the configs for that.
func (p *preparer) canBegin(t *observe.Topic) bool {
	if !p.workable(t) || !t.Target.Present() || t.Promoted() {
		return false
	}
	return t.Stored != nil || p.configured[t.Name] != nil
}

// isNewCopy reports whether the state has no entry for the target topic, or only that of an earlier topic of the same
// name. The snapshot normally detects the second case by the topic ID, and leaves t.Stored nil. If the target has no
// topic IDs, the only evidence is that this run has just created the topic.
func (p *preparer) isNewCopy(t *observe.Topic) bool {
	recreated := p.created[t.Name] && t.Target.Value.ID == (cluster.TopicID{})
	return t.Stored == nil || recreated
}

func onBothSides(p *observe.Partition) bool {
	return p.SourceBounds.Present() && p.TargetBounds.Present()
}

// adoption returns the entries that add a topic to the state. The topic's name may still be in source.DeletedTopics,
// from an earlier topic. adoption then removes it, and also returns the changed source as an entry. Otherwise the
// command discard, which deletes the copies of deleted topics, would delete the new copy.
func adoption(t *observe.Topic, source *state.SourceSummary) (entries []state.Entry) {
	if i := slices.Index(source.DeletedTopics, t.Name); i >= 0 {
		source.DeletedTopics = slices.Delete(slices.Clone(source.DeletedTopics), i, i+1)
		entries = append(entries, new(*source))
	}
	return append(entries, &state.Adopt{Topic: t.Name, SourceID: t.Source.Value.ID, TargetID: t.Target.Value.ID})
}

// beginning returns the entries that add a partition to the state. A mirror continues at its own log end offset. A
// translated copy begins at the source's log start offset.
func (p *preparer) beginning(s *observe.Snapshot, partition *observe.Partition) []state.Entry {
	from, to := partition.SourceBounds.Value, partition.TargetBounds.Value
	now := time.Now().UnixMilli()
	if s.SameOffsets {
		// The Trimmed entry stores that the copy has no records below first. For an empty mirror, first is the source's
		// log start offset. But a mirror can have records that the state has forgotten, including some that the source
		// no longer has. Then first is the lower of the two log start offsets.
		first := from.Start
		if to.Start < to.End { // the mirror has records
			first = min(first, to.Start)
		}
		return []state.Entry{
			&state.Begin{Partition: partition.Name, SourcePosition: to.End, TargetEnd: to.End, UnixMs: now},
			&state.Trimmed{Partition: partition.Name, SkippedBelow: first},
		}
	}
	// TargetEnd is the target's log start offset, and not its log end offset. So if the target has records already,
	// they lie beyond TargetEnd, where the run finds them and reports them as another producer's.
	return []state.Entry{&state.Begin{Partition: partition.Name, SourcePosition: from.Start, TargetEnd: to.Start, ProducerID: p.producerID, UnixMs: now}}
}

// resume returns the jobs of a topic's partitions. Each job first reconciles: it checks that the target's log ends
// where the state says, because an earlier run may have been killed during a write.
func (p *preparer) resume(ctx context.Context, s *observe.Snapshot, t *observe.Topic) (jobs []*copier.Job, err error) {
	if needsNoCopying(t) {
		for _, partition := range t.Partitions {
			// No job will report on the partition's health, so note here that nothing has stopped it.
			partition.StopCause = observe.StopCauseFact(nil, s.BeganAt)
		}
		return nil, nil
	}
	for _, partition := range t.Partitions {
		if partition.Stored() == nil || !onBothSides(partition) {
			continue
		}
		j := p.jobs.jobFor(s, partition)
		// The retries are limited, so that a failing partition does not hold up the others.
		if err := j.ReconcileTarget(ctx, p.pair.Target.WithRetryLimit(briefRetryLimit), p.pair.StateLog, partition.TargetBounds.Value); err != nil {
			return nil, err
		}
		jobs = append(jobs, j)
	}
	if len(jobs) > 0 && t.Finished() {
		return p.undoFinish(ctx, t, jobs)
	}
	return jobs, nil
}

// needsNoCopying reports whether a topic is promoted, or is finished and its source has received nothing since.
func needsNoCopying(t *observe.Topic) bool {
	if t.Promoted() {
		return true
	}
	behind := func(p *observe.Partition) bool { return p.SourceBounds.Present() && !p.ReachedSourceEnd() }
	return t.Finished() && !slices.ContainsFunc(t.Partitions, behind)
}

// undoFinish resumes the copy of a finished topic whose source has received more records. It returns the jobs that may run.
func (p *preparer) undoFinish(ctx context.Context, t *observe.Topic, jobs []*copier.Job) ([]*copier.Job, error) {
	// If a job has stopped, the topic stays finished, and none of its jobs runs.
	if i := slices.IndexFunc(jobs, func(j *copier.Job) bool { return j.StopErr() != nil }); i >= 0 {
		return nil, fmt.Errorf("the source has received %d offsets after finish, which cannot be copied: %w", t.Lag(), jobs[i].StopErr())
	}
	p.findings.Add(assess.Warning, t.Name, "the source has received records after finish, so the topic must be finished again")
	if err := p.setCopyConfigs(ctx, t); err != nil {
		return nil, err
	}
	unfinished := &state.Finish{Topic: t.Name} // with its flags unset, this entry undoes the earlier one
	return jobs, p.pair.StateLog.Append(ctx, unfinished)
}
