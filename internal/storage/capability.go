package storage

import (
	"slices"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/internal/filerange/rangelog"
)

// This file names the optional capabilities of a backend.
//
// Capabilities are found by type assertion, and the gateway works without each of them, so a
// wrapper that hides one causes no error. The names let the gateway log such a loss at startup,
// and let a test list what is in effect in each setup.

// The capabilities that middleware or a replaced handler can turn off.
const (
	FetchSessions      = "fetch sessions"
	Imports            = "imports into mirrors"
	OverlappingProduce = "overlapping Produce requests"
	ZeroCopyFetch      = "Fetch without copying"
)

var knownCapabilities = []struct {
	name     string
	inEffect func(backend.Backend) bool
}{
	{"Gateways", has[backend.Gateways]},
	{"KeptTopics", has[backend.KeptTopics]},
	{"LossRecovery", has[backend.LossRecovery]},
	{"Mirrors", has[backend.Mirrors]},
	{"Reassigner", has[backend.Reassigner]},
	{"Replication", has[backend.Replication]},
	{"TopicDefaults", has[backend.TopicDefaults]},
	{"Transactions", backend.Backend.Transactional},
	{"WatchCallbacks", has[backend.WatchCallbacks]},
	{OverlappingProduce, func(b backend.Backend) bool { return backend.ConcurrencyOf(b).Appends }},
	{"concurrent reads", func(b backend.Backend) bool { return backend.ConcurrencyOf(b).Reads > 1 }},
	{ZeroCopyFetch, func(b backend.Backend) bool { return rangelog.Of(b) != nil }},
}

func has[T any](b backend.Backend) bool {
	_, ok := backend.As[T](b)
	return ok
}

// Capabilities returns the names of the capabilities that b has. It does no I/O, and b need not be open.
func Capabilities(b backend.Backend) (names []string) {
	for _, c := range knownCapabilities {
		if c.inEffect(b) {
			names = append(names, c.name)
		}
	}
	return names
}

// HiddenCapabilities returns the names of the capabilities that inner has and its wrapper outer lacks.
func HiddenCapabilities(inner, outer backend.Backend) []string {
	kept := Capabilities(outer)
	return slices.DeleteFunc(Capabilities(inner), func(name string) bool { return slices.Contains(kept, name) })
}
