package observe

import (
	"context"
	"slices"
	"time"

	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
)

// This file takes marks, with which a run keeps the commits on the target from getting ahead of the records. If an
// application's commit were copied before the records that it has written, a failover would lose those for good. So the
// run reads the source's commits, then takes a Mark, and copies those commits only when every mirror has reached the
// mark. assess.BehindMark names the partitions that have not.

// Mark is the log end offsets that the source's partitions had at the time TakenAt. A copy has reached the mark when it
// has all records below those offsets.
type Mark struct {
	TakenAt time.Time
	Ends    map[cluster.Partition]int64
	// TopicIDs are the topics' IDs at that time, by name. They show whether a topic has been recreated since.
	TopicIDs map[string]cluster.TopicID
	// Unreadable names the topics and partitions whose ends could not be read. If it has any, the mark is never reached.
	Unreadable []string
}

// TakeMark reads the log end offsets of the topics that are being copied, or will be. It reads the source's metadata again,
// so it also covers the topics that were created after the snapshot.
func (o *Observer) TakeMark(ctx context.Context, snapshot *Snapshot) (*Mark, error) {
	mark := &Mark{TakenAt: time.Now(), Ends: map[cluster.Partition]int64{}, TopicIDs: map[string]cluster.TopicID{}}
	source, err := o.pair.Source.Metadata(ctx)
	if err != nil {
		return nil, err
	}
	var expected []string
	for _, topic := range snapshot.Topics {
		expected = append(expected, topic.Name)
	}
	// Ask for the omitted topics by name. That adds them to source.Topics, or to source.Unknown if the source does not say.
	if err := o.pair.Source.LookUpOmitted(ctx, source, expected); err != nil {
		return nil, err
	}
	for name := range source.Unknown {
		if snapshot.willCopy(cluster.Topic{Name: name}) {
			mark.Unreadable = append(mark.Unreadable, name)
		}
	}
	var partitions []cluster.Partition
	for name, topic := range source.Topics {
		if !snapshot.willCopy(topic) {
			continue
		}
		partitions = append(partitions, topic.Partitions()...)
		mark.TopicIDs[name] = topic.ID
		if snapshot.Topic(name) == nil { // it is newer than the snapshot
			o.uncopied[name] = true // makes the next snapshot ask for it by name, even if the metadata omits it
		}
	}
	bounds, failed, err := o.source.BoundsOrErrors(ctx, partitions)
	for name, log := range bounds {
		mark.Ends[name] = log.End
	}
	for name := range failed {
		mark.Unreadable = append(mark.Unreadable, name.String())
	}
	slices.Sort(mark.Unreadable)
	return mark, err
}

// willCopy reports whether a run is going to copy more records of one of the source's topics.
func (s *Snapshot) willCopy(topic cluster.Topic) bool {
	if !s.Scope.CoversTopic(topic) {
		return false
	}
	seen := s.Topic(topic.Name)
	return seen == nil || (!seen.Promoted() && !seen.RecreatedOnSource())
}
