package act

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/iggykafka/gateway/internal/replication/engine/act/internal/copier"
	"github.com/iggykafka/gateway/internal/replication/engine/assess"
	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
	"github.com/iggykafka/gateway/internal/replication/engine/observe"
	"github.com/iggykafka/gateway/internal/replication/engine/state"
)

// BatchFormatNote says what native clients lose if a copy on Iggy has the batch format, as every mirror does.
const BatchFormatNote = "Iggy stores them with iggy.format=batch, which cannot be changed: a native client reads whole Kafka batches in place of records, " +
	"and Kafka consumers never get what it writes; only migrate with --offsets translated can use iggy.format=record"

// preparer does the first step of each review, which makes the target's topics ready for the workers.
//
// Until a topic is finished, it has special configs on the target, the copy configs, which are derived from the
// source's. For example, a translated topic has no retention, so that the target deletes nothing during the copy.
type preparer struct {
	env        *environment
	producerID int64  // for the translated copies that begin in this run
	jobs       jobSet // keeps each partition's job from one review to the next

	// These maps are keyed by topic.
	configuredFrom   map[string]cluster.Configs // the source's configs when this run last set the copy configs
	justCreated      map[string]bool            // this run has created it, and not yet added it to the state
	failedThisReview map[string]bool

	// notices are printed once, before the step that they are about. They are no part of a verdict, where they would stay.
	notices assess.Findings

	partitionOutage cluster.Outage // how long a new partition has been missing on a broker
}

func newPreparer(env *environment, producerID int64) *preparer {
	return &preparer{
		env: env, producerID: producerID, jobs: jobSet{env: env, byStored: map[*state.Partition]*copier.Job{}},
		configuredFrom: map[string]cluster.Configs{}, justCreated: map[string]bool{}, failedThisReview: map[string]bool{},
		notices: assess.Findings{OnNew: env.OnFinding},
	}
}

// prepare creates the topics and partitions that the target lacks, and adds them to the state. It returns a snapshot
// that has them, and a job for each partition that needs copying.
func (p *preparer) prepare(ctx context.Context) (snapshot *observe.Snapshot, jobs []*copier.Job, err error) {
	clear(p.failedThisReview)
	snapshot, err = p.provisionTopics(ctx)
	if err != nil {
		return nil, nil, err
	}
	if err := p.beginCopies(ctx, snapshot); err != nil {
		return nil, nil, err
	}
	err = p.forEachUsableTopic(ctx, snapshot, func(topic *observe.Topic) error {
		topicJobs, err := p.jobsOf(ctx, snapshot, topic)
		jobs = append(jobs, topicJobs...)
		return err
	})
	return snapshot, jobs, err
}

// forEachUsableTopic calls step for each topic that can be copied. It returns only an error that ends the run. Any other
// becomes a finding, and the topic is left out for the rest of the review.
func (p *preparer) forEachUsableTopic(
	ctx context.Context, snapshot *observe.Snapshot, step func(*observe.Topic) error,
) error {
	for _, topic := range snapshot.Topics {
		if !p.isUsable(topic) {
			continue
		}
		err := step(topic)
		if EndsRun(ctx, err) {
			return err
		}
		if err != nil {
			p.failedThisReview[topic.Name] = true
			finding := assess.Finding{Severity: assess.Error, Subject: topic.Name, Message: err.Error()}
			p.env.findings.PutLabeled("failed", finding) // replaces the topic's earlier finding with this label
		}
	}
	return nil
}

func (p *preparer) isUsable(topic *observe.Topic) bool {
	return assess.Copyable(topic) && !p.failedThisReview[topic.Name]
}

// provisionTopics creates the topics and partitions that the target lacks, and returns a snapshot that has them.
func (p *preparer) provisionTopics(ctx context.Context) (*observe.Snapshot, error) {
	snapshot, err := p.env.observer.Snapshot(ctx, p.env.scope)
	if err != nil {
		return nil, err
	}
	newPartitionCounts := map[string]int{}
	err = p.forEachUsableTopic(ctx, snapshot, func(topic *observe.Topic) error {
		addedPartitions, err := p.provisionTopic(ctx, topic)
		if addedPartitions {
			newPartitionCounts[topic.Name] = len(topic.Partitions)
		}
		return err
	})
	if err != nil || len(newPartitionCounts) == 0 {
		return snapshot, err
	}
	if _, err := p.env.provisioner.AwaitTopics(ctx, newPartitionCounts); err != nil {
		return nil, err
	}
	return p.env.observer.Snapshot(ctx, p.env.scope)
}

// provisionTopic creates the target topic, or gives an existing one the copy configs and any missing partitions.
func (p *preparer) provisionTopic(ctx context.Context, topic *observe.Topic) (addedPartitions bool, _ error) {
	if topic.Promoted() || !topic.SourceConfigs.Known() {
		return false, nil
	}
	if !topic.Target.Present() {
		created, err := p.createTopic(ctx, topic)
		if err != nil {
			return false, fmt.Errorf("the topic cannot be created: %w", err)
		}
		return created, nil
	}
	if p.needsCopyConfigs(topic) {
		if err := p.setCopyConfigs(ctx, topic); err != nil {
			return false, err
		}
	}
	if len(topic.Partitions) <= topic.Target.Value.PartitionCount() {
		return false, nil
	}
	if err := p.env.provisioner.GrowTopic(ctx, topic.Name, topic.MirrorSource, len(topic.Partitions)); err != nil {
		return false, fmt.Errorf("partitions cannot be added: %w", err)
	}
	return true, nil
}

// createTopic creates a topic with the copy configs. created is false if something else has created it meanwhile.
func (p *preparer) createTopic(ctx context.Context, topic *observe.Topic) (created bool, _ error) {
	configs, err := p.env.profile.ConfigsFor(ctx, topic, p.env.findings)
	if err != nil {
		return false, err
	}
	if p.env.profile.Iggy && topic.SameOffsets() {
		p.notices.Add(assess.Warning, assess.TopicsSubject, "%s", BatchFormatNote)
	}
	created, err = p.env.provisioner.CreateTopic(ctx, topic.Name, len(topic.Partitions), configs.WhileCopying)
	if err != nil {
		return false, err
	}
	p.justCreated[topic.Name] = created
	if created {
		p.configuredFrom[topic.Name] = topic.SourceConfigs.Value.Effective
	} else {
		delete(p.configuredFrom, topic.Name) // a later review sets the copy configs
	}
	return created, nil
}

// needsCopyConfigs reports whether an existing target topic may lack the copy configs. A mirror gets them only when its
// copy begins, because the sync of settings takes care of later changes.
func (p *preparer) needsCopyConfigs(topic *observe.Topic) bool {
	if topic.Stored == nil {
		return true
	}
	if topic.SameOffsets() || topic.Finished() {
		return false
	}
	previous := p.configuredFrom[topic.Name]
	return previous == nil || !maps.Equal(previous, topic.SourceConfigs.Value.Effective)
}

func (p *preparer) setCopyConfigs(ctx context.Context, topic *observe.Topic) error {
	configs, err := p.env.profile.ConfigsFor(ctx, topic, p.env.findings)
	err = cmp.Or(topic.SourceConfigs.Err, err) // the result is wrong if the source's configs could not be read
	if err == nil {
		err = p.env.provisioner.SetConfigs(ctx, topic.Name, configs.WhileCopying)
	}
	if err != nil {
		return fmt.Errorf("the configs cannot be set: %w", err)
	}
	p.configuredFrom[topic.Name] = topic.SourceConfigs.Value.Effective
	return nil
}

// jobsOf returns the jobs of a topic's partitions. Each job first checks that the target's log ends where the state
// says, because an earlier run may have been killed during a write.
func (p *preparer) jobsOf(ctx context.Context, snapshot *observe.Snapshot, topic *observe.Topic) ([]*copier.Job, error) {
	if needsNoCopying(topic) {
		// No job will report on these partitions, so the snapshot is told here that nothing has stopped them.
		for _, partition := range topic.Partitions {
			partition.StopCause = observe.StopCauseFact(nil, snapshot.BeganAt)
		}
		return nil, nil
	}
	var jobs []*copier.Job
	for _, partition := range topic.Partitions {
		if partition.Stored() == nil || !existsOnBothSides(partition) {
			continue
		}
		jobs = append(jobs, p.jobs.jobFor(snapshot, partition))
	}
	target := p.env.pair.Target.WithRetryLimit(briefRetryLimit)
	if err := copier.ReconcileTargets(ctx, target, p.env.pair.StateLog, snapshot, jobs); err != nil {
		return nil, err
	}
	if len(jobs) > 0 && topic.Finished() {
		return p.undoFinish(ctx, topic, jobs)
	}
	return jobs, nil
}

// needsNoCopying reports whether a topic is promoted, or is finished and its source has received nothing since.
func needsNoCopying(topic *observe.Topic) bool {
	isBehind := func(p *observe.Partition) bool { return p.SourceBounds.Present() && !p.ReachedSourceEnd() }
	return topic.Promoted() || (topic.Finished() && !slices.ContainsFunc(topic.Partitions, isBehind))
}

// undoFinish resumes the copy of a finished topic whose source has received more records, and returns its jobs. If one
// of them has stopped, the topic stays finished, and none runs.
func (p *preparer) undoFinish(ctx context.Context, topic *observe.Topic, jobs []*copier.Job) ([]*copier.Job, error) {
	for _, job := range jobs {
		if err := job.StopErr(); err != nil {
			return nil, fmt.Errorf("the source has received %d offsets after finish, which cannot be copied: %w",
				topic.Lag(), err)
		}
	}
	p.env.findings.Add(assess.Warning, topic.Name,
		"the source has received records after finish, so the topic must be finished again")
	if err := p.setCopyConfigs(ctx, topic); err != nil {
		return nil, err
	}
	return jobs, p.env.pair.StateLog.Append(ctx, &state.Finish{Topic: topic.Name, Finished: false})
}
