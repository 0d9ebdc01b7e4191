package observe

import (
	"cmp"
	"fmt"
)

// This file pairs everything that is copied, except records, by key. Each kind of object implements Item. The other
// files list the items of both sides and call Compare, and package assess decides what to do about each pair. Both
// sides are always listed, so an item that was added or changed only on the target shows as a difference too.

// Item is a topic, a config, a commit, an ACL, a quota or a user.
type Item interface {
	fmt.Stringer
	// Key identifies the item on both sides. The state stores the keys of the items that a replica has copied.
	Key() string
	// Content is what can change while the key stays. It is empty if nothing can.
	Content() string
}

// These prefixes begin the keys of each kind of item, because the state keeps the keys of all copied items in one set.
// A replica changes or removes only the items in that set.
const (
	ACLKeyPrefix          = "acl "
	QuotaKeyPrefix        = "quota "
	UserKeyPrefix         = "user "
	TopicDefaultKeyPrefix = "default "
	GroupConfigKeyPrefix  = "group "
	TopicConfigKeyPrefix  = "config "
)

// ItemPair is the source's and the target's item with the same key. One of them is nil if that side lacks the item.
type ItemPair[T Item] struct {
	Source, Target *T
	Equal          bool
}

// Either returns the source's item, or else the target's.
func (p ItemPair[T]) Either() T { return *cmp.Or(p.Source, p.Target) }

// Comparison is all pairs of one kind.
type Comparison[T Item] struct {
	Pairs []ItemPair[T]
	// SourceListed is true if the source has listed its items, so that an item which it has omitted does not exist
	// there. It is false if the source cannot list them, because it has no authorizer or lacks the API.
	SourceListed bool
}

// Compare pairs the items of the two sides by their keys. equal compares two items with the same key.
func Compare[T Item](source, target []T, sourceListed bool, equal func(a, b T) bool) Comparison[T] {
	var pairs []ItemPair[T]
	indexByKey := map[string]int{}
	for _, item := range source {
		indexByKey[item.Key()] = len(pairs)
		pairs = append(pairs, ItemPair[T]{Source: &item})
	}
	for _, item := range target {
		i, onSource := indexByKey[item.Key()]
		if !onSource {
			pairs = append(pairs, ItemPair[T]{Target: &item})
			continue
		}
		pairs[i].Target = &item
		pairs[i].Equal = equal(*pairs[i].Source, item)
	}
	return Comparison[T]{Pairs: pairs, SourceListed: sourceListed}
}

// compareListed is Compare for a kind of item that every source can list.
func compareListed[T Item](source, target []T, equal func(a, b T) bool) Comparison[T] {
	return Compare(source, target, true, equal)
}

// Identical is the equality of items that can be compared with ==.
func Identical[T comparable](a, b T) bool { return a == b }
