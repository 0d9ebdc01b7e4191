package embedded

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/internal/common/leaderepoch"
)

// This file implements leader epochs, which let a consumer detect that a log has lost records that
// it has already read (KIP-320).
//
// Each start of the store raises the leader epoch of all topics, because it cannot tell whether the
// directory was restored, was repaired or lost its last writes. The topics share one stored epoch,
// so raising it takes one write however many partitions there are. A new topic also gets the current
// epoch instead of 0, because clients may remember the epoch of a deleted topic with the same name.
//
// There is no separate history of epochs. Each batch has the epoch in which it was appended, and
// epochs never decrease along a log, so a lookup is a binary search over the batches. The history
// thus always agrees with the records, and retention trims it.
//
// A mirror is a read-only copy of another cluster's topic (mirror.go). All of its batches have
// epoch 0, so it needs no lookup.
//
// Epochs come from the clock: leaderepoch.Next returns the seconds since 2025, or the previous
// epoch plus one if that is higher. A restored backup thus does not reuse the epochs served since
// it was taken.

// beginEpoch starts a new epoch at the end of every log. It runs after each
// recovery, also when a running store is reopened. The epoch in memory, i.epoch, can
// be ahead of the one in the metadata store m, if a full disk rejected the last write.
func (i *identity) beginEpoch(m *meta, topics []*topic, now clock) error {
	var previous int64
	v, err := m.get(plainKey(keyEpoch))
	if err == nil && v != nil {
		err = decodeNumbers(v, &previous)
	}
	if err != nil {
		return fmt.Errorf("leader epoch: %w", err)
	}
	// A new store has no records that it could have lost, so it stays at epoch 0.
	if len(topics) == 0 && previous == 0 && i.epoch == 0 {
		return nil
	}
	i.epoch = leaderepoch.Next(max(int32(previous), i.epoch), now())
	for _, t := range topics {
		t.beginEpoch(i.epoch)
	}
	return i.storeEpoch(m)
}

func (i *identity) storeEpoch(m *meta) error {
	return m.set(plainKey(keyEpoch), appendNumbers(nil, int64(i.epoch)), durable)
}

// epochAfter returns a new epoch for a mirror that is being created, or promoted to an ordinary
// topic. The epoch is above previous, and at least the one that leaderepoch.Next derives from the
// clock. epochAfter reuses the store's current epoch if that is high enough, so that promoting many
// topics does not push the epoch ahead of the clock.
func (i *identity) epochAfter(m *meta, previous int32, now clock) (int32, error) {
	epoch := leaderepoch.Next(previous, now())
	if epoch <= i.epoch {
		return i.epoch, nil
	}
	i.epoch = epoch
	return epoch, i.storeEpoch(m)
}

// beginEpoch starts an epoch at the end of each log, and records that offset in the partition's
// epochStart. No append may run concurrently.
func (t *topic) beginEpoch(epoch int32) {
	t.epoch.Store(epoch)
	for _, p := range *t.partitions.Load() {
		p.mu.Lock()
		p.epochStart = p.next
		p.mu.Unlock()
	}
}

// epochCache holds the results of lookups in the part of a log that was written before the current
// epoch. Records there can be deleted but none are added, so the results stay usable.
type epochCache struct {
	boundaries []epochBoundary
	// offset and epoch are the last result of epochAt. Monitoring tools ask for the
	// log start again and again.
	offset int64
	epoch  int32
}

// epochBoundary says that the epoch of the records changes at an offset.
type epochBoundary struct {
	offset int64
	before int32 // −1: there are no records before the offset
	after  int32
}

// ends reports whether the given epoch ends at this boundary: the records before it have at most
// that epoch, and those after it have a higher one.
func (b epochBoundary) ends(epoch int32) bool { return b.before <= epoch && epoch < b.after }

// cachedEpochs returns the partition's cache, creating it if necessary. The caller holds p.mu.
func (p *partition) cachedEpochs() *epochCache {
	if p.epochs == nil {
		p.epochs = &epochCache{offset: -1}
	}
	return p.epochs
}

func (c *epochCache) boundary(epoch int32) (epochBoundary, bool) {
	i := slices.IndexFunc(c.boundaries, func(b epochBoundary) bool { return b.ends(epoch) })
	if i < 0 {
		return epochBoundary{}, false
	}
	return c.boundaries[i], true
}

// epochAt returns the leader epoch of the record at an offset.
func (p *partition) epochAt(offset int64) (int32, error) {
	isMirror := p.topic.mirrorSource() != ""
	p.mu.Lock()
	bounds, err, cache := p.bounds(), p.checkUsableLocked(), epochCache{offset: -1}
	if p.epochs != nil {
		cache = *p.epochs
	}
	p.mu.Unlock()
	switch {
	case err != nil:
		return -1, err
	case offset < bounds.Start || offset > bounds.End:
		return -1, backend.ErrOffsetOutOfRange
	case isMirror: // a mirror has epoch 0 everywhere, even at the log end offset
		return 0, nil
	case offset >= p.epochStart:
		return p.topic.epoch.Load(), nil
	case offset == cache.offset:
		return cache.epoch, nil
	}
	b, err := p.batchFrom(offset)
	if err != nil {
		return -1, err
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.cachedEpochs().offset, p.epochs.epoch = offset, b.epoch
	return b.epoch, nil
}

// epochEnd serves OffsetForLeaderEpoch. It returns the offset at which the requested epoch ends,
// and the highest epoch that has records and is not above the requested one. If there is no such
// epoch, it returns the requested one.
func (p *partition) epochEnd(ctx context.Context, epoch int32) (backend.EpochEnd, error) {
	isMirror := p.topic.mirrorSource() != ""
	p.mu.Lock()
	bounds, err := p.bounds(), p.checkUsableLocked()
	b, cached := p.cachedEpochs().boundary(epoch)
	p.mu.Unlock()
	switch {
	case err != nil:
		return backend.EpochEnd{}, err
	case epoch >= p.topic.epoch.Load():
		return backend.EpochEnd{Epoch: p.topic.epoch.Load(), Offset: bounds.End}, nil
	case epoch < 0:
		return backend.EpochEnd{Epoch: epoch, Offset: bounds.Start}, nil
	case isMirror:
		return backend.EpochEnd{Epoch: 0, Offset: bounds.End}, nil
	case !cached:
		if b, err = p.searchBoundary(ctx, epoch, bounds.Start); err != nil {
			return backend.EpochEnd{}, err
		}
		p.mu.Lock()
		if _, cached := p.epochs.boundary(epoch); !cached {
			p.epochs.boundaries = append(p.epochs.boundaries, b)
		}
		p.mu.Unlock()
	}
	if b.before < 0 || b.offset <= bounds.Start { // no record is left before the boundary
		b.before = epoch
	}
	return backend.EpochEnd{Epoch: b.before, Offset: max(b.offset, bounds.Start)}, nil
}

// searchBoundary finds where an earlier epoch ends, by binary search. It first reads the last batch
// before the current epoch, because after a restart most consumers ask about that batch's epoch.
//
// Where compaction has left a gap between two epochs, the boundary is at the end of the gap. A
// consumer that read the removed records then does not conclude that the log was truncated.
// Unreadable batches are treated as part of the requested epoch, so that damage does not fail the
// lookup.
func (p *partition) searchBoundary(ctx context.Context, epoch int32, start int64) (epochBoundary, error) {
	found := epochBoundary{offset: p.epochStart, before: -1, after: p.topic.epoch.Load()}
	low, high := start, p.epochStart
	for probe := high - 1; low < high; probe = low + (high-low)/2 {
		if err := ctx.Err(); err != nil {
			return found, err
		}
		b, err := p.batchFrom(probe)
		if errors.Is(err, errDamaged) || errors.Is(err, errLost) {
			b = header{last: probe, epoch: epoch}
		} else if err != nil {
			return found, err
		}
		if b.epoch <= epoch {
			low, found.before = max(b.last, probe)+1, b.epoch
			continue
		}
		high = min(probe, b.base)
		if b.base < found.offset {
			found.offset, found.after = b.base, b.epoch
		}
	}
	return found, nil
}

// batchFrom returns the header of the first batch that ends at or after an offset.
// If there is none, it returns a placeholder with the log end offset and the current epoch.
func (p *partition) batchFrom(offset int64) (header, error) {
	for {
		at, bounds, err := p.seek(offset)
		if err != nil || at.segment == nil {
			return header{base: bounds.End, last: bounds.End, epoch: p.topic.epoch.Load()}, err
		}
		h, err := p.headerAt(at.segment, at.pos)
		if !errors.Is(err, errSegmentDeleted) {
			return h, err
		}
	}
}
