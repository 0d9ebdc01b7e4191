package share

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/internal/storage/format"
	"github.com/iggykafka/gateway/internal/util/iolock"
)

// handover loads the share partitions of a topic's partition when this gateway becomes its leader, and drops them when
// the gateway stops leading it. The state moves between gateways through the store: a gateway that sees itself as the
// leader also sees all that former leaders have stored.
type handover struct {
	store      backend.Entries
	leadership *leadership
	partitions *registry
	saver      *saver
	letters    *deadLetters

	// mu is held while tenures begin or end.
	mu iolock.Mutex
}

// load makes this gateway serve those of some partitions that it leads. After an error it may
// serve some of them.
func (h *handover) load(ctx context.Context, ids []backend.Partition) error {
	if !slices.ContainsFunc(ids, h.leadership.awaitsLoad) {
		return nil
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	gained := map[backend.Partition]int32{}
	for _, id := range ids {
		if epoch, leads := h.leadership.leads(id); leads && !h.leadership.serves(id) {
			gained[id] = epoch
		}
	}
	if len(gained) == 0 {
		return nil
	}
	// This gateway may still hold state from an earlier leader epoch, which may be outdated. Drop it, and wait until
	// its writes have finished before reading the store.
	h.drop(slices.Collect(maps.Keys(gained)), func() {})
	if err := h.saver.settle(ctx); err != nil {
		return err
	}
	entries, err := h.store.Entries(ctx, format.KindSharePartition)
	if err != nil {
		return err
	}
	return h.install(gained, entries)
}

// install begins the tenure of each gained partition whose entries are all valid.
func (h *handover) install(gained map[backend.Partition]int32, entries map[string][]byte) (failures error) {
	loaded := map[backend.Partition][]*partition{}
	for name, value := range entries {
		k, _ := parseKey(name)
		if _, wanted := gained[k.Partition]; !wanted {
			continue
		}
		p, err := decode(name, value)
		if err != nil {
			failures = errors.Join(failures, fmt.Errorf("%w: load share partition %q: %w", backend.ErrStorage, name, err))
			delete(gained, k.Partition)
			continue
		}
		loaded[k.Partition] = append(loaded[k.Partition], p)
	}
	for id, epoch := range gained {
		for _, p := range loaded[id] {
			h.partitions.add(p)
		}
		h.leadership.begin(id, epoch)
		for _, p := range loaded[id] {
			h.letters.notice(p)
		}
	}
	return failures
}

// release stores what is unsaved of some partitions, and drops them. If the store fails, the next
// leader lacks only changes that no client has had confirmed.
func (h *handover) release(ctx context.Context, ids []backend.Partition) {
	h.mu.Lock()
	defer h.mu.Unlock()
	var err error
	h.drop(ids, func() { err = h.saver.settle(ctx) })
	if err != nil {
		_ = h.saver.settle(ctx) // a retry may have begun before the drop
	}
}

// discard drops the partitions for which outdated is true, without storing them.
func (h *handover) discard(outdated func(backend.Partition) bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.drop(slices.DeleteFunc(h.leadership.partitions(), func(id backend.Partition) bool { return !outdated(id) }), func() {})
}

// drop ends the tenures of some partitions, and removes their share partitions from memory. If any of them was held, it
// calls last at the point where their state can no longer change, but can still be stored.
func (h *handover) drop(ids []backend.Partition, last func()) {
	stopped := h.leadership.stopServing(ids)
	if len(stopped) == 0 {
		return
	}
	dropped := slices.DeleteFunc(h.partitions.all(), func(p *partition) bool { return !stopped[p.Partition] })
	for _, p := range dropped {
		p.close()
	}
	last()
	h.leadership.end(ids) // first, or the saver would take a missing partition for a deleted one
	for _, p := range dropped {
		h.partitions.remove(p.key)
	}
}
