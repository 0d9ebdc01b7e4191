package consumer

import (
	"slices"

	"github.com/iggykafka/gateway/coordinator/internal/codec"
	"github.com/iggykafka/gateway/internal/util/lists"
)

// subscription is immutable, and shared by all members that have the same one.
type subscription struct {
	names   []string // sorted
	pattern string
	matched []string // by the pattern, sorted
	topics  []string // names and matched, sorted

	key         string // the three inputs in the encoding of a snapshot
	requestSize int    // of names and pattern
	members     int
}

// subscribe returns the group's subscription with these values, or a new one. It is
// cheap if they are those of current, which may be nil.
func (s *state) subscribe(current *subscription, names []string, pattern string, matched []string) *subscription {
	if current != nil && pattern == current.pattern && same(names, current.names) && same(matched, current.matched) {
		return current
	}
	sub := &subscription{names: lists.Set(names), pattern: pattern, matched: lists.Set(matched), requestSize: len(pattern)}
	sub.key = string(codec.AppendStrings(codec.AppendString(codec.AppendStrings(nil, sub.names), pattern), sub.matched))
	if known := s.subscriptions[sub.key]; known != nil {
		return known
	}
	sub.topics = lists.Set(slices.Concat(sub.names, sub.matched))
	for _, name := range sub.names {
		sub.requestSize += len(name)
	}
	return sub
}

// same compares two lists, in constant time if they are one slice.
func same(a, b []string) bool {
	return len(a) == len(b) && (len(a) == 0 || &a[0] == &b[0] || slices.Equal(a, b))
}

func (sub *subscription) has(topic string) bool {
	_, ok := slices.BinarySearch(sub.topics, topic)
	return ok
}

func (sub *subscription) size() int64 {
	return int64(subscriptionBytes + 2*len(sub.key) + nameBytes*len(sub.topics))
}

// countSubscription adds a member to a subscription (n = 1) or subtracts one (n = −1).
func (s *state) countSubscription(sub *subscription, n int) {
	before := sub.members
	sub.members += n
	switch {
	case before == 0:
		s.subscriptions[sub.key], s.unresolved = sub, true
	case sub.members == 0:
		delete(s.subscriptions, sub.key)
	default:
		return
	}
	s.Bytes += int64(n) * sub.size()
	for _, name := range sub.topics {
		s.subscribed.add(name, n)
	}
}
