package partition

import (
	"context"
	"sync"

	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/epochs"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/metastore"
	"github.com/iggykafka/gateway/core/backend/iggy/journal"
)

// epochHistory is the offsets at which a partition entered its leader epochs. Without it,
// clients only fail to detect past truncations.
type epochHistory struct {
	*identity
	mu    sync.Mutex
	list  epochs.History
	saved int32 // the latest epoch in the journal
}

func loadHistory(who *identity) *epochHistory {
	e := &epochHistory{identity: who}
	if b, ok := e.env.Meta.Get(e.key(metastore.KeyHistory)); ok {
		h, err := epochs.DecodeHistory(b)
		if err != nil {
			e.env.Log.Error("ignoring the leader epoch history of a partition", e.fields(zap.Error(err))...)
		}
		e.list, e.saved = h, h.Latest().Epoch
	}
	return e
}

// enter begins the topic's epoch at a certain end of the log, unless the partition is in it already.
func (e *epochHistory) enter(end int64) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if epoch := e.env.Epochs.Of(e.id.Topic); epoch > e.list.Latest().Epoch {
		e.list = e.list.Begin(epoch, end)
	}
}

func (e *epochHistory) get() epochs.History {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.list
}

// unsaved returns the history within the bounds, if the journal lacks its latest epoch.
func (e *epochHistory) unsaved(bounds *logBounds) epochs.History {
	start := bounds.visible().Start
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.list.Latest().Epoch <= e.saved {
		return nil
	}
	return e.list.Trim(start)
}

func (e *epochHistory) change(h epochs.History) journal.Change {
	return journal.Change{Key: e.key(metastore.KeyHistory), Value: h.Encode()}
}

func (e *epochHistory) markSaved(h epochs.History) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.saved = h.Latest().Epoch
}

// save stores the partition's entry into the current epoch before a write.
func (e *epochHistory) save(ctx context.Context, bounds *logBounds) error {
	h := e.unsaved(bounds)
	if h == nil {
		return nil
	}
	if err := e.env.Meta.Commit(ctx, []journal.Change{e.change(h)}); err != nil {
		return err
	}
	e.markSaved(h)
	return nil
}

// EpochAt implements backend.LeaderEpochs.
func (p *Partition) EpochAt(ctx context.Context, offset int64) (int32, error) {
	bounds, err := p.boundsAround(ctx, offset)
	if err != nil {
		return -1, err
	}
	if offset == bounds.End {
		return p.env.Epochs.Of(p.id.Topic), nil
	}
	return p.history.get().At(offset), nil
}

// EpochEnd implements backend.LeaderEpochs.
func (p *Partition) EpochEnd(ctx context.Context, epoch int32) (backend.EpochEnd, error) {
	bounds, err := p.Bounds(ctx)
	if err != nil {
		return backend.EpochEnd{}, err
	}
	if current := p.env.Epochs.Of(p.id.Topic); epoch >= current {
		return backend.EpochEnd{Epoch: current, Offset: bounds.End}, nil
	}
	return p.history.get().End(epoch, bounds), nil
}
