// Package fastpath describes the fast paths of a backend: the ways to call it that bypass a method, or that overlap calls.
//
// Unlike other capabilities, a fast path is not looked up through wrappers, because any wrapper may rely on seeing every
// call, one at a time. Nor does a type get one by embedding a backend that has it. A store implements [Provider], and
// each of the gateway's wrappers embeds an [Offer].
package fastpath

import (
	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/internal/filerange/rangelog"
)

// Paths are the fast paths of a backend. The zero value has none.
type Paths struct {
	// Concurrency is the part that a plugin's own backend can have too, with backend.Concurrent.
	backend.Concurrency
	// Ranges bypasses Read, so that Fetch sends batches without copying them. It may be nil.
	Ranges rangelog.Reader
	// AttachedEntries says that CommitOffsets may store a storage.AttachedEntry, which bypasses ChangeEntries.
	AttachedEntries bool
}

// The names of the fast paths in the log.
const (
	OverlappingProduce = "overlapping Produce requests"
	ConcurrentReads    = "concurrent reads"
	SharedProduceSyncs = "many Produce requests in one sync"
	SharedCommitSyncs  = "many commits in one sync"
	ZeroCopyFetch      = "Fetch without copying"
	AttachedEntries    = "a transaction's end and offsets in one sync"
)

// Names returns the names of the fast paths that p has.
func (p Paths) Names() (names []string) {
	add := func(has bool, name string) {
		if has {
			names = append(names, name)
		}
	}
	add(p.Appends, OverlappingProduce)
	add(p.Reads > 1, ConcurrentReads)
	add(p.SharedSyncs, SharedProduceSyncs)
	add(p.Commits, SharedCommitSyncs)
	add(p.Ranges != nil, ZeroCopyFetch)
	add(p.AttachedEntries, AttachedEntries)
	return names
}

// Provider is a backend that describes its fast paths.
type Provider interface {
	backend.Concurrent
	// FastPaths returns the zero value unless self is the backend itself, and not a type that embeds it. It does no I/O,
	// and its result never changes.
	FastPaths(self backend.Logs) Paths
}

// Of returns the fast paths of a backend.
func Of(logs backend.Logs) (paths Paths) {
	if p, ok := logs.(Provider); ok {
		paths = p.FastPaths(logs)
	}
	paths.Concurrency = backend.ConcurrencyOf(logs)
	return paths
}

// Offer implements Provider for the wrapper that embeds it.
type Offer struct {
	wrapper backend.Logs
	paths   Paths
}

// NewOffer returns the Offer of a wrapper, which must be a pointer. paths are usually those of the wrapped backend.
func NewOffer(wrapper backend.Logs, paths Paths) Offer { return Offer{wrapper, paths} }

// FastPaths implements Provider.
func (o *Offer) FastPaths(self backend.Logs) Paths {
	if self != o.wrapper {
		return Paths{}
	}
	return o.paths
}

// Concurrency implements backend.Concurrent.
func (o *Offer) Concurrency(self backend.Logs) backend.Concurrency {
	return o.FastPaths(self).Concurrency
}
