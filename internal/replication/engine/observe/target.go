package observe

import (
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
	"github.com/iggykafka/gateway/internal/replication/engine/pair"
)

// This file takes a snapshot from the target and the state alone. The promote command uses it, because it must work
// when the source is lost. Only mirrors can be promoted, so the snapshot's Same is always true.

// Copies is like [Observer.Snapshot], but sends no request to the source. The snapshot's topics are the copies on the
// target. The caller then calls [Observer.Positions] to add their bounds and the groups.
func (o *Observer) Copies(ctx context.Context, target cluster.Metadata, scope pair.Scope) (*Snapshot, error) {
	s := &Snapshot{Scope: scope, State: o.pair.State(), Same: true, TargetOnly: true, Began: time.Now(), Target: target}
	// o.ages tracks since when each fact has been unknown. It also dates the facts that topicOn and mirrorOf return.
	o.ages.beginRound(s.Began)
	names, err := o.copies(ctx, target) // those that the state lists, unless the target has deleted them
	if err != nil {
		return nil, err
	}
	// The candidates also include every other topic of the target, because the state may lack a mirror; see below.
	names = union(names, slices.Collect(maps.Keys(target.Topics)))
	names = slices.DeleteFunc(names, func(name string) bool {
		return !scope.Topic(cluster.Topic{Name: name, Internal: target.Topics[name].Internal})
	})
	described, err := o.target.Describe(ctx, kmsg.ConfigResourceTypeTopic, names)
	for _, name := range names {
		// MirrorOf is the topic's config mirror.source, which only a mirror has. It begins with the source's cluster
		// ID.
		t := &Topic{Name: name, Target: o.topicOn(target, "target", name), MirrorOf: o.mirrorOf(name, described[name])}
		// A topic that the state lacks still counts if it is a mirror of our source, because a run may have been killed
		// after it created the mirror, and before it stored that in the state.
		sourceClusterID := s.State.Claim.Source
		mirrorsSource := strings.HasPrefix(t.MirrorOf.Value, sourceClusterID+"/")
		notInState := t.Target.Known() && o.pair.CopyOf(t.Target.Value) == nil
		if notInState && !mirrorsSource {
			continue
		}
		// Mirror is the value that mirror.source should have. Without the source, the actual one stands in for it.
		t.Mirror = t.MirrorOf.Value
		if t.MirrorOf.Present() { // a mirror's configs stand in for those of its source
			t.Configs = Found(described[name], s.Began)
		}
		for range t.Target.Value.Leaders { // one for each partition
			t.AddPartition()
		}
		s.Topics = append(s.Topics, t)
	}
	return s, err
}

// Positions completes a snapshot of [Observer.Copies]. It adds the bounds and the state of each mirror, and the
// target's groups with their offsets.
func (o *Observer) Positions(ctx context.Context, s *Snapshot) error {
	if err := o.readTargetBounds(ctx, s); err != nil {
		return err
	}
	for _, t := range s.Topics {
		t.State = o.pair.CopyOf(t.Target.Value)
	}
	var err error
	s.Groups, s.Listing, err = o.TargetGroups(ctx, s)
	return err
}
