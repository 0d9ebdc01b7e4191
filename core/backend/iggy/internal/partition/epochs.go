package partition

import (
	"context"

	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/epochs"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/metastore"
	"github.com/iggykafka/gateway/core/backend/iggy/journal"
)

// loadHistory reads the partition's epoch history. Without it, clients only fail to detect
// past truncations.
func (p *Partition) loadHistory() {
	b, ok := p.env.Meta.Get(p.key(metastore.KeyHistory))
	if !ok {
		return
	}
	h, err := epochs.DecodeHistory(b)
	if err != nil {
		p.env.Log.Error("ignoring the leader epoch history of a partition", p.fields(zap.Error(err))...)
	}
	p.history, p.savedEpoch = h, h.Latest().Epoch
}

// enterEpoch begins the topic's epoch at the end of the log, unless the partition is in it
// already; mu is held, and the end is certain.
func (p *Partition) enterEpoch() {
	if epoch := p.env.Epochs.Of(p.id.Topic); epoch > p.history.Latest().Epoch {
		p.history = p.history.Begin(epoch, p.end)
	}
}

// fenceReaders raises the topic's epoch if clients may have seen offsets at or after end,
// which a truncation is about to give to other records. checkpointing is held.
func (p *Partition) fenceReaders(ctx context.Context, end int64) error {
	if p.stored().End <= end {
		return nil
	}
	return p.env.Epochs.Raise(ctx, p.env.Meta, p.env.Now(), p.id.Topic)
}

func (p *Partition) epochHistory() epochs.History {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.history
}

// unsavedHistory returns the history, trimmed, if the journal lacks its latest epoch.
func (p *Partition) unsavedHistory() epochs.History {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.history.Latest().Epoch <= p.savedEpoch {
		return nil
	}
	return p.history.Trim(p.visible().Start)
}

func (p *Partition) historyChange(h epochs.History) journal.Change {
	return journal.Change{Key: p.key(metastore.KeyHistory), Value: h.Encode()}
}

func (p *Partition) historySaved(h epochs.History) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.savedEpoch = h.Latest().Epoch
}

// saveHistory stores the partition's entry into the current epoch before a write.
func (p *Partition) saveHistory(ctx context.Context) error {
	h := p.unsavedHistory()
	if h == nil {
		return nil
	}
	if err := p.env.Meta.Commit(ctx, []journal.Change{p.historyChange(h)}); err != nil {
		return err
	}
	p.historySaved(h)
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
	return p.epochHistory().At(offset), nil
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
	return p.epochHistory().End(epoch, bounds), nil
}
