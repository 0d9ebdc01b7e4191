package observe

import (
	"slices"
	"strings"
	"time"

	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
	"github.com/iggykafka/gateway/internal/replication/engine/pair"
	"github.com/iggykafka/gateway/internal/replication/engine/state"
)

// This file defines Snapshot with its topics and partitions, which is what package assess judges, and what a run plans
// its work from. An Observer fills these types in.

// Snapshot is the selected topics and groups on both sides at about one moment. [Observer.Snapshot]
// fills in the topics, and other methods add the facts that not every operation needs.
type Snapshot struct {
	Scope pair.Scope
	State *state.State
	// SameOffsets is true if the migration keeps the same offsets, so that its copies are mirrors.
	SameOffsets bool
	// TargetOnly says that the source was not asked, so that nothing is known of it.
	TargetOnly bool
	// The topics were read between BeganAt and EndedAt.
	BeganAt, EndedAt               time.Time
	SourceMetadata, TargetMetadata cluster.Metadata
	// Topics are the selected topics that the source has or may have, sorted by name.
	Topics []*Topic
	// DeletedOnSource are the copies whose topic the source is proven to have deleted.
	DeletedOnSource []string
	// TopicsDeniedErr is the error with which the source denies the client the permission to describe topics. It is set
	// only if the source also shows no topic at all, and means that the source may have topics that the client cannot see.
	TopicsDeniedErr error

	// Groups are the source's groups that have offsets for the selected topics, or whose offsets cannot be read. They
	// are sorted by name.
	Groups []*Group
	// GroupListing has the names of all the source's groups, selected or not. It is unknown if it may be incomplete.
	GroupListing Fact[GroupListing]
	// CommitComparison pairs the offsets that the groups of both sides have for mirrors. It includes the groups that
	// only the target has, and omits those that are unknown.
	CommitComparison Fact[Comparison[Commit]]

	// ACLs and Quotas say how those differ between the sides.
	ACLs   Fact[ACLDifference]
	Quotas Fact[QuotaDifference]

	// ConnectTopics are the internal topics of Kafka Connect and of schema registries.
	ConnectTopics []string
}

// ConfigsAsOf returns when the oldest of the source's topic configs were read. An earlier snapshot may have done that.
func (s *Snapshot) ConfigsAsOf() time.Time {
	oldest := s.BeganAt
	for _, t := range s.Topics {
		if t.SourceConfigs.Present() && t.SourceConfigs.Since.Before(oldest) {
			oldest = t.SourceConfigs.Since
		}
	}
	return oldest
}

// Topic returns a selected topic, or nil.
func (s *Snapshot) Topic(name string) *Topic {
	byName := func(t *Topic, name string) int { return strings.Compare(t.Name, name) }
	i, found := slices.BinarySearchFunc(s.Topics, name, byName)
	if !found {
		return nil
	}
	return s.Topics[i]
}

// Partition returns a partition of a selected topic, or nil.
func (s *Snapshot) Partition(name cluster.Partition) *Partition {
	if t := s.Topic(name.Topic); t != nil && int(name.Index) < len(t.Partitions) {
		return t.Partitions[name.Index]
	}
	return nil
}

// AllGroupsKnown reports whether the snapshot has every offset of the selected groups. That also requires all topics to
// be known, because the source omits the offsets for a topic that it does not describe.
func (s *Snapshot) AllGroupsKnown() bool {
	unknownGroup := func(g *Group) bool { return !g.Known() }
	hiddenTopic := func(t *Topic) bool { return !t.Source.Known() }
	return s.GroupListing.Known() && !slices.ContainsFunc(s.Groups, unknownGroup) && !slices.ContainsFunc(s.Topics, hiddenTopic)
}

// Topic is a topic of the source, together with the target's topic of the same name.
type Topic struct {
	Name           string
	Source, Target Fact[cluster.Topic]
	// Stored is nil if the target topic is not a copy.
	Stored *state.Topic
	// Partitions are the source's, in order.
	Partitions    []*Partition
	SourceConfigs Fact[cluster.Description]
	// A mirror has the topic config mirror.source, which names the source's cluster and topic. MirrorSource is the
	// value that a mirror of this topic must have. It is empty if offsets are translated.
	MirrorSource string
	// ActualMirrorSource is the value that the target's topic actually has. It is absent unless that topic is a mirror.
	ActualMirrorSource Fact[string]
	// TargetOffsetCount is the number of offsets that the target's topic holds, even if that topic is not a copy.
	TargetOffsetCount int64
	// Usage is the size and the age of the copy. It is measured only if the source's retention limits could delete
	// records once they apply to the copy, and is otherwise absent.
	Usage Fact[Usage]
}

// KnownOnBothSides reports whether it is known if the topic exists on each side, and if the target's topic is a mirror.
func (t *Topic) KnownOnBothSides() bool {
	return t.Source.Known() && t.Target.Known() && t.ActualMirrorSource.Known()
}

// SameOffsets reports whether the topic is copied as a mirror, and not with translated offsets.
func (t *Topic) SameOffsets() bool { return t.MirrorSource != "" }

// Finished reports whether the copy is open to producers.
func (t *Topic) Finished() bool { return t.Stored != nil && t.Stored.Finished }

// Promoted reports whether the copy was made as a mirror, and is finished.
func (t *Topic) Promoted() bool { return t.SameOffsets() && t.Finished() }

// RecreatedOnSource reports whether the source's topic has another ID than the one that was copied, so that it must
// have been deleted and created again.
func (t *Topic) RecreatedOnSource() bool {
	return t.Stored != nil && t.Source.Present() && t.Stored.SourceID != t.Source.Value.ID
}

// HasCopiedCommitsOf reports whether a run has copied any of a group's commits to the topic's copy.
func (t *Topic) HasCopiedCommitsOf(group string) bool {
	if t.Stored == nil {
		return false
	}
	for _, p := range t.Stored.Partitions {
		if p.HasCopiedCommit(group) {
			return true
		}
	}
	return false
}

// MayBeCompacted reports whether the source topic is compacted, or its configs are unknown.
func (t *Topic) MayBeCompacted() bool {
	return !t.SourceConfigs.Known() || t.SourceConfigs.Value.Effective.Compacts()
}

// Lag returns the number of source offsets that are known to be left to copy.
func (t *Topic) Lag() (lag int64) {
	for _, p := range t.Partitions {
		lag += max(0, p.SourceBounds.Value.End-p.SourcePosition())
	}
	return lag
}

// ReachedSourceEnd reports whether the copy of every partition is known to have reached the source's log end offset.
func (t *Topic) ReachedSourceEnd() bool {
	return t.Source.Present() && !slices.ContainsFunc(t.Partitions, func(p *Partition) bool { return !p.ReachedSourceEnd() })
}

// AddPartition adds the next partition, of which nothing is known yet.
func (t *Topic) AddPartition() *Partition {
	index := int32(len(t.Partitions)) // #nosec G115 -- Kafka numbers partitions in 32 bits
	p := &Partition{Name: cluster.Partition{Topic: t.Name, Index: index}, Topic: t}
	t.Partitions = append(t.Partitions, p)
	return p
}

// Partition is a partition of the source, together with the same partition on the target.
type Partition struct {
	Name                       cluster.Partition
	Topic                      *Topic
	SourceBounds, TargetBounds Fact[cluster.Bounds]
	// StopCause is why nothing more can be copied. It is absent only if the copy was compared with the source in the
	// source's present leader epoch. [Observer.CheckCopies] or the run sets it.
	StopCause Fact[error]
	// FirstRecordsLost is present if the source reports that it has lost the records before its log start offset, rather
	// than deleted them. A mirror may delete its copies of those records only if FirstRecordsLost is absent.
	FirstRecordsLost Certainty
	// WaitsForTransaction is true if the run cannot copy further, because it has reached a transaction that stays open.
	WaitsForTransaction bool
	// HasCheckpoints is true if the partition's records say how far an application has come, as in the offsets topic of
	// Kafka Connect. The run copies them only after the records that the application had written by then, as it does
	// commits. Otherwise the application could skip data after a failover.
	HasCheckpoints bool
	// TargetDeletedBelow is 0 unless the target has deleted copied records that the source still has. It is then the target
	// offset at which those records end.
	TargetDeletedBelow int64
}

// Stored returns the state of the partition's copy. It returns nil if there is none, if the copy is that of a deleted
// topic of the same name, or if p is nil.
func (p *Partition) Stored() *state.Partition {
	if p == nil || p.Topic.Stored == nil || p.Topic.RecreatedOnSource() {
		return nil
	}
	return p.Topic.Stored.Partitions[p.Name.Index]
}

// SourceRef names the partition together with its topic's ID on the source, so that a recreated topic is not taken for it.
func (p *Partition) SourceRef() cluster.Ref {
	return cluster.Ref{Partition: p.Name, ID: p.Topic.Source.Value.ID}
}

// TargetRef is SourceRef for the target.
func (p *Partition) TargetRef() cluster.Ref {
	return cluster.Ref{Partition: p.Name, ID: p.Topic.Target.Value.ID}
}

// SourcePosition returns the first source offset that is still to be copied.
func (p *Partition) SourcePosition() int64 {
	if stored := p.Stored(); stored != nil {
		return max(p.SourceBounds.Value.Start, stored.SourcePosition)
	}
	return p.SourceBounds.Value.Start
}

// ReachedSourceEnd reports whether the copy is known to have reached the source's log end offset.
func (p *Partition) ReachedSourceEnd() bool {
	return p.SourceBounds.Present() && p.Stored() != nil && p.Stored().SourcePosition >= p.SourceBounds.Value.End
}

// HasOpenTransaction reports whether a transaction is open on the source.
func (p *Partition) HasOpenTransaction() bool {
	return p.SourceBounds.Value.LastStable < p.SourceBounds.Value.End
}
