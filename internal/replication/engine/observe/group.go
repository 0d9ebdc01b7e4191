package observe

import (
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
)

// This file defines what a snapshot knows of a group. A run uses it to decide which offsets to commit on the target, and
// package assess to decide whether the group's consumers can move there.

// Group is a consumer, streams or share group. If its Certainty is unknown, only its name can be relied on.
type Group struct {
	Name string
	Certainty
	IsStreamsApp bool // it is a Kafka Streams application
	// Changelogs are the source's topics, selected or not, in which Kafka Streams keeps the group's state.
	Changelogs []string
	// Share is nil unless it is a share group. The Offsets of such a group are its share-partition start offsets.
	Share *ShareGroup
	// Bookmarks is nil unless the group's commits say which dead letters of a share group are open.
	Bookmarks *Bookmarks
	// HasSourceMembers and HasTargetMembers are true if the group has members on that side.
	HasSourceMembers, HasTargetMembers bool
	// HasOwnTargetOffset is true if the group has an offset on the target that no run has written, so its consumers or
	// an operator have set it.
	HasOwnTargetOffset bool
	Offsets            []Offset
	// UnselectedTopics are the topics that the group has offsets for, but that are not selected for copying.
	UnselectedTopics []string
}

// ShareGroup is what a share group has beside its start offsets. Unlike a consumer group, it takes its settings from
// group configs on the broker.
type ShareGroup struct {
	// MissingConfigs are the source's group configs that the target lacks.
	MissingConfigs cluster.Configs
	// FromEarliest is true if the group starts at the earliest record of a partition for which it has no offset.
	FromEarliest bool
	// PartitionWithoutStart names a partition that has records, but for which the source reports no start offset of the
	// group. A run cannot tell where the group should continue there. It is empty if there is no such partition.
	PartitionWithoutStart string
	// HidesCommits is true if the ID also has committed offsets for a selected topic. A run copies only the start
	// offsets, because the target may allow only one kind for an ID.
	HidesCommits bool
}

// Bookmarks says whose dead letters the commits of a group keep open.
type Bookmarks struct {
	Owner    *Group // nil if neither side has the share group
	JobTopic string
	// Switched is set if the target has the bookmarks, and no run copies the owner's windows any more. A letter that the
	// source closes must then stay open on the target, whose window lacks the retried job.
	Switched bool
}

// HaveSwitched returns Switched. b may be nil.
func (b *Bookmarks) HaveSwitched() bool { return b != nil && b.Switched }

// WhyIncomplete returns what the operator has to correct before all of the group can be copied, or "". s may be nil.
func (s *ShareGroup) WhyIncomplete() string {
	switch {
	case s == nil:
	case s.HidesCommits:
		return "its ID has a share group's start offsets and also committed offsets, which are not copied; " +
			"to copy those instead, run groups forget on the source and groups delete on the target; " +
			"to give them up, run kafka-consumer-groups.sh --delete-offsets on the source"
	case s.PartitionWithoutStart != "":
		return fmt.Sprintf("the source reports no start offset for %s, which has records; reset its offsets there", s.PartitionWithoutStart)
	}
	return ""
}

// Offset is a group's committed offset in a partition, on both sides.
type Offset struct {
	Partition      cluster.Partition
	Source, Target kadm.Offset // the field At is the offset, or -1 if there is none
	// Translated is the target offset that corresponds to Source, or -1 if the copy has not come that far.
	Translated        int64
	BeyondSourceEnd   bool // the source's offset is beyond the end of the source's log
	PartitionHasCopy  bool // the partition is being copied
	EverCopied        bool // a run has committed an offset for the group in this partition of the target
	BelowLastCopied   bool // the target's offset is below the last one that a run has committed
	TopicPromoted     bool // the topic is promoted, so no run commits this offset
	MissedByPromotion bool // the source has a commit that no run had seen by the promotion, so the target lacks it
	// TargetAsOf tells how recent the target's offset is: at that time, the source had the same commit. It is zero unless a
	// run knows such a time.
	TargetAsOf time.Time
	// MetadataIsState is set if the metadata says which records are finished: for a share group's window, and for the
	// bookmark of its dead letters.
	MetadataIsState bool
	// Repeats is how many finished records of a share group the target would deliver again, because the window is not copied.
	Repeats int64
	// LettersLeftBehind is how many open dead letters of a share group would not be open on the target.
	LettersLeftBehind int64
}

// UnknownJobs is Offset.Repeats or Offset.LettersLeftBehind if the source does not report enough to count them.
const UnknownJobs = -1

// InSync reports whether the group would read the same next record on both sides.
func (o Offset) InSync() bool {
	sameState := !o.MetadataIsState || o.Source.Metadata == o.Target.Metadata
	return o.Translated >= 0 && o.Target.At == o.Translated && sameState
}

// NeedsNoCommit reports whether a run has nothing left to commit for this offset. If no run has committed it yet, one
// must do so even if both sides agree, because only then does the offset count as copied.
func (o Offset) NeedsNoCommit() bool {
	if o.TopicPromoted {
		return true
	}
	return o.InSync() && o.EverCopied && o.Source.Metadata == o.Target.Metadata
}

// GroupSubjectPrefix tells a group from a topic of the same name in warnings and errors.
const GroupSubjectPrefix = "group "

// Subject names the group in warnings and errors.
func (g *Group) Subject() string { return GroupSubjectPrefix + g.Name }

// ActiveOnTarget reports whether the group is in use on the target. Its offsets there then do not count as copied by a run.
func (g *Group) ActiveOnTarget() bool {
	return g.HasTargetMembers || g.HasOwnTargetOffset || g.Bookmarks.HaveSwitched()
}

// Reads reports whether the group has an offset for a topic.
func (g *Group) Reads(topic string) bool {
	return slices.ContainsFunc(g.Offsets, func(o Offset) bool { return o.Partition.Topic == topic })
}

// WhyNotCommittable explains why one of the group's offsets cannot be committed on the target yet, or returns "".
func (g *Group) WhyNotCommittable() string {
	if why := g.Share.WhyIncomplete(); why != "" {
		return why
	}
	for _, offset := range g.Offsets {
		switch {
		case offset.TopicPromoted:
			continue
		case offset.BeyondSourceEnd:
			return fmt.Sprintf("its offset %d is beyond the end of %s on the source; reset it there",
				offset.Source.At, offset.Partition)
		case offset.Translated < 0:
			return fmt.Sprintf("the copy of %s has not reached its offset %d", offset.Partition, offset.Source.At)
		}
	}
	return ""
}

// FullyCopied reports whether the target is known to have all the group's offsets.
func (g *Group) FullyCopied() bool {
	needsCommit := func(o Offset) bool { return !o.NeedsNoCommit() }
	return g.Known() && g.WhyNotCommittable() == "" && !slices.ContainsFunc(g.Offsets, needsCommit)
}

// GroupListing is the result of listing all groups of one cluster. The listing in a snapshot is the source's.
type GroupListing struct {
	// Names are the cluster's groups, selected or not.
	Names []string
	// ActiveConnectGroup names a selected group of Kafka Connect workers that has members on the source, or is empty.
	ActiveConnectGroup string
	// If the cluster is a gateway, its ListGroups may omit groups without members. So names are also read from the topic
	// __consumer_offsets. OffsetsTopicErr is set if that topic cannot be read, and Names may then lack such groups.
	OffsetsTopicErr error
}

// GroupPartition identifies a committed offset.
type GroupPartition struct {
	Group     string
	Partition cluster.Partition
}

// Commit is a group's offset in a mirror's partition, as an Item.
type Commit struct {
	GroupPartition
	Offset int64
	// CountsAsCopied is true if the group is not in use on the target, so that its offset there comes from a run.
	CountsAsCopied bool
	OfShareGroup   bool
}

// Key implements Item.
func (c Commit) Key() string { return c.Partition.String() + " " + c.Group }

// Content implements Item.
func (c Commit) Content() string { return strconv.FormatInt(c.Offset, 10) }

// String omits the partition, so that a group's differences in all partitions of a topic are reported only once.
func (c Commit) String() string {
	return fmt.Sprintf("the commit of the group %s for %s", c.Group, c.Partition.Topic)
}
