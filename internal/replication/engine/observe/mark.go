package observe

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
)

// Mark is the log end offsets that the source's partitions had at a time.
type Mark struct {
	At   time.Time
	Ends map[cluster.Partition]int64
	// IDs are those of the topics.
	IDs map[string]cluster.TopicID
	// Unknown names the topics and partitions whose ends could not be read. No copy reaches such a mark.
	Unknown []string
}

// Mark reads the ends of the topics that are being copied, or will be. That includes topics that are newer than the snapshot.
func (o *Observer) Mark(ctx context.Context, s *Snapshot) (*Mark, error) {
	k := &Mark{At: time.Now(), Ends: map[cluster.Partition]int64{}, IDs: map[string]cluster.TopicID{}}
	source, err := o.pair.Source.Metadata(ctx)
	if err != nil {
		return nil, err
	}
	var expected []string
	for _, t := range s.Topics {
		expected = append(expected, t.Name)
	}
	if err := o.pair.Source.Resolve(ctx, source, expected); err != nil {
		return nil, err
	}
	counts := func(topic cluster.Topic) bool {
		t := s.Topic(topic.Name)
		return s.Scope.Topic(topic) && (t == nil || !t.Promoted() && !t.Recreated())
	}
	k.Unknown = slices.DeleteFunc(slices.Collect(maps.Keys(source.Unknown)), func(name string) bool { return !counts(cluster.Topic{Name: name}) })
	var partitions []cluster.Partition
	for name, t := range source.Topics {
		if counts(t) {
			if partitions, k.IDs[name] = append(partitions, t.Partitions()...), t.ID; s.Topic(name) == nil {
				o.uncopied[name] = true
			}
		}
	}
	bounds, failed, err := o.source.EachBounds(ctx, partitions)
	for name, b := range bounds {
		k.Ends[name] = b.End
	}
	for name := range failed {
		k.Unknown = append(k.Unknown, name.String())
	}
	slices.Sort(k.Unknown)
	return k, err
}
