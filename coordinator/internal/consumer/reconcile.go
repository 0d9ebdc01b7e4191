package consumer

import (
	"iter"
	"slices"
	"time"

	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/coordinator/internal/machine"
)

// This file moves a member from the partitions that it holds towards its target assignment
// (reconciliation in KIP-848). A member "holds" a partition according to the coordinator's records,
// and "owns" it according to its own heartbeat. Each partition has a slot, which records its
// current holder and its target member.

// ownedPartitions iterates over the slots of the partitions that a heartbeat reports as owned. It
// yields nil for a partition that the group does not know. The iterator itself is nil if the
// heartbeat did not include the list.
type ownedPartitions iter.Seq[*slot]

// ownedPartitionsOf converts the owned partitions of a request to an iterator. find looks up a
// topic, and returns nil if it is unknown.
func ownedPartitionsOf(owned []coordinator.TopicPartitions, find func(coordinator.TopicPartitions) *topic) ownedPartitions {
	return func(yield func(*slot) bool) {
		for _, tp := range owned {
			t := find(tp)
			for _, index := range tp.Partitions {
				if !yield(t.slot(index)) {
					return
				}
			}
		}
	}
}

// mayInclude reports whether m may still be consuming any partition that it holds and for which
// match is true. If the member reported no list, that must be assumed.
func (c ownedPartitions) mayInclude(m *member, match func(*slot) bool) bool {
	if c == nil {
		return true
	}
	for sl := range c {
		if sl != nil && sl.holder == m && match(sl) {
			return true
		}
	}
	return false
}

// allHeldBy reports whether m reported a list, and holds every partition in it.
func (c ownedPartitions) allHeldBy(m *member) bool {
	if c == nil {
		return false
	}
	for sl := range c {
		if sl == nil || sl.holder != m {
			return false
		}
	}
	return true
}

// reconcile moves a member one step towards its target, and reports whether its
// assignment has changed.
func (s *state) reconcile(m *member, owned ownedPartitions, now time.Time) (changed bool) {
	return s.Reconcile(&m.Member, holdings{m, owned}, m.RebalanceTimeout, now)
}

// holdings implements [machine.Holdings] for partitions. Its methods are the three steps that
// Reconcile chooses from: confirm a revocation, revoke partitions, and acquire partitions.
type holdings struct {
	m     *member
	owned ownedPartitions
}

// Confirm frees the partitions that the member was told to revoke, and returns true, once the
// member no longer reports any of them.
func (h holdings) Confirm() bool {
	if h.owned.mayInclude(h.m, isRevoking) {
		return false
	}
	h.m.release(isRevoking)
	return true
}

// Revoke handles the held partitions that are not in the member's target. If the member reports
// none of them, they are freed at once. Otherwise they are marked as being revoked, and pending is
// true.
func (h holdings) Revoke() (changed, pending bool) {
	surplus := func(sl *slot) bool { return sl.target != h.m }
	if !slices.ContainsFunc(h.m.held, func(p partition) bool { return surplus(p.slot()) }) {
		return false, false
	}
	if !h.owned.mayInclude(h.m, surplus) {
		h.m.release(surplus)
		return true, false
	}
	for _, p := range h.m.held {
		p.slot().revoking = surplus(p.slot())
	}
	return true, true
}

// Acquire gives the member every free partition of its target. waits is true if other members
// still hold partitions of that target.
func (h holdings) Acquire(epoch int32) (changed, waits bool) {
	for _, p := range h.m.target {
		switch p.slot().holder {
		case nil:
			h.m.hold(p, epoch)
			changed = true
		case h.m:
		default:
			waits = true
		}
	}
	if changed {
		slices.SortFunc(h.m.held, comparePartitions)
	}
	return changed, waits
}

// resetStaticMember resets a static member whose client process has stopped or been replaced. The
// old process can no longer confirm a revocation, so the partitions being revoked are freed. The
// member keeps the rest of its assignment, and gets the given epoch.
func (s *state) resetStaticMember(m *member, epoch int32) {
	m.release(isRevoking)
	for _, p := range m.held {
		// An offset commit is rejected if its member epoch is lower than the slot's epoch. Lower the
		// slot's epoch to the group's first, so that no epoch of this group fails that check.
		p.slot().epoch = s.FirstEpoch
	}
	m.StopRebalanceTimeout()
	s.SetProgress(&m.Member, epoch, machine.Settled) // Settled: nothing to revoke or to wait for
}

func isRevoking(sl *slot) bool { return sl.revoking }

// assignment returns the partitions that the member may consume.
func (m *member) assignment() []coordinator.TopicPartitions {
	return toResponse(m.held, func(p partition) bool { return !p.slot().revoking })
}

// hold makes m the holder of a partition, as of a member epoch.
func (m *member) hold(p partition, epoch int32) {
	sl := p.slot()
	sl.holder, sl.epoch = m, epoch
	m.held = append(m.held, p)
}

// release frees the held partitions for which match is true.
func (m *member) release(match func(*slot) bool) {
	m.held = without(m.held, func(p partition) bool {
		sl := p.slot()
		if !match(sl) {
			return false
		}
		*sl = slot{target: sl.target}
		return true
	})
}

func (m *member) addTarget(p partition) {
	p.slot().target = m
	m.target = append(m.target, p)
}

// dropTargets removes the partitions from m's target whose topics are not in sub.
func (m *member) dropTargets(sub *subscription) {
	m.target = without(m.target, func(p partition) bool {
		if sub.has(p.topic.name) {
			return false
		}
		p.slot().target = nil
		return true
	})
}

// without deletes the partitions for which drop is true. If less than half of the slice's capacity
// is then in use, it returns a smaller copy.
func without(list []partition, drop func(partition) bool) []partition {
	if list = slices.DeleteFunc(list, drop); len(list) < cap(list)/2 {
		return append([]partition(nil), list...)
	}
	return list
}
