package leaderepoch

import (
	"context"

	"github.com/google/uuid"

	"github.com/iggykafka/gateway/core/backend"
)

// Logs is what Of needs of a backend.
type Logs interface {
	Bounds(context.Context, backend.Partition) (backend.Bounds, error)
}

// Of returns the epochs of a backend. Without the capability, every log is in
// epoch 0.
func Of(logs Logs) backend.LeaderEpochs {
	if epochs, ok := backend.As[backend.LeaderEpochs](logs); ok {
		return epochs
	}
	return constant{logs}
}

// Current is Of(topics).LeaderEpoch, for handlers that read no logs.
func Current(topics backend.Topics) func(topic uuid.UUID) int32 {
	if epochs, ok := backend.As[backend.LeaderEpochs](topics); ok {
		return epochs.LeaderEpoch
	}
	return constant{}.LeaderEpoch
}

// constant keeps every log in epoch 0.
type constant struct{ logs Logs }

func (constant) LeaderEpoch(uuid.UUID) int32 { return 0 }

func (constant) EpochAt(context.Context, backend.Partition, int64) (int32, error) { return 0, nil }

func (c constant) EpochEnd(ctx context.Context, p backend.Partition, epoch int32) (backend.EpochEnd, error) {
	bounds, err := c.logs.Bounds(ctx, p)
	if epoch < 0 {
		return backend.EpochEnd{Epoch: epoch, Offset: bounds.Start}, err
	}
	return backend.EpochEnd{Offset: bounds.End}, err
}
