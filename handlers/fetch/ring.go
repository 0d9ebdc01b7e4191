package fetch

import "slices"

// ring is a map whose values can also be visited round-robin, with next. A fetch session uses it to
// recheck a few of its topics and partitions on each request. The zero value is empty.
type ring[K comparable, V any] struct {
	index  map[K]int
	items  []ringItem[K, V]
	cursor int
}

type ringItem[K comparable, V any] struct {
	key   K
	value V
}

func (r *ring[K, V]) len() int { return len(r.items) }

func (r *ring[K, V]) get(key K) (value V, ok bool) {
	i, ok := r.index[key]
	if ok {
		value = r.items[i].value
	}
	return value, ok
}

// add adds a key that is not in the ring.
func (r *ring[K, V]) add(key K, value V) {
	if r.index == nil {
		r.index = map[K]int{}
	}
	r.index[key] = len(r.items)
	r.items = append(r.items, ringItem[K, V]{key, value})
}

// remove removes a key that is in the ring.
func (r *ring[K, V]) remove(key K) {
	i, last := r.index[key], len(r.items)-1
	r.items[i] = r.items[last]
	r.index[r.items[i].key] = i
	delete(r.index, key)
	r.items = slices.Delete(r.items, last, last+1)
	if len(r.items) < cap(r.items)/4 {
		r.shrink()
	}
}

// shrink rebuilds the map and the slice to free the memory of removed items. The cache of fetch
// sessions limits its memory, and counts only the items that remain.
func (r *ring[K, V]) shrink() {
	old := r.items
	r.index, r.items = nil, nil
	for _, item := range old {
		r.add(item.key, item.value)
	}
}

// next returns the next value in round-robin order. The ring must not be empty.
func (r *ring[K, V]) next() V {
	r.cursor = (r.cursor + 1) % len(r.items)
	return r.items[r.cursor].value
}

// values iterates over all values, without affecting next.
func (r *ring[K, V]) values(yield func(V) bool) {
	for _, item := range r.items {
		if !yield(item.value) {
			return
		}
	}
}
