package observe

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
	"github.com/iggykafka/gateway/internal/replication/engine/pair"
)

// This file takes a Snapshot of the topics, which a run does again and again, and a command once. Observer.Snapshot lists
// the steps, each of which fills in some fields. If a request fails for one topic or partition, the step makes that fact
// unknown and goes on.

// CommandRetries is the retry limit for a command, which has no later snapshot to rely on. It outlasts a leader election.
const CommandRetries = 10 * time.Second

// Observer takes snapshots. From one to the next, it remembers which topics and groups it has seen, the source's topic
// configs, and since when each unknown fact has been unknown.
type Observer struct {
	// ConfigsMaxAge is how long a topic's configs on the source are reused before they are read again.
	ConfigsMaxAge time.Duration
	// RunSlowRequests wraps work, which reads all groups and can take long. By default it just calls work. A run sets its
	// own function, which keeps copying records until work returns.
	RunSlowRequests func(ctx context.Context, snapshot *Snapshot, work func(context.Context) error) error

	pair *pair.Pair // the clients of both sides, and the state
	// source and target are the same clients, limited to the retry time that was passed to New.
	source, target *cluster.Cluster
	unknownTimes   unknownTimes
	// uncopied are the source's topics that were seen, but have no copy yet. The next snapshot asks for them by name,
	// so that a list which omits one is not taken for its deletion.
	uncopied     map[string]bool
	lastSnapshot *Snapshot
	groups       groupRetriever
}

// New returns an Observer. It retries a request about one topic, partition or group for up to retryLimit, and then
// reports that fact as unknown.
func New(sides *pair.Pair, retryLimit time.Duration) *Observer {
	o := &Observer{pair: sides, uncopied: map[string]bool{}, lastSnapshot: &Snapshot{}}
	o.RunSlowRequests = func(ctx context.Context, _ *Snapshot, work func(context.Context) error) error { return work(ctx) }
	o.target = sides.Target.WithRetryLimit(retryLimit)
	if sides.Source != nil { // it is nil for a command that works without the source
		o.source = sides.Source.WithRetryLimit(retryLimit)
	}
	o.groups = groupRetriever{pair: sides, source: newLister(o.source), target: newLister(o.target)}
	return o
}

// Snapshot reads the topics in a scope.
func (o *Observer) Snapshot(ctx context.Context, scope pair.Scope) (snapshot *Snapshot, err error) {
	snapshot = &Snapshot{Scope: scope, BeganAt: time.Now()}
	o.unknownTimes.beginRound(snapshot.BeganAt)
	snapshot.SourceMetadata, snapshot.TargetMetadata, err = o.pair.Open(ctx)
	if err != nil {
		return nil, err
	}
	steps := []func(context.Context, *Snapshot) error{
		o.readTopics,
		o.readTargetBounds, o.readState, o.readSourceBounds, // in this order; see invariant 4
		o.readMirrors, o.readFirstRecordsLost, o.readConfigs,
	}
	for _, step := range steps {
		if err := step(ctx, snapshot); err != nil {
			return nil, err
		}
	}
	clear(o.uncopied)
	for _, topic := range snapshot.Topics {
		if topic.Stored == nil {
			o.uncopied[topic.Name] = true
		}
	}
	snapshot.EndedAt = time.Now()
	o.lastSnapshot = snapshot
	return snapshot, nil
}

// FullSnapshot takes a snapshot, and adds the stop causes, the groups and the topics of applications such as Kafka
// Connect to it. Commands such as status use it.
func (o *Observer) FullSnapshot(ctx context.Context, scope pair.Scope) (*Snapshot, error) {
	snapshot, err := o.Snapshot(ctx, scope)
	for _, add := range []func(context.Context, *Snapshot) error{o.CheckCopies, o.AddGroups, o.AddConnectTopics} {
		if err == nil {
			err = add(ctx, snapshot)
		}
	}
	return snapshot, err
}

// readTargetBounds sets the TargetBounds of every partition. It also sets each topic's TargetOffsetCount, which shows
// whether a topic that is not a copy has data.
func (o *Observer) readTargetBounds(ctx context.Context, snapshot *Snapshot) error {
	var partitions []cluster.Partition
	for _, topic := range snapshot.Topics {
		partitions = append(partitions, topic.Target.Value.Partitions()...)
	}
	boundsOf, err := o.boundsOn(ctx, o.target, partitions)
	if err != nil {
		return err
	}
	for _, topic := range snapshot.Topics {
		for _, partition := range topic.Partitions {
			partition.TargetBounds = boundsOf(partition.Name)
		}
		for _, name := range topic.Target.Value.Partitions() {
			bounds := boundsOf(name)
			topic.TargetOffsetCount += bounds.Value.End - bounds.Value.Start
			// A target topic that is not a copy may hold somebody else's data. If one of its partitions cannot be read,
			// that cannot be ruled out. The whole topic then counts as unknown, so that no run copies into it.
			if !bounds.Known() && o.pair.StoredTopic(topic.Target.Value) == nil {
				topic.Target = Fact[cluster.Topic]{Certainty: bounds.Certainty}
			}
		}
	}
	return nil
}

// boundsOn reads the bounds of the given partitions from one side. It returns a function that gives the fact for one
// partition: unknown if its request has failed, and absent if it was not among those given.
func (o *Observer) boundsOn(
	ctx context.Context, side *cluster.Cluster, partitions []cluster.Partition,
) (func(cluster.Partition) Fact[cluster.Bounds], error) {
	all, failed, err := side.BoundsOrErrors(ctx, partitions)
	boundsOf := func(name cluster.Partition) Fact[cluster.Bounds] {
		if bounds, known := all[name]; known {
			return PresentFact(bounds, o.unknownTimes.roundBeganAt)
		}
		if failed[name] != nil {
			return Fact[cluster.Bounds]{Certainty: o.unknownTimes.unknown(side.Name+" "+name.String(), failed[name])}
		}
		return Fact[cluster.Bounds]{Certainty: absent(o.unknownTimes.roundBeganAt)}
	}
	return boundsOf, err
}

// readState reads the state topic, and sets what the state says about the snapshot and about each topic.
func (o *Observer) readState(ctx context.Context, snapshot *Snapshot) error {
	if err := o.pair.ReadState(ctx, snapshot.TargetMetadata); err != nil {
		return err
	}
	snapshot.State = o.pair.State()
	snapshot.SameOffsets = o.pair.SameOffsets()
	for _, topic := range snapshot.Topics {
		topic.Stored = o.pair.StoredTopic(topic.Target.Value)
		// If the target does not say whether it has the topic, assume that the copy is still there.
		if snapshot.TargetMetadata.Unknown[topic.Name] != nil {
			topic.Stored = snapshot.State.Topics[topic.Name]
		}
		if snapshot.SameOffsets {
			topic.MirrorSource = pair.MirrorSource(snapshot.SourceMetadata.ID, topic.Source.Value)
		}
	}
	return nil
}

// readSourceBounds sets the SourceBounds of every partition.
func (o *Observer) readSourceBounds(ctx context.Context, snapshot *Snapshot) error {
	var partitions []cluster.Partition
	for _, topic := range snapshot.Topics {
		partitions = append(partitions, topic.Source.Value.Partitions()...)
	}
	boundsOf, err := o.boundsOn(ctx, o.source, partitions)
	for _, topic := range snapshot.Topics {
		for _, partition := range topic.Partitions {
			partition.SourceBounds = boundsOf(partition.Name)
		}
	}
	return err
}

// readConfigs sets the SourceConfigs of each topic. It reuses those of the last snapshot, unless they are older than
// ConfigsMaxAge or the topic has been recreated.
func (o *Observer) readConfigs(ctx context.Context, snapshot *Snapshot) error {
	var toRead []string
	for _, topic := range snapshot.Topics {
		if !topic.Source.Present() {
			continue
		}
		last := o.lastSnapshot.Topic(topic.Name)
		sameTopic := last != nil && last.Source.Value.ID == topic.Source.Value.ID
		if sameTopic && last.SourceConfigs.Known() && snapshot.BeganAt.Sub(last.SourceConfigs.Since) < o.ConfigsMaxAge {
			topic.SourceConfigs = last.SourceConfigs
		} else {
			toRead = append(toRead, topic.Name)
		}
	}
	described, err := o.source.Describe(ctx, kmsg.ConfigResourceTypeTopic, toRead)
	for name, configs := range described {
		topic := snapshot.Topic(name)
		if configs.Err != nil {
			topic.SourceConfigs.Certainty = o.unknownTimes.unknown("configs "+name, configs.Err)
		} else {
			topic.SourceConfigs = PresentFact(configs, snapshot.BeganAt)
		}
	}
	return err
}
