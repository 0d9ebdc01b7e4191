package observe

import (
	"cmp"
	"fmt"
)

// Every kind of state but records is an Item. It is read on both sides and paired by Compare, so
// what only the target has, or what has changed only there, is a difference like any other.

// Item is a topic, a config, a commit, an ACL, a quota or a user.
type Item interface {
	fmt.Stringer
	// Key is the same on both sides. The state stores it.
	Key() string
	// Content is what can change while the key stays. It is empty if nothing can.
	Content() string
}

// The keys of each kind of Item that a replica can own begin with one of these.
const (
	ACLKeys     = "acl "
	QuotaKeys   = "quota "
	UserKeys    = "user "
	DefaultKeys = "default "
	GroupKeys   = "group "
	ConfigKeys  = "config "
)

// Setting is an item that at least one side has. It is nil on a side that does not.
type Setting[T Item] struct {
	Source, Target *T
	Equal          bool
}

// Item returns the source's item, or else the target's.
func (s Setting[T]) Item() T { return *cmp.Or(s.Source, s.Target) }

// Comparison is all settings of one kind.
type Comparison[T Item] struct {
	Settings []Setting[T]
	// Listed says that the source has listed its items, so that those it has omitted do not exist.
	// One without an authorizer, or without the API, has not.
	Listed bool
}

// Compare pairs the items of the two sides by their keys.
func Compare[T Item](source, target []T, listed bool, equal func(a, b T) bool) Comparison[T] {
	c := Comparison[T]{Listed: listed}
	index := map[string]int{} // of each key in c.Settings
	for _, item := range source {
		index[item.Key()] = len(c.Settings)
		c.Settings = append(c.Settings, Setting[T]{Source: &item})
	}
	for _, item := range target {
		i, onSource := index[item.Key()]
		if !onSource {
			c.Settings = append(c.Settings, Setting[T]{Target: &item})
			continue
		}
		s := &c.Settings[i]
		s.Target = &item
		s.Equal = equal(*s.Source, item)
	}
	return c
}

// Identical is the equality of items that can be compared with ==.
func Identical[T comparable](a, b T) bool { return a == b }
