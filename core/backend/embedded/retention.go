package embedded

import "github.com/iggykafka/gateway/core/topicconfig"

// retention removes records from the front of the logs, for retention.ms,
// retention.bytes and DeleteRecords.
type retention struct {
	*logStorage
	topics *topicTable
}

// apply enforces the retention of all topics, and expires idle producers.
func (r *retention) apply() {
	if r.meta.failure() != nil {
		return
	}
	topics := r.topics.all()
	now := r.clock.ms()
	for _, t := range topics {
		cfg := t.info.Load().Config
		for _, p := range *t.partitions.Load() {
			if err := r.applyTo(p, cfg, now); err != nil {
				p.logger().Warn("retention failed; will retry", errorField(err))
			}
		}
	}
}

// applyTo drops whole segments from the front of the log. That includes the
// active segment, if all of its records have expired or are below the log start
// offset.
func (r *retention) applyTo(p *partition, cfg topicconfig.Config, now int64) error {
	// Holding checkpoints.saving excludes a concurrent checkpoint, which saves the partition's state
	// in the metadata store. p.w serializes writes to the partition, and p.mu, taken below, guards
	// the state that readers use.
	r.checkpoints.saving.Lock()
	defer r.checkpoints.saving.Unlock()
	p.w.Lock()
	defer p.w.Unlock()
	if p.producers != nil && p.producers.Len() > 0 {
		p.producers.Expire(now, r.producerExpiration)
		if len(p.producers.forgotten) > 0 { // expired producers, which the next checkpoint deletes
			r.checkpoints.markDirty(p, 0) // schedules a checkpoint; 0 bytes were appended
		}
	}
	p.expireTxnProducers(now, r.producerExpiration)
	p.mu.Lock()
	old := p.removeOldest(p.countDroppable(cfg, now))
	p.mu.Unlock()
	if len(old) == 0 { // retry any deletions that failed earlier
		return r.remover.removeDropped(p.pendingDeletes)
	}
	return p.dropSegments(old)
}

// countDroppable returns the number of leading segments that can be dropped. The
// caller holds p.mu.
func (p *partition) countDroppable(cfg topicconfig.Config, now int64) int {
	if p.checkUsableLocked() != nil {
		return 0
	}
	total := sizeOf(p.segments)
	for i, g := range p.segments {
		tooOld := cfg.RetentionMs >= 0 && now-g.lastTimestamp() > cfg.RetentionMs
		overSize := cfg.RetentionBytes >= 0 && total-g.size >= cfg.RetentionBytes
		// Retention does not apply to a mirror, a copy of another cluster's topic. Its log start
		// offset follows that of the original.
		due := cfg.Delete && cfg.MirrorSource == "" && (tooOld || overSize) || p.belowStart(g)
		if !due || !g.droppable() {
			return i
		}
		total -= g.size
	}
	return len(p.segments)
}

// dropSegments deletes segments that removeOldest has removed from the log. The caller holds p.w.
// It first replaces their metadata with deletion markers, and only then deletes the files. A crash
// in between leaves marked files, which the next start deletes. It never leaves metadata that lists
// a deleted file.
func (p *partition) dropSegments(old []*segment) error {
	id := p.topic.id
	b := p.meta.batch()
	for _, g := range old {
		p.files.drop(&g.slot) // closes the segment's file once no reader uses it
		b.set(droppedKey(id, p.index, g.base, g.generation), nil)
	}
	// The log start offset may be inside the first remaining segment, whose keys
	// must stay.
	end := old[len(old)-1].next
	for _, kind := range []byte{keySegment, keyCompacted, keyIndex} {
		b.clear(numberKey(kind, id, p.index, old[0].base), numberKey(kind, id, p.index, end))
	}
	if b.err != nil {
		// The metadata still lists segments that are no longer in the log.
		p.meta.fail(b.err)
		return b.err
	}
	// Add a checkpoint to the batch; false means that the log may have unsynced writes. This call
	// marks the partition's changes as saved, so the function must not return before the commit.
	p.addCheckpointLocked(b, false)
	if err := b.commit(durable); err != nil {
		return err
	}
	// pendingDeletes maps each file that is still to be deleted to the key of its deletion marker.
	// removeDropped deletes the files, and then their markers.
	if p.pendingDeletes == nil {
		p.pendingDeletes = map[string][]byte{}
	}
	for _, g := range old {
		p.pendingDeletes[g.name] = droppedKey(id, p.index, g.base, g.generation)
	}
	return p.remover.removeDropped(p.pendingDeletes)
}
