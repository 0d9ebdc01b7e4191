package consumer

import (
	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/coordinator/assignor"
	"github.com/iggykafka/gateway/coordinator/group"
)

// Env is what all groups of a coordinator share.
type Env struct {
	// Config must be valid and have its defaults filled in.
	Config *coordinator.Config
	// Keep makes groups outlive their members and track unsaved changes; see
	// [group.NewKept].
	Keep bool
	// FirstEpoch returns the epoch at which a new consumer group starts. If it is nil, that
	// is 1, as in Kafka.
	FirstEpoch func() int32
	// Assignors includes the one that Config names.
	Assignors map[string]assignor.Assignor
	// Reserve sets aside capacity for a group that grows, or reports that there is
	// none. The caller settles it with [Group.Reserved].
	Reserve func(group.Usage) bool
	// AssignorFailed is called with each error of an assignor.
	AssignorFailed func(group, assignor string, err error)
}

// newClassic returns an empty classic group.
func (e *Env) newClassic(id string) *group.Group {
	if e.Keep {
		return group.NewKept(id, e.Config)
	}
	return group.New(id, e.Config)
}

// account tracks a group's capacity and saves. It outlasts a change of protocol.
type account struct {
	granted  group.Usage // what the group may use at the end of this step
	reserved group.Usage // through Env.Reserve, since Group.Reserved was called

	revision uint64 // counts the changes that must be saved
	reported uint64 // the revision that Group.Unsaved last saw
	saved    uint64 // the highest revision that is stored
}

// afford reports whether the group may grow to a total usage in this step.
func (a *account) afford(env *Env, total group.Usage) bool {
	more := group.Usage{Members: max(0, total.Members-a.granted.Members), Bytes: max(0, total.Bytes-a.granted.Bytes)}
	if more == (group.Usage{}) {
		return true
	}
	if !env.Reserve(more) {
		return false
	}
	a.granted, a.reserved = plus(a.granted, more), plus(a.reserved, more)
	return true
}

func plus(a, b group.Usage) group.Usage {
	return group.Usage{Members: a.Members + b.Members, Bytes: a.Bytes + b.Bytes}
}

// The memory of a group's parts in bytes, not counting their strings. Each is more
// than the part takes in a snapshot.
const (
	groupBytes        = 3072 // with its history
	memberBytes       = 512
	protocolBytes     = 112
	subscriptionBytes = 256
	nameBytes         = 96
	topicBytes        = 256
	partitionBytes    = 80
)

// maxKeptBytes limits a group that is saved, so that its snapshot always fits.
const maxKeptBytes = coordinator.MaxSavedState / 4 * 3

// maxString is the longest string that the protocol can carry.
const maxString = 1<<15 - 1
