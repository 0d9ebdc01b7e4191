package state

import (
	"math"

	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
)

// This file has the entries that only a migration with mirrors needs. A mirror's log end offset shows how far it has
// been copied, so no entry here is about a batch.

// SetMirrorBounds sets a mirror's progress from its log start and end offsets on the target, in memory only.
func (p *Partition) SetMirrorBounds(start, end int64) {
	p.SourcePosition, p.TargetEnd, p.TargetStart = end, end, start
	p.RecordCount = max(0, end-max(start, p.SkippedBelow))
}

// FirstMirroredOffset returns where the offsets that a mirror holds begin.
func (p *Partition) FirstMirroredOffset() int64 { return p.TargetEnd - p.RecordCount }

// FirstPossibleOffset returns an offset below which a mirror is known to have no records. If the source began at 1000
// when the copy began, that is 1000. If the copy has skipped offsets later, it may have records before them, so the
// result is 0.
func (p *Partition) FirstPossibleOffset() int64 {
	if p.DeletedBeforeCopy > 0 {
		return 0
	}
	return p.SkippedBelow
}

// KnewCommitAtPromotion reports whether a group's offset on the source was known at the promotion.
func (p *Partition) KnewCommitAtPromotion(group string, offset int64) bool {
	c := p.commits[group]
	return c != nil && (c.confirmed == offset || c.seen == offset)
}

// Trimmed says that the source has no records below the offset SkippedBelow, and that the copy had not come that far.
type Trimmed struct {
	Partition    cluster.Partition
	SkippedBelow int64
	// DeletedBeforeCopy is the partition's total of offsets that the source deleted before they were copied.
	DeletedBeforeCopy int64
}

func (*Trimmed) kind() byte { return 14 }
func (e *Trimmed) fields(c *codec) {
	c.partition(&e.Partition)
	c.int(&e.SkippedBelow)
	c.int(&e.DeletedBeforeCopy)
}

func (e *Trimmed) apply(s *State, _ position) error {
	return s.update(e.Partition, func(p *Partition) { p.SkippedBelow, p.DeletedBeforeCopy = e.SkippedBelow, e.DeletedBeforeCopy })
}

// ConfirmedEnd says that a mirror's copied records have reached the offset End. It has two uses:
//   - Before a RecordsAsOf, End is where the source's log ended at that entry's time. A mirror that later ends below it
//     has lost records.
//   - Before a Finish, End is where the copied records end for good. Later records come from producers.
type ConfirmedEnd struct {
	Partition cluster.Partition
	End       int64
}

func (*ConfirmedEnd) kind() byte { return 15 }
func (e *ConfirmedEnd) fields(c *codec) {
	c.partition(&e.Partition)
	c.int(&e.End)
}

func (e *ConfirmedEnd) apply(s *State, _ position) error {
	return s.update(e.Partition, func(p *Partition) { p.ConfirmedEnd = e.End })
}

// Seen records a group's last offset on the source at a promotion, if that offset was not copied because the group had
// switched to the target. A later command can then tell it from a commit that was made after the promotion.
type Seen struct {
	Partition cluster.Partition
	Group     string
	Offset    int64
}

func (*Seen) kind() byte { return 16 }
func (e *Seen) fields(c *codec) {
	c.partition(&e.Partition)
	c.string(&e.Group)
	c.int(&e.Offset)
}

func (e *Seen) apply(s *State, _ position) error {
	return s.update(e.Partition, func(p *Partition) { p.commitsOf(e.Group).seen = e.Offset })
}

// RecordsAsOf says that a mirror has everything that its source had at a time.
type RecordsAsOf struct {
	Topic  string
	UnixMs int64 // in Unix milliseconds
}

func (*RecordsAsOf) kind() byte { return 17 }
func (e *RecordsAsOf) fields(c *codec) {
	c.string(&e.Topic)
	c.int(&e.UnixMs)
}

func (e *RecordsAsOf) apply(s *State, _ position) error {
	return s.updateTopic(e.Topic, func(t *Topic) { t.RecordsAsOfMs = e.UnixMs })
}

// CommitStatus says how recent the commits for a mirror are.
type CommitStatus struct {
	Topic string
	// AsOfMs is when the source had the commits that were copied, in Unix milliseconds, or 0.
	AsOfMs int64
	// SwitchedGroups are the source's groups whose commits are not copied, because they are active on the target.
	SwitchedGroups []string
}

func (*CommitStatus) kind() byte { return 20 }
func (e *CommitStatus) fields(c *codec) {
	c.string(&e.Topic)
	c.int(&e.AsOfMs)
	list(c, &e.SwitchedGroups, c.string)
}

func (e *CommitStatus) apply(s *State, _ position) error {
	return s.updateTopic(e.Topic, func(t *Topic) { t.CommitStatus = *e })
}

// Forget drops what is known of a group's commits in a partition.
type Forget struct {
	Partition cluster.Partition
	Group     string
}

func (*Forget) kind() byte { return 21 }
func (e *Forget) fields(c *codec) {
	c.partition(&e.Partition)
	c.string(&e.Group)
}

func (e *Forget) apply(s *State, _ position) error {
	return s.update(e.Partition, func(p *Partition) { delete(p.commits, e.Group) })
}

// EntriesToWithdrawCommit returns the entries that announce the deletion of a group's copied offset. The target is then
// no longer expected to have one, but if the deletion fails or is lost, what the target has still counts as a copy.
func (p *Partition) EntriesToWithdrawCommit(name cluster.Partition, group string, offset int64) []Entry {
	entries := []Entry{&Forget{name, group}}
	if c := p.commits[group]; c != nil {
		for _, earlier := range c.possible {
			entries = append(entries, &Commit{name, group, earlier, false})
		}
	}
	return append(entries, &Commit{name, group, offset, false})
}

// CopiedGroups returns the groups that the migration has given an offset, or has tried to.
func (s *State) CopiedGroups() map[string]bool {
	names := map[string]bool{}
	for _, t := range s.Topics {
		for _, p := range t.Partitions {
			for group := range p.commits {
				names[group] = true
			}
		}
	}
	return names
}

// EntriesToForgetGroups returns, for each group with commits in unfinished topics, the entries that drop those commits
// from the state.
func (s *State) EntriesToForgetGroups() map[string][]Entry {
	groups := map[string][]Entry{}
	for name, t := range s.Topics {
		for index, p := range t.Partitions {
			for group := range p.commits {
				if !t.Finished {
					groups[group] = append(groups[group], &Forget{cluster.Partition{Topic: name, Index: index}, group})
				}
			}
		}
	}
	return groups
}

// SourceSummary is what the promote command must know of the source, which it cannot reach.
type SourceSummary struct {
	// MissingQuotas are the source's quotas that the target lacks.
	MissingQuotas []Quota
	// DeletedTopics and DeletedACLs are on the target, and not on the source.
	DeletedTopics, DeletedACLs []string
}

// Quota is one value of a quota entity.
type Quota struct {
	Entity []QuotaName
	Key    string
	Value  float64
}

// QuotaName is a part of a quota entity.
type QuotaName struct {
	Type, Name string
	Default    bool
}

func (*SourceSummary) kind() byte { return 18 }
func (e *SourceSummary) fields(c *codec) {
	list(c, &e.MissingQuotas, func(q *Quota) {
		list(c, &q.Entity, func(n *QuotaName) {
			c.string(&n.Type)
			c.string(&n.Name)
			c.bool(&n.Default)
		})
		c.string(&q.Key)
		bits := math.Float64bits(q.Value)
		c.fixed(&bits)
		if c.decoding {
			q.Value = math.Float64frombits(bits)
			c.require(!math.IsNaN(q.Value))
		}
	})
	list(c, &e.DeletedTopics, c.string)
	list(c, &e.DeletedACLs, c.string)
}

func (e *SourceSummary) apply(s *State, _ position) error {
	s.SourceSummary = *e
	return nil
}
