// Package chain carries the wrappers of plugins to the modules that apply them:
// middleware to the dispatcher, and decorators to the backend and the coordinator.
package chain

import (
	"cmp"
	"fmt"
	"slices"
	"sync/atomic"
)

// Link is one plugin's wrapper around a T.
type Link[T any] struct {
	Plugin string
	Wrap   func(next T) T
	// Concurrent is set if the plugin allows concurrent calls for one connection.
	Concurrent bool
	// ShareGroups is set if share groups may be on although the link wraps Fetch.
	ShareGroups bool
	// Filters reports whether the link's record filter covers a topic. It is nil without a filter.
	Filters func(topic string) bool

	position int64
}

// created numbers the links. fx shuffles the values of a group, but calls their
// constructors in the order of the modules, so the numbers restore that order. Only their
// order matters, so all gateways of a process can share the counter.
var created atomic.Int64

// NewLink returns a link that sorts after all earlier ones.
func NewLink[T any](plugin string, wrap func(next T) T) Link[T] {
	return Link[T]{Plugin: plugin, Wrap: wrap, position: created.Add(1)}
}

// InnermostFirst returns links in the order in which they are applied. The plugin that is
// listed first comes last, which makes it the outermost.
func InnermostFirst[T any](links []Link[T]) []Link[T] {
	return slices.SortedFunc(slices.Values(links), func(a, b Link[T]) int { return cmp.Compare(b.position, a.position) })
}

// Decorate returns inner wrapped in all links. T is an interface type.
func Decorate[T any](inner T, links []Link[T]) (T, error) {
	for _, link := range InnermostFirst(links) {
		if inner = link.Wrap(inner); any(inner) == nil {
			return inner, fmt.Errorf("plugin %q: its decorator returned nil", link.Plugin)
		}
	}
	return inner, nil
}

// Outermost wraps a T outside all links. The module that provides T applies it.
type Outermost[T any] func(T) T
