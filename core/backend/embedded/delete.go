package embedded

import (
	"github.com/google/uuid"
	"go.uber.org/zap"
)

func (a *topicAdmin) delete(id uuid.UUID) error { return a.changeTopic(id, a.deleteTopic) }

func (a *topicAdmin) deleteTopic(t *topic) error {
	if err := a.retireTopic(t); err != nil {
		return err
	}
	if err := a.remover.removeTopic(t.id); err != nil {
		a.log.Warn("cannot delete the files of a deleted topic; will retry at the next start",
			zap.String("topic", t.name), zap.String("dir", t.dir), cause(err))
	}
	return nil
}

// retireTopic removes a topic's keys and closes its partitions. A checkpoint in between would
// write keys again.
func (a *topicAdmin) retireTopic(t *topic) error {
	a.checkpoints.saving.Lock()
	defer a.checkpoints.saving.Unlock()
	a.topics.committing.Lock()
	err := a.forgetTopic(t)
	if err == nil {
		a.topics.remove(t)
	}
	a.topics.committing.Unlock()
	if err != nil {
		return err
	}
	a.partitions -= len(*t.partitions.Load())
	for _, p := range *t.partitions.Load() {
		p.w.Lock() // an append that has begun ends first
		p.mu.Lock()
		p.gone = true
		for _, g := range p.segments {
			a.files.drop(&g.slot)
		}
		p.watchers.Wake()
		p.mu.Unlock()
		p.w.Unlock()
	}
	return nil
}

// forgetTopic removes all keys of a topic in one step.
func (a *topicAdmin) forgetTopic(t *topic) error {
	groups, err := offsetGroups(a.meta)
	if err != nil {
		return err
	}
	b := a.meta.batch()
	b.set(topicKey(keyDoomed, t.id), nil)
	b.delete(topicKey(keyTopic, t.id))
	for _, kind := range []byte{keyState, keyStart, keySegment, keyCompacted, keyClean, keyDropped, keyIndex, keyProducer, keyTransactions, keyAborted} {
		b.clearPrefix(topicKey(kind, t.id))
	}
	for _, group := range groups {
		b.clearPrefix(append(groupKey(group), t.id[:]...))
	}
	return b.commit(durable)
}
