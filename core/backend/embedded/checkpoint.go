package embedded

import (
	"errors"

	"github.com/cockroachdb/pebble/v2"
)

// save adds the partition's checkpoint to a batch. What it returns is called
// once the batch is written.
func (p *partition) save(b *pebble.Batch, synced bool) (saved func(), err error) {
	p.w.Lock()
	defer p.w.Unlock()
	p.dirty = false // it has been taken off the list
	return p.saveHeld(b, synced)
}

// saveHeld is save for who holds w. checkpointer.saving is held as well.
func (p *partition) saveHeld(b *pebble.Batch, synced bool) (saved func(), err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.gone || p.fault != nil {
		return nil, nil
	}
	var done []func()
	for _, g := range p.segments {
		if g.stored {
			continue
		}
		n := len(g.pending)
		for _, e := range g.pending {
			err = errors.Join(err, b.Set(numberKey(keyIndex, p.topic.id, p.index, e.offset), e.encode(g.id()), nil))
		}
		if g.sealed {
			err = errors.Join(err, b.Set(numberKey(keySegment, p.topic.id, p.index, g.base), g.value().encode(), nil))
		}
		done = append(done, func() {
			// A new slice, so that what readers look at is not moved.
			g.pending = append([]entry(nil), g.pending[n:]...)
			g.stored = g.sealed && len(g.pending) == 0
		})
	}
	err = errors.Join(err,
		b.Set(partitionKey(keyState, p.topic.id, p.index), p.state(synced).encode(), nil),
		p.saveProducers(b), p.saveTransactions(b, synced))
	return func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		for _, f := range done {
			f()
		}
	}, err
}

// state is how far the partition is good; mu is held. With storage.sync that is
// as far as the disk has it, and readers see.
func (p *partition) state(synced bool) partitionState {
	v := partitionState{
		start: p.start, next: p.next, active: -1, maxTime: -1, durable: p.durable,
		synced: synced || p.syncWrites,
	}
	if g := p.last(); g != nil && !g.sealed {
		v.active, v.size, v.maxTime, v.created = g.base, g.size, g.maxTime, g.created
		if p.syncWrites {
			v.next, v.size, v.maxTime = p.end, g.visible, g.shownTime
		}
	}
	// Recovery, in every release, does not reread a sealed segment that begins below durable.
	if len(p.segments) > 0 {
		if g := p.segments[p.find(p.durable)]; g.sealed && g.holds(p.durable) {
			v.durable = g.base
		}
	}
	return v
}

// saveProducers adds what has changed; w is held.
func (p *partition) saveProducers(b *pebble.Batch) error {
	if p.producers == nil {
		return nil
	}
	return p.producers.save(b, func(id int64) []byte {
		return numberKey(keyProducer, p.topic.id, p.index, id)
	})
}
