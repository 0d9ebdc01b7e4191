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
	// Await calls the part of Groups whose time grows with their number. A run goes on copying records meanwhile.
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
	if s.Source, s.Target, err = o.pair.Open(ctx); err != nil {
		return nil, err
	}
	for _, read := range []func(context.Context, *Snapshot) error{
		o.readTopics, o.readTargetBounds, o.readState, o.readSourceBounds, o.readMirrors, o.readLostStarts, o.readConfigs,
	} {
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
	s.Ended, o.last = time.Now(), s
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
	for _, name := range slices.Sorted(slices.Values(slices.AppendSeq(slices.Collect(maps.Keys(s.Source.Topics)), maps.Keys(s.Source.Unknown)))) {
		if s.Scope.Topic(cluster.Topic{Name: name, Internal: s.Source.Topics[name].Internal}) {
			t := &Topic{Name: name, Source: o.topicOn(s.Source, "source", name), Target: o.topicOn(s.Target, "target", name)}
			for range t.Source.Value.Leaders {
				t.AddPartition()
			}
			s.Topics = append(s.Topics, t)
		}
	}
	s.Vanished = slices.DeleteFunc(copies, s.Source.MayHave)
	if len(s.Topics)+len(s.Scope.Topics) > 0 {
		return nil
	}
	// An empty list proves nothing if the client may not describe just any topic.
	probe, name := cluster.Metadata{Topics: map[string]cluster.Topic{}, Unknown: map[string]error{}}, o.pair.Options.StateTopic+"-probe"
	err = o.pair.Source.Resolve(ctx, probe, []string{name})
	if cluster.Denied(probe.Unknown[name]) {
		s.Hidden = probe.Unknown[name]
	}
	return err
}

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
			if t.Occupied += b.Value.End - b.Value.Start; !b.Known() && o.pair.CopyOf(t.Target.Value) == nil {
				t.Target = Fact[cluster.Topic]{Certainty: b.Certainty} // it may hold data
			}
		}
	}
	return nil
}

func (o *Observer) readState(ctx context.Context, s *Snapshot) error {
	if err := o.pair.ReadState(ctx, s.Target); err != nil {
		return err
	}
	s.State, s.Same = o.pair.State(), o.pair.Same()
	for _, t := range s.Topics {
		if t.State = o.pair.CopyOf(t.Target.Value); s.Target.Unknown[t.Name] != nil {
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
	var open []string
	for _, t := range s.Topics {
		if t.MirrorOf.Certainty = absent(s.Began); s.Same && t.Target.Present() && !t.Promoted() {
			open = append(open, t.Name)
		}
	}
	described, err := o.target.Describe(ctx, kmsg.ConfigResourceTypeTopic, open, mirror.SourceConfig)
	for name, d := range described {
		t := s.Topic(name)
		if t.MirrorOf = o.mirrorOf(name, d); t.State == nil {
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
			if ends, err := o.target.ImportedEnds(ctx, t.Target.Value); cluster.Fatal(ctx, err) {
				return err
			} else if err != nil {
				t.MirrorOf.Certainty = o.ages.unknown("mirror "+name, err)
			} else if err := o.pair.NotePromotion(ctx, name, ends); err != nil {
				return err
			}
		}
	}
	return err
}

func (o *Observer) mirrorOf(name string, d cluster.Description) Fact[string] {
	switch source := d.Configs[mirror.SourceConfig]; {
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
		switch last := o.last.Topic(t.Name); {
		case !t.Source.Present():
		case last != nil && last.Source.Value.ID == t.Source.Value.ID && last.Configs.Known() && s.Began.Sub(last.Configs.Since) < o.ConfigsEvery:
			t.Configs = last.Configs
		default:
			due = append(due, t.Name)
		}
	}
	described, err := o.source.Describe(ctx, kmsg.ConfigResourceTypeTopic, due)
	for name, d := range described {
		if t := s.Topic(name); d.Err != nil {
			t.Configs.Certainty = o.ages.unknown("configs "+name, d.Err)
		} else {
			t.Configs = Found(d, s.Began)
		}
	}
	return err
}
