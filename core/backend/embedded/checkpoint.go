package embedded

// A checkpoint is a snapshot of a partition's state in the metadata store: its offsets, segments,
// index entries, producers and transactions. Recovery then has to read only the part of the log
// that follows. This file builds one checkpoint, and checkpointer.go schedules them.
//
// A partition has two locks: p.w serializes appends, and p.mu guards the state that readers use. A
// segment is "sealed" once it takes no more appends. The last segment, unless it is sealed, is the
// active one.

// addCheckpoint adds the partition's checkpoint to a metadata batch. synced means that the whole
// log has been synced to disk.
func (p *partition) addCheckpoint(b *batch, synced bool) {
	p.w.Lock()
	defer p.w.Unlock()
	p.dirty = false // the checkpointer has already removed the partition from its queue
	p.addCheckpointLocked(b, synced)
}

// addCheckpointLocked is addCheckpoint for a caller that holds the locks p.w and
// checkpointer.saving. It returns false, and adds nothing, if the partition is deleted or offline.
func (p *partition) addCheckpointLocked(b *batch, synced bool) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.checkUsableLocked() != nil {
		return false
	}
	for _, seg := range p.segments {
		if seg.inMetadata { // an earlier checkpoint has saved this sealed segment and its whole index
			continue
		}
		saved, sealed := len(seg.unsavedIndex), seg.sealed
		p.saveIndex(b, seg)
		// A sealed segment gets a key of its own. The active one is described by p.state below.
		if sealed {
			b.set(numberKey(keySegment, p.topic.id, p.index, seg.base), seg.value().encode())
		}
		// Once the batch is committed, remove the entries that it saved from the unsaved ones.
		// Appends may have added more by then, or sealed the segment.
		b.onCommit = append(b.onCommit, func() {
			p.mu.Lock()
			defer p.mu.Unlock()
			// Copy to a new slice, so that the entries that readers are using stay
			// in place.
			seg.unsavedIndex = append([]indexEntry(nil), seg.unsavedIndex[saved:]...)
			seg.inMetadata = sealed
		})
	}
	b.set(partitionKey(keyState, p.topic.id, p.index), p.state(synced).encode())
	p.saveProducers(b)
	p.saveTransactions(b, synced)
	return true
}

// saveIndex adds the unsaved index entries of a segment to a batch.
func (p *partition) saveIndex(b *batch, seg *segment) {
	for _, e := range seg.unsavedIndex {
		b.set(numberKey(keyIndex, p.topic.id, p.index, e.offset), e.encode(seg.id()))
	}
}

// state returns the partition's offsets and the size of its active segment, which tell recovery up
// to where the log is known to be valid. With storage.sync (p.syncWrites), they cover only the
// records that are synced and visible to readers. The caller holds p.mu.
func (p *partition) state(synced bool) partitionState {
	// active is the base offset of the active segment, and maxTime its largest timestamp. Both stay
	// -1 if there is no active segment. The records below the offset durable are known to be on disk.
	v := partitionState{
		start: p.start, next: p.next, active: -1, maxTime: -1, durable: p.syncedBelow,
		synced: synced || p.syncWrites,
	}
	if seg := p.last(); seg != nil && !seg.sealed {
		v.active, v.size, v.maxTime, v.created = seg.base, seg.size, seg.maxTime, seg.created
		if p.syncWrites {
			v.next, v.size, v.maxTime = p.highWatermark, seg.visibleSize, seg.visibleMaxTime
		}
	}
	// Recovery assumes that a sealed segment is entirely on disk if it begins below v.durable, and
	// does not check it. So if v.durable falls inside a sealed segment, lower it to the segment's
	// base offset. Recovery, also that of earlier releases, then checks the segment.
	if len(p.segments) > 0 {
		if seg := p.segments[p.segmentIndexFor(p.syncedBelow)]; seg.sealed && seg.holds(p.syncedBelow) {
			v.durable = seg.base
		}
	}
	return v
}
