package observe

import (
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
)

// Group is a consumer, streams or share group. If it is unknown, only its name is certain.
type Group struct {
	Name string
	Certainty
	Streams bool
	// Changelogs are the source's topics with its state, selected or not.
	Changelogs []string
	// Share is nil unless it is a share group, whose offsets are its start offsets.
	Share *ShareGroup
	// OnSource and OnTarget say that it has members there.
	OnSource, OnTarget bool
	// Moved says that it has an offset on the target that no run has written.
	Moved   bool
	Offsets []Offset
	// Others are the topics outside the scope for which it has offsets.
	Others []string
}

// ShareGroup is what a share group has beside its start offsets. Unlike a consumer group, it takes
// its settings from the broker, including where it starts in a partition without an offset.
type ShareGroup struct {
	// Missing are the source's group configs that the target lacks.
	Missing      cluster.Configs
	FromEarliest bool
	// Unplaced names a partition with records in which the source does not tell the group's position.
	Unplaced string
}

// Offset is a group's position in a partition.
type Offset struct {
	Partition      cluster.Partition
	Source, Target kadm.Offset // At is -1 if there is none
	// Translated is the source's offset on the target, or -1 if the copy has not reached it.
	Translated int64
	BeyondEnd  bool // the source's offset is beyond the end of the source's log
	Begun      bool // the partition is being copied
	Given      bool // a run has committed an offset for the group here
	Regressed  bool // the target's offset is below the last one that a run has committed
	Promoted   bool // the topic is promoted, so no run commits this offset
	Late       bool // the source's offset was not known at the promotion, so the target lacks it
	// AsOf is when the source had the target's offset, if a run knows that.
	AsOf time.Time
}

// Listing is what the lists of groups show beside the selected ones.
type Listing struct {
	// Names are the source's groups, selected or not.
	Names []string
	// ConnectWorkers is a selected group of Connect workers that runs on the source, or empty.
	ConnectWorkers string
	// Unscanned is why __consumer_offsets cannot be read where it may have groups that are not listed.
	Unscanned error
}

// InSync reports whether the group would read the same next record on both sides.
func (o Offset) InSync() bool { return o.Translated >= 0 && o.Target.At == o.Translated }

// Copied reports whether a run has nothing to commit.
func (o Offset) Copied() bool {
	if o.Promoted {
		return true
	}
	return o.InSync() && o.Given && o.Source.Metadata == o.Target.Metadata
}

// Copied reports whether the target is known to have all the group's offsets.
func (g *Group) Copied() bool {
	return g.Known() && g.Unreached() == "" && !slices.ContainsFunc(g.Offsets, func(o Offset) bool { return !o.Copied() })
}

// GroupPrefix begins the subject of a finding about a group.
const GroupPrefix = "group "

// Subject names the group in findings.
func (g *Group) Subject() string { return GroupPrefix + g.Name }

// Active reports whether the group is in use on the target, so that its offsets there are its own.
func (g *Group) Active() bool { return g.OnTarget || g.Moved }

// Reads reports whether the group has an offset for a topic.
func (g *Group) Reads(topic string) bool {
	return slices.ContainsFunc(g.Offsets, func(o Offset) bool { return o.Partition.Topic == topic })
}

// Unreached describes an offset that the copy has not reached, or is empty.
func (g *Group) Unreached() string {
	if g.Share != nil && g.Share.Unplaced != "" {
		return fmt.Sprintf("the source reports no start offset for %s, which has records; reset its offsets there", g.Share.Unplaced)
	}
	for _, o := range g.Offsets {
		switch {
		case o.Promoted:
			continue
		case o.BeyondEnd:
			return fmt.Sprintf("its offset %d is beyond the end of %s on the source; reset it there", o.Source.At, o.Partition)
		case o.Translated < 0:
			return fmt.Sprintf("the copy of %s has not reached its offset %d", o.Partition, o.Source.At)
		}
	}
	return ""
}

// GroupPartition identifies a committed offset.
type GroupPartition struct {
	Group     string
	Partition cluster.Partition
}
