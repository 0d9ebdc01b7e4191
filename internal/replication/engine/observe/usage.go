package observe

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
)

// Usage is what the target's retention would measure in a copy, once it applies.
type Usage struct {
	// Bytes is the most that the records which the source still has take in one partition.
	Bytes int64
	// OnIggy says that the target deletes single records, and not whole segments.
	OnIggy bool
	// UnreadAge is how long ago Iggy stored the oldest record that a group has yet to read, at most.
	UnreadAge time.Duration
}

var errNoSize = errors.New("the target does not report the topic's size")

// Usage adds the usage of the unfinished topics to a snapshot with groups.
func (o *Observer) Usage(ctx context.Context, s *Snapshot) error {
	var partitions kadm.TopicsSet
	for _, t := range s.Topics {
		if t.Usage.Certainty = absent(s.Began); t.State == nil || t.State.Applied {
			continue
		}
		for _, p := range t.Partitions {
			if p.Copy() != nil && (t.Configs.Value.Configs.Retention("retention.bytes") >= 0 || mayHaveExpired(s, p)) {
				t.Usage = Found(Usage{}, s.Began)
				partitions.Add(t.Name, p.Name.Index)
			}
		}
	}
	if len(partitions) == 0 {
		return nil
	}
	storage, slowest := o.target.Storage(ctx, partitions), map[cluster.Partition]int64{}
	for _, g := range s.Groups {
		for _, offset := range g.Offsets {
			if other, exists := slowest[offset.Partition]; offset.Target.At >= 0 && (!exists || offset.Target.At < other) {
				slowest[offset.Partition] = offset.Target.At
			}
		}
	}
	for _, t := range s.Topics {
		for _, p := range t.Partitions {
			if !t.Usage.Present() || p.Copy() == nil {
				continue
			}
			if err := o.addUsage(ctx, s, p, storage, slowest); cluster.Fatal(ctx, err) {
				return err
			} else if err != nil {
				t.Usage = Fact[Usage]{Certainty: Certainty{Since: s.Began, Reason: err}}
			}
		}
	}
	return ctx.Err()
}

// mayHaveExpired reports whether a mirror has existed for longer than retention.ms, which Iggy counts from the copy.
func mayHaveExpired(s *Snapshot, p *Partition) bool {
	limit := p.Topic.Configs.Value.Configs.Retention("retention.ms")
	return s.Same && limit >= 0 && s.Began.UnixMilli()-p.Copy().CaughtUp > limit
}

func (o *Observer) addUsage(ctx context.Context, s *Snapshot, p *Partition, storage map[cluster.Partition]cluster.Stored, slowest map[cluster.Partition]int64) error {
	u, to := &p.Topic.Usage.Value, p.Target.Value
	first := max(to.Start, p.Source.Value.Start)
	if !s.Same {
		translated, reached, err := o.pair.Log.Translate(ctx, p.Name, p.Source.Value.Start)
		if first = translated; !reached {
			return err
		}
	}
	stored, reported := storage[p.Name]
	switch kept := to.End - first; {
	case !p.Target.Known():
		return p.Target.Reason
	case kept <= 0:
		return nil
	case !reported && p.Topic.Configs.Value.Configs.Retention("retention.bytes") >= 0:
		return errNoSize
	default: // the records are taken to be of equal size
		u.Bytes, u.OnIggy = max(u.Bytes, int64(float64(stored.Bytes)*float64(kept)/float64(max(kept, to.End-to.Start)))), stored.OnIggy
	}
	unread, read := slowest[p.Name]
	if !read || !stored.OnIggy || !mayHaveExpired(s, p) {
		return nil
	}
	return o.target.Sample(ctx, cluster.Read{Ref: p.TargetRef(), Offset: max(unread, first)}, to.End, func(r *cluster.Record) bool {
		u.UnreadAge = max(u.UnreadAge, s.Began.Sub(time.UnixMilli(max(r.Timestamp, p.Copy().CaughtUp))))
		return false
	})
}
