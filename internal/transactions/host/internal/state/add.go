package state

import (
	"cmp"
	"slices"
	"time"

	"github.com/iggykafka/gateway/coordinator/transaction"
)

// This file has the transitions that add partitions, groups and offsets to a transaction. Offsets
// from TxnOffsetCommit are "pending" until the transaction ends.

// Group is a consumer group in a transaction.
type Group struct {
	ID string
	// Offsets are sorted by partition.
	Offsets []PendingOffset
}

// PendingOffset is an offset that becomes the committed one if its transaction commits.
type PendingOffset struct {
	transaction.Offset
	// Time is when the coordinator received the offset, in Unix milliseconds. It becomes the
	// commit time.
	Time int64
	// Replaces identifies the partition's committed offset at the time when this one was
	// sent. It is zero if there was none.
	Replaces Committed
}

// Committed identifies one commit of an offset.
type Committed struct {
	Offset int64
	Time   int64 // Unix milliseconds
}

// SupersededBy reports whether current, the partition's committed offset, was sent after p.
// As in Kafka, the offset that was sent last wins, no matter when its transaction ends. The
// rule also makes it safe to complete a transaction twice.
//
// If current equals Replaces, it is known to be older, whatever its time says. The times alone
// would mislead if the clock was set back, or if both were sent within one millisecond.
func (p PendingOffset) SupersededBy(current Committed) bool {
	return current != p.Replaces && current.Time >= p.Time
}

// Add adds partitions and groups to the transaction, and begins one if none is open.
func (s *State) Add(now time.Time, r transaction.AddRequest) (*State, transaction.Code) {
	if code := s.Check(r.Producer); code != transaction.None {
		return s, code
	}
	next := s.begin(now)
	next.Partitions = merge(s.Partitions, r.Partitions, comparePartitions)
	added := make([]Group, len(r.Groups))
	for i, id := range r.Groups {
		added[i].ID = id
	}
	next.Groups = merge(s.Groups, added, compareGroups)
	if s.Phase == transaction.Ongoing && len(next.Partitions) == len(s.Partitions) && len(next.Groups) == len(s.Groups) {
		return s, transaction.None
	}
	return next, transaction.None
}

// CommitOffsets makes a group's offsets pending. committed holds the group's committed
// offsets for the request's partitions. Validating the consumer's group membership
// (r.CheckMember) is left to the caller.
func (s *State) CommitOffsets(now time.Time, r transaction.OffsetsRequest, committed map[transaction.Partition]Committed) (*State, transaction.Code) {
	if code := s.Check(r.Producer); code != transaction.None {
		return s, code
	}
	group, found := s.Group(r.Group)
	if !found && !r.AddGroup {
		return s, transaction.TransactionAbortable
	}
	// merge keeps the first of equal elements, and the last offset of a partition must win.
	added := make([]PendingOffset, 0, len(r.Offsets))
	for _, o := range slices.Backward(r.Offsets) {
		added = append(added, PendingOffset{Offset: o, Time: now.UnixMilli(), Replaces: committed[o.Partition]})
	}
	offsets := merge(added, group.Offsets, func(a, b PendingOffset) int { return comparePartitions(a.Partition, b.Partition) })
	next := s.begin(now)
	next.Groups = merge([]Group{{ID: r.Group, Offsets: offsets}}, s.Groups, compareGroups)
	return next, transaction.None
}

// DropOffsets removes a group's pending offsets for the selected partitions. The group stays
// in the transaction. If there are no such offsets, DropOffsets returns s itself.
func (s *State) DropOffsets(id string, selected func(transaction.Partition) bool) *State {
	if s == nil {
		return nil
	}
	group, _ := s.Group(id)
	remaining := slices.DeleteFunc(slices.Clone(group.Offsets), func(o PendingOffset) bool { return selected(o.Partition) })
	if len(remaining) == len(group.Offsets) {
		return s
	}
	next := *s
	next.Groups = merge([]Group{{ID: id, Offsets: remaining}}, s.Groups, compareGroups)
	return &next
}

// Group returns a group of the open transaction.
func (s *State) Group(id string) (Group, bool) {
	if i, found := slices.BinarySearchFunc(s.Groups, Group{ID: id}, compareGroups); found {
		return s.Groups[i], true
	}
	return Group{}, false
}

// begin returns a copy of s with an ongoing transaction.
func (s *State) begin(now time.Time) *State {
	next := s.updated(now) // a copy, with a new update time
	if s.Phase != transaction.Ongoing {
		// Previous is the producer ID and epoch before the last epoch bump, kept to recognize
		// retries. A new transaction makes it obsolete.
		next.Phase, next.Started, next.Previous = transaction.Ongoing, now, transaction.NoProducer()
	}
	return next
}

// merge returns the sorted union of two slices. Of equal elements, it keeps the first.
func merge[E any](a, b []E, compare func(E, E) int) []E {
	all := slices.Concat(a, b)
	slices.SortStableFunc(all, compare)
	union := slices.CompactFunc(all, func(x, y E) bool { return compare(x, y) == 0 })
	if len(union) < len(all) {
		return slices.Clone(union) // a request full of duplicates must not pin its memory
	}
	return union
}

func compareGroups(a, b Group) int { return cmp.Compare(a.ID, b.ID) }
