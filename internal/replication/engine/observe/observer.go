package observe

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
	"github.com/iggykafka/gateway/internal/replication/engine/pair"
	"github.com/iggykafka/gateway/internal/replication/mirror"
)

// This file takes a Snapshot (snapshot.go) of the topics, which a run does again and again, and a command once.
// Observer.Snapshot lists the steps, each of which is a read method that fills in some fields. If a request fails for
// one topic or partition, the step makes that fact unknown and goes on.

// CommandRetries is how long a command that observes only once retries one object. It outlasts a leader election.
const CommandRetries = 10 * time.Second

// Observer takes snapshots. From one to the next, it remembers which topics and groups it has seen, the source's topic
// configs, and since when each unknown fact has been unknown.
type Observer struct {
	// ConfigsMaxAge is how long a topic's configs on the source are reused before they are read again.
	ConfigsMaxAge time.Duration
	// RunSlowRequests must call work, which reads all groups and can take long. By default it does nothing else. A run
	// sets its own function, which keeps copying records until work returns.
	RunSlowRequests func(ctx context.Context, s *Snapshot, work func(context.Context) error) error

	pair *pair.Pair
	// source and target are the pair's clients, limited to the retry time that was passed to New.
	source, target *cluster.Cluster
	unknownTimes   unknownTimes // since when each unknown fact has been unknown; unknownTimes.now is when the snapshot began
	// uncopied are the source's topics that were seen, but have no copy yet. The next snapshot asks for them by name,
	// so that a list which omits one is not taken for its deletion.
	uncopied     map[string]bool
	lastSnapshot *Snapshot
	groups       groupReader
}

// New returns an Observer. It retries a request about one topic, partition or group for the duration retries, and then
// reports that fact as unknown.
func New(p *pair.Pair, retries time.Duration) *Observer {
	o := &Observer{pair: p, target: p.Target.WithRetryLimit(retries), uncopied: map[string]bool{}, lastSnapshot: &Snapshot{}}
	o.RunSlowRequests = func(ctx context.Context, _ *Snapshot, work func(context.Context) error) error { return work(ctx) }
	if p.Source != nil { // it is nil for a command that works without the source
		o.source = p.Source.WithRetryLimit(retries)
	}
	o.groups = groupReader{pair: p, source: newLister(o.source), target: newLister(o.target)}
	return o
}

// Snapshot reads the topics in a scope.
func (o *Observer) Snapshot(ctx context.Context, scope pair.Scope) (s *Snapshot, err error) {
	s = &Snapshot{Scope: scope, BeganAt: time.Now()}
	o.unknownTimes.beginRound(s.BeganAt)
	s.SourceMetadata, s.TargetMetadata, err = o.pair.Open(ctx) // reads the metadata of both sides
	if err != nil {
		return nil, err
	}
	// All steps are below, except readFirstRecordsLost (starts.go). Where the source's log starts later than its
	// mirror, that step finds out whether the source has deleted the first records or has lost them. The target's
	// bounds must be read before the state, and the source's after it; see invariant 4.
	steps := []func(context.Context, *Snapshot) error{
		o.readTopics, o.readTargetBounds, o.readState, o.readSourceBounds, o.readMirrors, o.readFirstRecordsLost, o.readConfigs,
	}
	for _, read := range steps {
		if err := read(ctx, s); err != nil {
			return nil, err
		}
	}
	clear(o.uncopied)
	for _, t := range s.Topics {
		if t.Stored == nil {
			o.uncopied[t.Name] = true
		}
	}
	s.EndedAt = time.Now()
	o.lastSnapshot = s
	return s, nil
}

// FullSnapshot takes a snapshot, and adds the stop causes, the groups and the topics of applications such as Kafka
// Connect to it. Commands such as status use it.
func (o *Observer) FullSnapshot(ctx context.Context, scope pair.Scope) (*Snapshot, error) {
	s, err := o.Snapshot(ctx, scope)
	for _, add := range []func(context.Context, *Snapshot) error{o.CheckCopies, o.AddGroups, o.AddConnectTopics} {
		if err == nil {
			err = add(ctx, s)
		}
	}
	return s, err
}

// copiedTopicNames returns the names of the topics that the state lists as copied, except those that the target has
// certainly deleted.
func (o *Observer) copiedTopicNames(ctx context.Context, target cluster.Metadata) ([]string, error) {
	names := slices.Sorted(maps.Keys(o.pair.State().Topics))
	// Metadata omits the topics that the client may not describe. LookUpOmitted asks for the omitted ones by name, and
	// adds them to the metadata's Topics, or to its Unknown if it cannot tell. MayHave is true for both.
	err := o.pair.Target.LookUpOmitted(ctx, target, names)
	return slices.DeleteFunc(names, func(name string) bool { return !target.MayHave(name) }), err
}

// readTopics sets s.Topics to the selected topics of the source, and s.DeletedOnSource to the copies whose topic the
// source has deleted.
func (o *Observer) readTopics(ctx context.Context, s *Snapshot) error {
	copies, err := o.copiedTopicNames(ctx, s.TargetMetadata)
	if err != nil {
		return err
	}
	copies = slices.DeleteFunc(copies, func(name string) bool { return !s.Scope.CoversTopic(cluster.Topic{Name: name}) })
	expected := slices.Concat(copies, slices.Collect(maps.Keys(o.uncopied)), pair.LiteralNames(s.Scope.TopicPatterns))
	if err := o.pair.Source.LookUpOmitted(ctx, s.SourceMetadata, expected); err != nil {
		return err
	}
	names := slices.Collect(maps.Keys(s.SourceMetadata.Topics))
	names = slices.AppendSeq(names, maps.Keys(s.SourceMetadata.Unknown))
	slices.Sort(names)
	for _, name := range names {
		if !s.Scope.CoversTopic(cluster.Topic{Name: name, Internal: s.SourceMetadata.Topics[name].Internal}) {
			continue
		}
		t := &Topic{Name: name, Source: o.topicOn(s.SourceMetadata, "source", name), Target: o.topicOn(s.TargetMetadata, "target", name)}
		for range t.Source.Value.PartitionCount() {
			t.AddPartition()
		}
		s.Topics = append(s.Topics, t)
	}
	s.DeletedOnSource = slices.DeleteFunc(copies, s.SourceMetadata.MayHave)
	// The source may be hiding its topics from the client. That is checked only if the snapshot has no topic, and the
	// operator has given no topic patterns that could explain that.
	if len(s.Topics)+len(s.Scope.TopicPatterns) > 0 {
		return nil
	}
	return o.probeHidden(ctx, s)
}

// probeHidden finds out whether the source shows no topics because it has none, or because the client may not describe
// them. It asks for a topic that does not exist. If the source denies that, s.TopicsDeniedErr gets the error.
func (o *Observer) probeHidden(ctx context.Context, s *Snapshot) error {
	name := o.pair.Options.StateTopic + "-probe"
	probe := cluster.Metadata{Topics: map[string]cluster.Topic{}, Unknown: map[string]error{}}
	err := o.pair.Source.LookUpOmitted(ctx, probe, []string{name})
	if cluster.Denied(probe.Unknown[name]) {
		s.TopicsDeniedErr = probe.Unknown[name]
	}
	return err
}

// topicOn returns what the metadata of one side says about a topic.
func (o *Observer) topicOn(m cluster.Metadata, side, name string) Fact[cluster.Topic] {
	if t, exists := m.Topics[name]; exists {
		return PresentFact(t, o.unknownTimes.now)
	}
	if err := m.Unknown[name]; err != nil {
		return Fact[cluster.Topic]{Certainty: o.unknownTimes.unknown(side+" "+name, err)}
	}
	return Fact[cluster.Topic]{Certainty: absent(o.unknownTimes.now)}
}

// boundsOn reads the bounds of the given partitions from one side. It returns a function that gives the fact for one
// partition: unknown if its request has failed, and absent if it was not among those given.
func (o *Observer) boundsOn(ctx context.Context, c *cluster.Cluster, partitions []cluster.Partition) (func(cluster.Partition) Fact[cluster.Bounds], error) {
	bounds, failed, err := c.BoundsOrErrors(ctx, partitions)
	return func(name cluster.Partition) Fact[cluster.Bounds] {
		if b, known := bounds[name]; known {
			return PresentFact(b, o.unknownTimes.now)
		}
		if failed[name] != nil {
			return Fact[cluster.Bounds]{Certainty: o.unknownTimes.unknown(c.Name+" "+name.String(), failed[name])}
		}
		return Fact[cluster.Bounds]{Certainty: absent(o.unknownTimes.now)}
	}, err
}

// readTargetBounds sets the TargetBounds of every partition. It also sets each topic's TargetOffsetCount, which shows
// whether a topic that is not a copy has data.
func (o *Observer) readTargetBounds(ctx context.Context, s *Snapshot) error {
	var partitions []cluster.Partition
	for _, t := range s.Topics {
		partitions = append(partitions, t.Target.Value.Partitions()...)
	}
	boundsOf, err := o.boundsOn(ctx, o.target, partitions)
	if err != nil {
		return err
	}
	for _, t := range s.Topics {
		for _, p := range t.Partitions {
			p.TargetBounds = boundsOf(p.Name)
		}
		for _, name := range t.Target.Value.Partitions() {
			b := boundsOf(name)
			t.TargetOffsetCount += b.Value.End - b.Value.Start
			// A target topic that is not a copy may hold somebody else's data. If one of its partitions cannot be read,
			// that cannot be ruled out. The whole topic then counts as unknown, so that no run copies into it.
			if !b.Known() && o.pair.StoredTopic(t.Target.Value) == nil {
				t.Target = Fact[cluster.Topic]{Certainty: b.Certainty}
			}
		}
	}
	return nil
}

// readState reads the state topic, and tells each topic whether it has a copy.
func (o *Observer) readState(ctx context.Context, s *Snapshot) error {
	if err := o.pair.ReadState(ctx, s.TargetMetadata); err != nil {
		return err
	}
	s.State = o.pair.State()
	s.SameOffsets = o.pair.SameOffsets()
	for _, t := range s.Topics {
		t.Stored = o.pair.StoredTopic(t.Target.Value)
		// If the target does not say whether it has the topic, assume that the copy is still there.
		if s.TargetMetadata.Unknown[t.Name] != nil {
			t.Stored = s.State.Topics[t.Name]
		}
		if s.SameOffsets {
			t.MirrorSource = pair.MirrorSource(s.SourceMetadata.ID, t.Source.Value)
		}
	}
	return nil
}

// readSourceBounds sets the SourceBounds of every partition.
func (o *Observer) readSourceBounds(ctx context.Context, s *Snapshot) error {
	var partitions []cluster.Partition
	for _, t := range s.Topics {
		partitions = append(partitions, t.Source.Value.Partitions()...)
	}
	boundsOf, err := o.boundsOn(ctx, o.source, partitions)
	for _, t := range s.Topics {
		for _, p := range t.Partitions {
			p.SourceBounds = boundsOf(p.Name)
		}
	}
	return err
}

// readMirrors finds out from the target which copies are still mirrors, and how far each has come. A mirror has the
// config mirror.source, which its promotion removes. Its progress is not in the state, but is simply its log end
// offset.
//
// The config is read after the target's bounds. So if a topic still has it, no producer could write there when the
// bounds were read, and they cover only copied records.
func (o *Observer) readMirrors(ctx context.Context, s *Snapshot) error {
	var unpromoted []string
	for _, t := range s.Topics {
		t.ActualMirrorSource.Certainty = absent(s.BeganAt) // the default, for the topics that need not be asked about
		if s.SameOffsets && t.Target.Present() && !t.Promoted() {
			unpromoted = append(unpromoted, t.Name)
		}
	}
	described, err := o.target.Describe(ctx, kmsg.ConfigResourceTypeTopic, unpromoted, mirror.SourceConfig)
	for name, d := range described {
		t := s.Topic(name)
		t.ActualMirrorSource = o.mirrorSourceOf(name, d)
		if t.Stored == nil {
			continue
		}
		switch t.ActualMirrorSource.Presence {
		case Present:
			for _, p := range t.Partitions {
				if copied := t.Stored.Partitions[p.Name.Index]; copied != nil && p.TargetBounds.Present() {
					copied.SetMirrorBounds(p.TargetBounds.Value.Start, p.TargetBounds.Value.End) // in memory only
				}
			}
		case Absent: // the state says that it is a mirror, but the target has promoted it
			if err := o.recordPromotion(ctx, t); err != nil {
				return err
			}
		}
	}
	return err
}

// recordPromotion handles a topic that the target has promoted, although the state still lists it as a mirror. It asks
// the target where the copied records end, because producers may have written beyond them, and adds that to the state.
// Only a process that has claimed the state topic, as a run does, stores it there. Any other keeps it in memory.
func (o *Observer) recordPromotion(ctx context.Context, t *Topic) error {
	ends, err := o.target.ImportedEnds(ctx, t.Target.Value)
	if cluster.IsFatal(ctx, err) {
		return err
	}
	if err != nil {
		t.ActualMirrorSource.Certainty = o.unknownTimes.unknown("mirror "+t.Name, err)
		return nil
	}
	return o.pair.RecordPromotion(ctx, t.Name, ends)
}

// mirrorSourceOf returns the mirror.source in the description of a target topic.
func (o *Observer) mirrorSourceOf(name string, d cluster.Description) Fact[string] {
	source := d.Effective[mirror.SourceConfig]
	switch {
	case d.Err != nil:
		return Fact[string]{Certainty: o.unknownTimes.unknown("mirror "+name, d.Err)}
	case source != "":
		return PresentFact(source, o.unknownTimes.now)
	}
	return Fact[string]{Certainty: absent(o.unknownTimes.now)}
}

// readConfigs sets the SourceConfigs of each topic. It reuses those of the last snapshot, unless they are older than
// ConfigsMaxAge or the topic has been recreated.
func (o *Observer) readConfigs(ctx context.Context, s *Snapshot) error {
	var due []string
	for _, t := range s.Topics {
		if !t.Source.Present() {
			continue
		}
		last := o.lastSnapshot.Topic(t.Name)
		sameTopic := last != nil && last.Source.Value.ID == t.Source.Value.ID
		if sameTopic && last.SourceConfigs.Known() && s.BeganAt.Sub(last.SourceConfigs.Since) < o.ConfigsMaxAge {
			t.SourceConfigs = last.SourceConfigs
		} else {
			due = append(due, t.Name)
		}
	}
	described, err := o.source.Describe(ctx, kmsg.ConfigResourceTypeTopic, due)
	for name, d := range described {
		t := s.Topic(name)
		if d.Err != nil {
			t.SourceConfigs.Certainty = o.unknownTimes.unknown("configs "+name, d.Err)
		} else {
			t.SourceConfigs = PresentFact(d, s.BeganAt)
		}
	}
	return err
}
