// Package capability names the optional capabilities of a backend.
//
// Capabilities are found by type assertion, and the gateway works without each of them, so a
// wrapper that hides one causes no error. The names let the gateway log such a loss at startup,
// and let a test list what is in effect in each setup.
package capability

import (
	"slices"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/internal/filerange/rangelog"
)

// The capabilities that middleware or a replaced handler can turn off.
const (
	FetchSessions      = "fetch sessions"
	Imports            = "imports into mirrors"
	OverlappingProduce = "overlapping Produce requests"
	ZeroCopyFetch      = "Fetch without copying"
)

var known = []struct {
	name     string
	inEffect func(backend.Backend) bool
}{
	{"Gateways", has[backend.Gateways]},
	{"Health", has[backend.Health]},
	{"KeptTopics", has[backend.KeptTopics]},
	{"LeaderEpochs", has[backend.LeaderEpochs]},
	{"LossRecovery", has[backend.LossRecovery]},
	{"Mirrors", has[backend.Mirrors]},
	{"OffsetLimit", has[backend.OffsetLimit]},
	{"Reassigner", has[backend.Reassigner]},
	{"TopicDefaults", has[backend.TopicDefaults]},
	{"TopicReplication", has[backend.TopicReplication]},
	{"Transactions", has[backend.Transactions]},
	{"Unassigner", has[backend.Unassigner]},
	{"WatchCallbacks", has[backend.WatchCallbacks]},
	{OverlappingProduce, func(b backend.Backend) bool { return backend.ConcurrencyOf(b).Appends }},
	{"concurrent reads", func(b backend.Backend) bool { return backend.ConcurrencyOf(b).Reads > 1 }},
	{ZeroCopyFetch, func(b backend.Backend) bool { return rangelog.Of(b) != nil }},
}

func has[T any](b backend.Backend) bool {
	_, ok := backend.As[T](b)
	return ok
}

// Of returns the names of the capabilities that b has. It does no I/O, and b need not be open.
func Of(b backend.Backend) (names []string) {
	for _, c := range known {
		if c.inEffect(b) {
			names = append(names, c.name)
		}
	}
	return names
}

// Hidden returns the names of the capabilities that inner has and its wrapper outer lacks.
func Hidden(inner, outer backend.Backend) []string {
	kept := Of(outer)
	return slices.DeleteFunc(Of(inner), func(name string) bool { return slices.Contains(kept, name) })
}
