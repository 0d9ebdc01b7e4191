package mirror

import (
	"context"

	"github.com/google/uuid"

	"github.com/iggykafka/gateway/core/backend"
)

// Store is what a backend with [backend.Mirrors] can do beyond imports. Its methods return
// [backend.ErrNotMirror] unless the topic is a mirror of source.
type Store interface {
	// WhileMirror calls change, and holds back the topic's promotion until that has returned.
	// change must not call AlterTopic.
	WhileMirror(ctx context.Context, topic uuid.UUID, source string, change func() error) error
	// RaiseEpoch durably raises a partition's leader epoch above sourceEpoch, unless it is higher already. It may raise
	// the epochs of the topic's other partitions too.
	RaiseEpoch(ctx context.Context, p backend.Partition, source string, sourceEpoch int32) error
}

// Backdater is a backend whose retention keeps records for a time after they were written, whatever their timestamps are.
type Backdater interface {
	// Backdate makes the records that a partition has so far count as written at their timestamps. It returns
	// [backend.ErrNotMirror] unless the topic is a mirror of source.
	Backdate(p backend.Partition, source string) error
}
