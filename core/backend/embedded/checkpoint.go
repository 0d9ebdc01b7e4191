package embedded

// save adds the partition's checkpoint to a batch.
func (p *partition) save(b *batch, synced bool) {
	p.w.Lock()
	defer p.w.Unlock()
	p.dirty = false // it has been taken off the list
	p.saveHeld(b, synced)
}

// saveHeld is save for who holds w. checkpointer.saving is held as well. It reports whether the
// partition is usable; otherwise it adds nothing.
func (p *partition) saveHeld(b *batch, synced bool) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.usable() != nil {
		return false
	}
	for _, g := range p.segments {
		if g.stored {
			continue
		}
		n := len(g.pending)
		p.saveIndex(b, g)
		if g.sealed {
			b.set(numberKey(keySegment, p.topic.id, p.index, g.base), g.value().encode())
		}
		b.onCommit = append(b.onCommit, func() {
			p.mu.Lock()
			defer p.mu.Unlock()
			// A new slice, so that what readers look at is not moved.
			g.pending = append([]entry(nil), g.pending[n:]...)
			g.stored = g.sealed && len(g.pending) == 0
		})
	}
	b.set(partitionKey(keyState, p.topic.id, p.index), p.state(synced).encode())
	p.saveProducers(b)
	p.saveTransactions(b, synced)
	return true
}

// saveIndex adds the pending index entries of a segment to a batch.
func (p *partition) saveIndex(b *batch, g *segment) {
	for _, e := range g.pending {
		b.set(numberKey(keyIndex, p.topic.id, p.index, e.offset), e.encode(g.id()))
	}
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
