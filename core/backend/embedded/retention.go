package embedded

import "github.com/iggykafka/gateway/core/topicconfig"

// retention removes records from the front of the logs: those that the topics' configs let go,
// and those that a client deletes.
type retention struct {
	*logStorage
	topics *topicTable
}

// apply drops what the topics' retention lets go, and forgets idle producers.
func (r *retention) apply() {
	if r.meta.failure() != nil {
		return
	}
	topics := r.topics.all()
	now := r.clock.ms()
	for _, t := range topics {
		cfg := t.info.Load().Config
		for _, p := range *t.partitions.Load() {
			if err := r.retain(p, cfg, now); err != nil {
				p.logger().Warn("retention failed; will retry", cause(err))
			}
		}
	}
}

// retain drops whole segments from the front of the log, the present one
// included when all of it has had its time or lies below the log start.
func (r *retention) retain(p *partition, cfg topicconfig.Config, now int64) error {
	r.checkpoints.saving.Lock()
	defer r.checkpoints.saving.Unlock()
	p.w.Lock()
	defer p.w.Unlock()
	if p.producers != nil && p.producers.Len() > 0 {
		p.producers.Expire(now, r.producerExpiration)
		if len(p.producers.forgotten) > 0 {
			r.checkpoints.note(p, 0)
		}
	}
	p.expireTransactional(now, r.producerExpiration)
	p.mu.Lock()
	old := p.cutFront(p.expired(cfg, now))
	p.mu.Unlock()
	if len(old) == 0 {
		return r.remover.removeDropped(p.undeleted)
	}
	return p.dropSegments(old)
}

// expired is how many segments may go; mu is held.
func (p *partition) expired(cfg topicconfig.Config, now int64) int {
	if p.usable() != nil {
		return 0
	}
	total := sizeOf(p.segments)
	for i, g := range p.segments {
		old := cfg.RetentionMs >= 0 && now-g.stamp() > cfg.RetentionMs
		large := cfg.RetentionBytes >= 0 && total-g.size >= cfg.RetentionBytes
		goes := cfg.Delete && cfg.MirrorSource == "" && (old || large) || p.passed(g)
		if !goes || !g.droppable() {
			return i
		}
		total -= g.size
	}
	return len(p.segments)
}

// dropSegments removes segments before the new log start, which are no longer
// part of the log: first from the metadata, so that a crash leaves files too
// many, never too few, and a note of those; w is held.
func (p *partition) dropSegments(old []*segment) error {
	id := p.topic.id
	b := p.meta.batch()
	for _, g := range old {
		p.files.drop(&g.slot)
		b.set(droppedKey(id, p.index, g.base, g.generation), nil)
	}
	// The log may start inside the first segment that stays.
	end := old[len(old)-1].next
	for _, kind := range []byte{keySegment, keyCompacted, keyIndex} {
		b.clear(numberKey(kind, id, p.index, old[0].base), numberKey(kind, id, p.index, end))
	}
	if b.err != nil {
		// The metadata still has segments that the log has lost.
		p.meta.fail(b.err)
		return b.err
	}
	p.saveHeld(b, false) // it forgets what it adds, so the batch must be committed
	if err := b.commit(durable); err != nil {
		return err
	}
	if p.undeleted == nil {
		p.undeleted = map[string][]byte{}
	}
	for _, g := range old {
		p.undeleted[g.name] = droppedKey(id, p.index, g.base, g.generation)
	}
	return p.remover.removeDropped(p.undeleted)
}
