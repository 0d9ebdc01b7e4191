package partition

import (
	"context"
	"sync/atomic"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/metastore"
	"github.com/iggykafka/gateway/core/backend/iggy/journal"
)

// envelopes counts a topic's records that were stored in an envelope. Native clients do not
// get their value as the payload.
type envelopes struct {
	count atomic.Int64
	// marked is true once the topic has metastore.KeyEnvelopes, or while that is being stored.
	marked atomic.Bool
}

// Envelopes returns the number of records that this process has stored in an envelope.
func (t *Topic) Envelopes() int64 { return t.stats.envelopes.count.Load() }

// add counts stored records, and marks the topic in the journal for doctor. Producers
// do not wait for that. After an error, the next such record tries again.
func (e *envelopes) add(p *identity, n int) {
	if n == 0 {
		return
	}
	if e.count.Add(int64(n)); e.marked.Swap(true) {
		return
	}
	key := metastore.TopicKey(metastore.KeyEnvelopes, p.id.Topic)
	if _, ok := p.env.Meta.Get(key); ok {
		return
	}
	p.env.Tasks.Go(func(ctx context.Context) {
		err := p.env.Meta.Amend(ctx, func() []journal.Change {
			if p.deleted() {
				return nil
			}
			return []journal.Change{{Key: key, Value: []byte{1}}}
		})
		e.marked.Store(err == nil)
	})
}
