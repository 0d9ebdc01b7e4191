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
	// Keep makes groups persistent: they outlive their members and track unsaved changes; see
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

// The memory of a group's parts in bytes, not counting their strings. Each is more
// than the part takes in a snapshot.
const (
	memberBytes       = 512
	protocolBytes     = 112
	subscriptionBytes = 256
	nameBytes         = 96
	topicBytes        = 256
	partitionBytes    = 80
)
