package offsetsview

import (
	"context"

	"github.com/iggykafka/gateway/core/backend"
)

// Unwrap lets backend.As find the capabilities of the inner backend. The inner backend does not know the view's
// partition, so the capabilities that take a partition are wrapped, and those wrappers come first in the list.
func (v *View) Unwrap() []backend.Backend { return v.capabilities }

// Concurrency implements backend.Concurrent.
func (v *View) Concurrency(self backend.Logs) backend.Concurrency {
	if own, _ := self.(*View); own != v {
		return backend.Concurrency{}
	}
	return backend.ConcurrencyOf(v.Backend)
}

func (v *View) overrides() (overrides []backend.Backend) {
	if inner, ok := backend.As[backend.Transactions](v.Backend); ok {
		overrides = append(overrides, transactions{v, inner})
	}
	if inner, ok := backend.As[backend.LeaderEpochs](v.Backend); ok {
		overrides = append(overrides, epochs{v, inner})
	}
	return overrides
}

// transactions makes every record of the view stable.
type transactions struct {
	backend.Backend
	backend.Transactions
}

func (t transactions) GuardAppend(ctx context.Context, w backend.TransactionalWrite) (backend.Guard, error) {
	if w.Partition.Topic == topicID {
		return backend.Guard{}, backend.ErrInternalTopic
	}
	return t.Transactions.GuardAppend(ctx, w)
}

func (t transactions) Stable(ctx context.Context, p backend.Partition) (backend.Stable, error) {
	if p.Topic != topicID {
		return t.Transactions.Stable(ctx, p)
	}
	bounds, err := t.Bounds(ctx, p)
	return backend.Stable{Bounds: bounds, LastStable: bounds.End}, err
}

func (t transactions) TransactionalProducers(ctx context.Context, p backend.Partition) ([]backend.TransactionalProducer, error) {
	if p == partition {
		return nil, nil
	}
	return t.Transactions.TransactionalProducers(ctx, p)
}

// epochs keeps the view in leader epoch 0, which the inner backend reports for an unknown topic.
type epochs struct {
	backend.Backend
	backend.LeaderEpochs
}

func (e epochs) EpochAt(ctx context.Context, p backend.Partition, offset int64) (int32, error) {
	if p == partition {
		return 0, nil
	}
	return e.LeaderEpochs.EpochAt(ctx, p, offset)
}

func (e epochs) EpochEnd(ctx context.Context, p backend.Partition, epoch int32) (backend.EpochEnd, error) {
	if p.Topic != topicID {
		return e.LeaderEpochs.EpochEnd(ctx, p, epoch)
	}
	bounds, err := e.Bounds(ctx, p)
	if epoch < 0 {
		return backend.EpochEnd{Epoch: epoch, Offset: bounds.Start}, err
	}
	return backend.EpochEnd{Offset: bounds.End}, err
}
