package consumer

import (
	"iter"
	"slices"
	"time"

	"github.com/iggykafka/gateway/coordinator"
)

// claims yields the slots of the partitions that a member says it owns, with nil for
// a partition that the group does not know. It is nil if the member did not say.
type claims iter.Seq[*slot]

// claimsOf returns the claims in a list of partitions, whose topics find looks up.
func claimsOf(owned []coordinator.TopicPartitions, find func(coordinator.TopicPartitions) *topic) claims {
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

// mayInclude reports whether the member may still own a partition that it holds and
// for which match is true.
func (c claims) mayInclude(m *member, match func(*slot) bool) bool {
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

// within reports whether the member is known to own only partitions that it holds.
func (c claims) within(m *member) bool {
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

// isReconciled reports whether a member has reached the target assignment.
func (s *state) isReconciled(m *member) bool {
	return m.epoch == s.assignmentEpoch && m.progress == settled
}

// move sets a member's epoch and progress.
func (s *state) move(m *member, epoch int32, p progress) {
	if m.epoch == epoch && m.progress == p {
		return
	}
	if s.isReconciled(m) {
		s.reconciled--
	}
	m.epoch, m.progress = epoch, p
	if s.isReconciled(m) {
		s.reconciled++
	}
	s.changed(m)
}

// reconcile moves a member one step towards its target, and reports whether its
// assignment has changed.
func (s *state) reconcile(m *member, owned claims, now time.Time) (changed bool) {
	if m.progress == revoking {
		if owned.mayInclude(m, isRevoking) {
			return false
		}
		m.release(isRevoking)
		m.rebalanceEnd = time.Time{}
		s.changed(m)
	}
	surplus := func(sl *slot) bool { return sl.target != m }
	if slices.ContainsFunc(m.held, func(p partition) bool { return surplus(p.slot()) }) {
		changed = true
		s.changed(m)
		if owned.mayInclude(m, surplus) {
			for _, p := range m.held {
				p.slot().revoking = surplus(p.slot())
			}
			s.move(m, m.epoch, revoking)
			s.await(m, now)
			return true
		}
		m.release(surplus)
	}
	before, next := len(m.held), settled
	for _, p := range m.target {
		switch sl := p.slot(); sl.holder {
		case nil:
			m.hold(p, s.assignmentEpoch)
		case m:
		default:
			next = unreleased
		}
	}
	if len(m.held) > before {
		changed = true
		s.changed(m)
		slices.SortFunc(m.held, comparePartitions)
	}
	s.move(m, s.assignmentEpoch, next)
	return changed
}

// restart prepares a static member for a new process, which owns nothing yet. The
// member keeps its assignment.
func (s *state) restart(m *member, epoch int32) {
	m.release(isRevoking)
	for _, p := range m.held {
		p.slot().epoch = s.firstEpoch
	}
	m.rebalanceEnd = time.Time{}
	s.move(m, epoch, settled)
}

func isRevoking(sl *slot) bool { return sl.revoking }

// assignment returns the partitions that the member may consume.
func (m *member) assignment() []coordinator.TopicPartitions {
	return export(m.held, func(p partition) bool { return !p.slot().revoking })
}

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

// dropTargets removes the topics that are not in a subscription from the target.
func (m *member) dropTargets(sub *subscription) {
	m.target = without(m.target, func(p partition) bool {
		if sub.has(p.topic.name) {
			return false
		}
		p.slot().target = nil
		return true
	})
}

// without deletes partitions from a list and frees capacity that is mostly unused.
func without(list []partition, drop func(partition) bool) []partition {
	if list = slices.DeleteFunc(list, drop); len(list) < cap(list)/2 {
		return append([]partition(nil), list...)
	}
	return list
}
