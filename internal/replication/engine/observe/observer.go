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

// CommandRetries is how long a command that observes only once retries one object. It outlasts a leader election.
const CommandRetries = 10 * time.Second

// Observer takes snapshots. It remembers since when facts are unknown, and what it has seen.
type Observer struct {
	// ConfigsEvery is the age from which the source's configs are read again.
	ConfigsEvery time.Duration
	// Await calls work, which reads all groups and can take long. A run replaces it to copy records meanwhile.
	Await func(ctx context.Context, s *Snapshot, work func(context.Context) error) error

	pair *pair.Pair
	// source and target give up on one object after a while.
	source, target *cluster.Cluster
	ages           ages
	// uncopied are the source's topics that were seen, and that the state does not have.
	uncopied map[string]bool
	last     *Snapshot
	groups   groupReader
}

// New returns an Observer that retries each object for the given time before it calls that unknown.
func New(p *pair.Pair, retries time.Duration) *Observer {
	o := &Observer{pair: p, target: p.Target.Within(retries), uncopied: map[string]bool{}, last: &Snapshot{}}
	o.Await = func(ctx context.Context, _ *Snapshot, work func(context.Context) error) error { return work(ctx) }
	if p.Source != nil {
		o.source = p.Source.Within(retries)
	}
	o.groups = groupReader{pair: p, source: newLister(o.source), target: newLister(o.target)}
	return o
}

// Snapshot reads the topics in a scope.
func (o *Observer) Snapshot(ctx context.Context, scope pair.Scope) (s *Snapshot, err error) {
	s = &Snapshot{Scope: scope, Began: time.Now()}
	o.ages.beginRound(s.Began)
	s.Source, s.Target, err = o.pair.Open(ctx)
	if err != nil {
		return nil, err
	}
	steps := []func(context.Context, *Snapshot) error{ // invariant 4 depends on this order
		o.readTopics, o.readTargetBounds, o.readState, o.readSourceBounds, o.readMirrors, o.readLostStarts, o.readConfigs,
	}
	for _, read := range steps {
		if err := read(ctx, s); err != nil {
			return nil, err
		}
	}
	clear(o.uncopied)
	for _, t := range s.Topics {
		if t.State == nil {
			o.uncopied[t.Name] = true
		}
	}
	s.Ended = time.Now()
	o.last = s
	return s, nil
}

// Survey returns a snapshot with faults, groups and applications, as a command needs it.
func (o *Observer) Survey(ctx context.Context, scope pair.Scope) (*Snapshot, error) {
	s, err := o.Snapshot(ctx, scope)
	for _, add := range []func(context.Context, *Snapshot) error{o.Inspect, o.Groups, o.Applications} {
		if err == nil {
			err = add(ctx, s)
		}
	}
	return s, err
}

// copies returns the topics of the state that the target may still have.
func (o *Observer) copies(ctx context.Context, target cluster.Metadata) ([]string, error) {
	names := slices.Sorted(maps.Keys(o.pair.State().Topics))
	err := o.pair.Target.Resolve(ctx, target, names)
	return slices.DeleteFunc(names, func(name string) bool { return !target.MayHave(name) }), err
}

// readTopics adds the selected topics of the source, and the copies whose topic has vanished.
func (o *Observer) readTopics(ctx context.Context, s *Snapshot) error {
	copies, err := o.copies(ctx, s.Target)
	if err != nil {
		return err
	}
	copies = slices.DeleteFunc(copies, func(name string) bool { return !s.Scope.Topic(cluster.Topic{Name: name}) })
	expected := slices.Concat(copies, slices.Collect(maps.Keys(o.uncopied)), pair.Literals(s.Scope.Topics))
	if err := o.pair.Source.Resolve(ctx, s.Source, expected); err != nil {
		return err
	}
	names := slices.Collect(maps.Keys(s.Source.Topics))
	names = slices.AppendSeq(names, maps.Keys(s.Source.Unknown))
	slices.Sort(names)
	for _, name := range names {
		if !s.Scope.Topic(cluster.Topic{Name: name, Internal: s.Source.Topics[name].Internal}) {
			continue
		}
		t := &Topic{Name: name, Source: o.topicOn(s.Source, "source", name), Target: o.topicOn(s.Target, "target", name)}
		for range t.Source.Value.Leaders {
			t.AddPartition()
		}
		s.Topics = append(s.Topics, t)
	}
	s.Vanished = slices.DeleteFunc(copies, s.Source.MayHave)
	if len(s.Topics)+len(s.Scope.Topics) > 0 {
		return nil
	}
	return o.probeHidden(ctx, s)
}

// probeHidden finds out whether the source shows no topics because it has none, or because the client may not
// describe them. It asks for a topic that does not exist, and sets Hidden if the source denies that.
func (o *Observer) probeHidden(ctx context.Context, s *Snapshot) error {
	name := o.pair.Options.StateTopic + "-probe"
	probe := cluster.Metadata{Topics: map[string]cluster.Topic{}, Unknown: map[string]error{}}
	err := o.pair.Source.Resolve(ctx, probe, []string{name})
	if cluster.Denied(probe.Unknown[name]) {
		s.Hidden = probe.Unknown[name]
	}
	return err
}

// topicOn returns what the metadata of one side says about a topic.
func (o *Observer) topicOn(m cluster.Metadata, side, name string) Fact[cluster.Topic] {
	if t, exists := m.Topics[name]; exists {
		return Found(t, o.ages.now)
	}
	if err := m.Unknown[name]; err != nil {
		return Fact[cluster.Topic]{Certainty: o.ages.unknown(side+" "+name, err)}
	}
	return Fact[cluster.Topic]{Certainty: absent(o.ages.now)}
}

// boundsOn reads the bounds of some partitions, and returns a function that looks them up. Other partitions are absent.
func (o *Observer) boundsOn(ctx context.Context, c *cluster.Cluster, partitions []cluster.Partition) (func(cluster.Partition) Fact[cluster.Bounds], error) {
	bounds, failed, err := c.EachBounds(ctx, partitions)
	return func(name cluster.Partition) Fact[cluster.Bounds] {
		if b, known := bounds[name]; known {
			return Found(b, o.ages.now)
		}
		if failed[name] != nil {
			return Fact[cluster.Bounds]{Certainty: o.ages.unknown(c.Name+" "+name.String(), failed[name])}
		}
		return Fact[cluster.Bounds]{Certainty: absent(o.ages.now)}
	}, err
}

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
			p.Target = boundsOf(p.Name)
		}
		for _, name := range t.Target.Value.Partitions() {
			b := boundsOf(name)
			t.Occupied += b.Value.End - b.Value.Start
			// A topic that is no copy may hold data in this partition, so no run may use it yet.
			if !b.Known() && o.pair.CopyOf(t.Target.Value) == nil {
				t.Target = Fact[cluster.Topic]{Certainty: b.Certainty}
			}
		}
	}
	return nil
}

func (o *Observer) readState(ctx context.Context, s *Snapshot) error {
	if err := o.pair.ReadState(ctx, s.Target); err != nil {
		return err
	}
	s.State = o.pair.State()
	s.Same = o.pair.Same()
	for _, t := range s.Topics {
		t.State = o.pair.CopyOf(t.Target.Value)
		if s.Target.Unknown[t.Name] != nil { // the target may still have the copy
			t.State = s.State.Topics[t.Name]
		}
		if s.Same {
			t.Mirror = pair.MirrorSource(s.Source.ID, t.Source.Value)
		}
	}
	return nil
}

func (o *Observer) readSourceBounds(ctx context.Context, s *Snapshot) error {
	var partitions []cluster.Partition
	for _, t := range s.Topics {
		partitions = append(partitions, t.Source.Value.Partitions()...)
	}
	boundsOf, err := o.boundsOn(ctx, o.source, partitions)
	for _, t := range s.Topics {
		for _, p := range t.Partitions {
			p.Source = boundsOf(p.Name)
		}
	}
	return err
}

// readMirrors reads from the target how far each mirror has come, and which were promoted. The
// configs are newer than the bounds, so the bounds of a mirror cover only imported records.
func (o *Observer) readMirrors(ctx context.Context, s *Snapshot) error {
	var unpromoted []string
	for _, t := range s.Topics {
		t.MirrorOf.Certainty = absent(s.Began)
		if s.Same && t.Target.Present() && !t.Promoted() {
			unpromoted = append(unpromoted, t.Name)
		}
	}
	described, err := o.target.Describe(ctx, kmsg.ConfigResourceTypeTopic, unpromoted, mirror.SourceConfig)
	for name, d := range described {
		t := s.Topic(name)
		t.MirrorOf = o.mirrorOf(name, d)
		if t.State == nil {
			continue
		}
		switch t.MirrorOf.Presence {
		case Present:
			for _, p := range t.Partitions {
				if copied := t.State.Partitions[p.Name.Index]; copied != nil && p.Target.Present() {
					copied.Reach(p.Target.Value.Start, p.Target.Value.End)
				}
			}
		case Absent:
			if err := o.notePromotion(ctx, t); err != nil {
				return err
			}
		}
	}
	return err
}

// notePromotion handles a copy that is no longer a mirror on the target, although the state has it as one.
func (o *Observer) notePromotion(ctx context.Context, t *Topic) error {
	ends, err := o.target.ImportedEnds(ctx, t.Target.Value)
	if cluster.Fatal(ctx, err) {
		return err
	}
	if err != nil {
		t.MirrorOf.Certainty = o.ages.unknown("mirror "+t.Name, err)
		return nil
	}
	return o.pair.NotePromotion(ctx, t.Name, ends)
}

// mirrorOf returns the mirror.source in the description of a target topic.
func (o *Observer) mirrorOf(name string, d cluster.Description) Fact[string] {
	source := d.Configs[mirror.SourceConfig]
	switch {
	case d.Err != nil:
		return Fact[string]{Certainty: o.ages.unknown("mirror "+name, d.Err)}
	case source != "":
		return Found(source, o.ages.now)
	}
	return Fact[string]{Certainty: absent(o.ages.now)}
}

// readConfigs reads those of the source's configs that the last snapshot lacks, or that are too old.
func (o *Observer) readConfigs(ctx context.Context, s *Snapshot) error {
	var due []string
	for _, t := range s.Topics {
		if !t.Source.Present() {
			continue
		}
		last := o.last.Topic(t.Name)
		sameTopic := last != nil && last.Source.Value.ID == t.Source.Value.ID
		if sameTopic && last.Configs.Known() && s.Began.Sub(last.Configs.Since) < o.ConfigsEvery {
			t.Configs = last.Configs
		} else {
			due = append(due, t.Name)
		}
	}
	described, err := o.source.Describe(ctx, kmsg.ConfigResourceTypeTopic, due)
	for name, d := range described {
		t := s.Topic(name)
		if d.Err != nil {
			t.Configs.Certainty = o.ages.unknown("configs "+name, d.Err)
		} else {
			t.Configs = Found(d, s.Began)
		}
	}
	return err
}
