package partition

import (
	"context"
	"errors"
	"fmt"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/metastore"
	"github.com/iggykafka/gateway/core/backend/iggy/journal"
)

// A native client can remove a topic's last partitions and add them again. The topic keeps its
// id, and a new log may soon be longer than the old one. Only the server's incarnation tells
// them apart, so it is stored with the first fence or log end offset.

func (p *Partition) storedIncarnation() uint64 {
	return uint64(p.storedNumber(metastore.KeyIncarnation, "incarnation"))
}

func (p *Partition) loadIncarnation() {
	if incarnations := p.env.caps.Incarnations; incarnations != nil && p.storedIncarnation() != 0 {
		incarnations.SetIncarnation(p.at, p.index, p.storedIncarnation())
	}
}

func (p *Partition) incarnationChange(incarnation uint64) journal.Change {
	return metastore.SetNumber(p.key(metastore.KeyIncarnation), int64(incarnation))
}

// unsavedIncarnation returns the change that stores the incarnation, if the journal has none.
func (p *Partition) unsavedIncarnation() []journal.Change {
	if p.env.caps.Incarnations == nil || p.storedIncarnation() != 0 {
		return nil
	}
	return []journal.Change{p.incarnationChange(p.env.caps.Incarnations.Incarnation(p.at, p.index))}
}

// handleRecreation treats a recreated partition as one that has lost all its records. After nil,
// the caller polls again.
func (p *Partition) handleRecreation(ctx context.Context, before pollStart, recreated *driver.Recreated) error {
	p.recreating.Lock()
	defer p.recreating.Unlock()
	if p.env.caps.Incarnations.Incarnation(p.at, p.index) == recreated.Incarnation {
		return nil // another poll has handled it
	}
	switch err := p.handleTruncation(ctx, before, 0); {
	case err != nil && !errors.Is(err, errTruncatedMeanwhile):
		return fmt.Errorf("%w: %w", recreated, err)
	case err == nil:
		return p.switchIncarnation(ctx, recreated.Incarnation)
	}
	return nil
}

// switchIncarnation stores an incarnation before the driver may use it. After an error, the next
// poll finds the partition recreated again. The locks keep a fence or a checkpoint from storing
// the former incarnation afterwards.
func (p *Partition) switchIncarnation(ctx context.Context, incarnation uint64) error {
	p.truncating.Lock()
	defer p.truncating.Unlock()
	if err := p.env.checkpointing.Acquire(ctx, 1); err != nil {
		return errors.Join(backend.ErrUnavailable, err)
	}
	defer p.env.checkpointing.Release(1)
	if err := p.env.Meta.Commit(ctx, []journal.Change{p.incarnationChange(incarnation)}); err != nil {
		return notSent(err)
	}
	p.env.caps.Incarnations.SetIncarnation(p.at, p.index, incarnation)
	return nil
}
