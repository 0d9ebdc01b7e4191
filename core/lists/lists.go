// Package lists has the functions on slices that package slices lacks.
package lists

import (
	"cmp"
	"iter"
	"slices"
)

// Map returns what f makes of each item. The result is not nil.
func Map[From, To any](list []From, f func(From) To) []To {
	out := make([]To, len(list))
	for i, item := range list {
		out[i] = f(item)
	}
	return out
}

// Seq is like Map, but calls f while the result is iterated.
func Seq[From, To any](list []From, f func(From) To) iter.Seq[To] {
	return func(yield func(To) bool) {
		for _, item := range list {
			if !yield(f(item)) {
				return
			}
		}
	}
}

// Sum adds up what f returns for each item.
func Sum[T any, N int | int64](list []T, f func(T) N) (sum int64) {
	for _, item := range list {
		sum += int64(f(item))
	}
	return sum
}

// Distinct returns each item once, in the order of first appearance.
func Distinct[T comparable](list []T) []T {
	seen := make(map[T]struct{}, len(list))
	out := make([]T, 0, len(list))
	for _, item := range list {
		if _, ok := seen[item]; !ok {
			seen[item] = struct{}{}
			out = append(out, item)
		}
	}
	return out
}

// Set returns each item once, in ascending order. The result has no spare capacity from
// duplicates, and is nil for an empty list.
func Set[T cmp.Ordered](list []T) []T {
	sorted := slices.Clone(list)
	slices.Sort(sorted)
	return append([]T(nil), slices.Compact(sorted)...)
}

// Slot finds or adds the element for a key, in a list whose positions are kept in index. For a new key, it appends
// initial, and records its position. The returned pointer is valid until the list grows.
func Slot[K comparable, V any](list *[]V, index map[K]int, key K, initial V) *V {
	i, ok := index[key]
	if !ok {
		i, index[key] = len(*list), len(*list)
		*list = append(*list, initial)
	}
	return &(*list)[i]
}
