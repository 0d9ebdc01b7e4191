package embedded

import (
	"cmp"
	"context"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/record"
	"github.com/iggykafka/gateway/internal/common/conditional"
)

type conditionalAppender = conditional.Appender

// appendAt is the store's conditional.Appender.
func (s *Store) appendAt(ctx context.Context, a conditional.Append) error {
	return s.appendAll(ctx, 1, func(int) (backend.Appended, *pendingSync) {
		p, err := s.topics.partition(a.Partition)
		if err == nil {
			err = cmp.Or(ctx.Err(), p.topic.checkSource(""), s.disk.room())
		}
		if err != nil {
			return refused(err), nil
		}
		return p.appendAt(&a.Batch, a.End)
	})[0].Err
}

// appendAt appends a batch if the log ends at end. Otherwise it returns the sync after which the
// caller can read the records that came first.
func (p *partition) appendAt(b *record.Batch, end int64) (backend.Appended, *pendingSync) {
	p.w.Lock()
	defer p.w.Unlock()
	if err := p.checkUsable(); err != nil {
		return refused(err), nil
	}
	if err := conditional.CheckEnd(end, p.next); err != nil {
		return refused(err), p.needsSync(p.last())
	}
	if err := p.dir.space.take(int64(len(b.Bytes))); err != nil {
		return refused(err), nil
	}
	return p.appendBatch(b, p.clock.ms())
}
