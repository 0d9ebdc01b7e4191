package storage

import (
	"slices"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/internal/storage/fastpath"
)

// This file names the optional capabilities of a backend.
//
// Capabilities are found by type assertion, and the gateway works without each of them, so a
// wrapper that hides one causes no error. The names let the gateway log such a loss at startup,
// and let a test list what is in effect in each setup.

// The capabilities that middleware or a replaced handler can turn off, besides those of package fastpath.
const (
	FetchSessions = "fetch sessions"
	Imports       = "imports into mirrors"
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
}

func has[T any](b backend.Backend) bool {
	_, ok := backend.As[T](b)
	return ok
}

// Capabilities returns the names of the capabilities and fast paths that b has. It does no I/O, and b need not be open.
func Capabilities(b backend.Backend) (names []string) {
	for _, c := range knownCapabilities {
		if c.inEffect(b) {
			names = append(names, c.name)
		}
	}
	return append(names, fastpath.Of(b).Names()...)
}

// HiddenCapabilities returns the names of the capabilities that inner has and its wrapper outer lacks.
func HiddenCapabilities(inner, outer backend.Backend) []string {
	kept := Capabilities(outer)
	return slices.DeleteFunc(Capabilities(inner), func(name string) bool { return slices.Contains(kept, name) })
}
