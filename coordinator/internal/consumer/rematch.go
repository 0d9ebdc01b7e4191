package consumer

import (
	"slices"
	"time"
)

// This file keeps a group's assignment steady while the topics that match a pattern change.
//
// Each member matches its pattern in its own heartbeat, with its own permissions. When a topic is
// created or an ACL changes, one member therefore notices first. If the assignor took that at face
// value, it would give the member all of a new topic, and move the member's other partitions away.
// The next heartbeats would move them again.
//
// So the first member starts a rematch, which lasts until all members with that pattern have matched
// again or left. Meanwhile, the assignor is told that they all subscribe to the topics in question.
// If it chooses a member whose own match lacks the topic, that choice is not applied: the partition
// keeps its previous target, or waits without one. A member's target thus never has a topic that only
// another member was allowed to see.
//
// Such an assignment is provisional, and the group epoch stays ahead of it. That keeps the group from
// being reported as Stable. It also makes any gateway that restores the group assign again, although
// rematches are not saved.

// rematch is a change in a pattern's topics that some members have yet to check.
type rematch struct {
	number         uint64
	catalogVersion uint64 // a match against an older list of topics does not count
	topics         []string
}

// rematches holds the rematches of a group. Each ends on its own, so that a steady flow of new topics
// cannot keep an older topic waiting.
type rematches struct {
	byPattern map[string][]rematch // oldest first
	latest    uint64               // the number of the last one that was started
}

// start begins a rematch of the topics on which two matches of one pattern disagree. It leaves out the topics that an
// open rematch already covers, which are said to be in question.
func (r *rematches) start(a, b *subscription, catalogVersion uint64) {
	topics := slices.Concat(difference(a.matched, b.matched), difference(b.matched, a.matched))
	topics = difference(topics, r.topics(a.pattern))
	if len(topics) == 0 {
		return
	}
	if r.byPattern == nil {
		r.byPattern = map[string][]rematch{}
	}
	r.latest++
	r.byPattern[a.pattern] = append(r.byPattern[a.pattern], rematch{r.latest, catalogVersion, topics})
}

// topics returns the sorted topics that are in question for a pattern.
func (r *rematches) topics(pattern string) (topics []string) {
	for _, open := range r.byPattern[pattern] {
		topics = append(topics, open.topics...)
	}
	slices.Sort(topics)
	return topics
}

// finish ends the rematches that no longer wait for any member, and reports whether there were any.
func (r *rematches) finish(members []*member) (finished bool) {
	for pattern, open := range r.byPattern {
		awaits := func(m *member) bool {
			return m.subscription.pattern == pattern && (m.lastRematch < open[0].number || m.matchedCatalog < open[0].catalogVersion)
		}
		for len(open) > 0 && !slices.ContainsFunc(members, awaits) {
			open = open[1:]
			finished = true
		}
		r.byPattern[pattern] = open
		if len(open) == 0 {
			delete(r.byPattern, pattern)
		}
	}
	return finished
}

// difference returns the names that are not in a sorted list.
func difference(names, sorted []string) (rest []string) {
	for _, name := range names {
		if _, found := slices.BinarySearch(sorted, name); !found {
			rest = append(rest, name)
		}
	}
	return rest
}

// compareMatch starts a rematch if next, which is about to become the subscription of m, has matched other topics than
// before. m is nil for a new member. A member that is new to the pattern has no earlier result, so next is compared
// with that of another member, unless some member already has exactly this subscription.
func (s *state) compareMatch(m *member, next *subscription, catalogVersion uint64) {
	switch {
	case m != nil && m.subscription.pattern == next.pattern:
		s.rematches.start(m.subscription, next, catalogVersion)
	case next.members == 0:
		if i := slices.IndexFunc(s.Members, func(m *member) bool { return m.subscription.pattern == next.pattern }); i >= 0 {
			s.rematches.start(s.Members[i].subscription, next, catalogVersion)
		}
	}
}

// recordMatch records that a member has just matched its pattern against a version of the topic list.
func (s *state) recordMatch(m *member, catalogVersion uint64, now time.Time) {
	m.matchedCatalog, m.lastRematch, m.rematchAt = catalogVersion, s.rematches.latest, now.Add(rematchInterval)
	if s.rematches.finish(s.Members) {
		s.provisionalEpoch = 0
	}
}

// resumeRematches is for a restored group, whose assignment may be provisional. It starts a rematch
// wherever members disagree about a pattern.
func (s *state) resumeRematches() {
	if s.Epoch == s.AssignmentEpoch {
		return
	}
	seen := map[string]*subscription{} // by pattern
	for _, sub := range s.subscriptions {
		if other := seen[sub.pattern]; other != nil {
			s.rematches.start(other, sub, 0)
		}
		seen[sub.pattern] = sub
	}
}
