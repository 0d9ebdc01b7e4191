package partition

import (
	"context"
	"slices"
	"time"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/producerstate"
)

// expiryInterval is the time between two removals of idle producers.
const expiryInterval = 10 * time.Minute

// appendState is the writer's view of the log: where the next batch goes, and what its
// producers have stored. It belongs to the writer's goroutine.
//
// Invariant: table covers every batch before the offset recovered, except those that tail has
// not read yet. A batch is judged only when that suffices for its verdict.
type appendState struct {
	*identity
	bounds  *logBounds
	txns    *txnIndex
	scanner *scanner
	torn    *tornWrites

	// next is the expected log end offset. It is synced if the server has answered every
	// request since it was read.
	next   int64
	synced bool
	// foreign is true if another client has written since our messages were last read back.
	foreign bool

	table     producerstate.Table
	recovered int64 // -1 if table covers nothing
	tail      tailReader
	expiredAt time.Time
	// truncations is the number of accepted truncations that table reflects.
	truncations int
	// inherited is true while the log cannot have a producer id that this gateway has issued.
	inherited bool
}

// sync takes over a log end offset, which was read after the given number of truncations.
func (s *appendState) sync(end int64, truncations int) {
	// Lost records take their producers' state with them, even if native clients have refilled the log.
	if end < s.recovered || truncations != s.truncations {
		s.forgetProducers()
		s.truncations = truncations
	}
	s.foreign = s.foreign || end > s.next
	if !s.synced {
		s.synced, s.next = true, end
	}
	s.advance(end) // only native clients, which have no producer state, can have written
}

// advance moves next over records that need no recovery.
func (s *appendState) advance(end int64) {
	if s.recovered == s.next {
		s.recovered = end
	}
	s.next = end
}

// reset makes the next attempt read the log's end and its producers again.
func (s *appendState) reset() {
	s.forgetProducers()
	s.synced = false
}

func (s *appendState) forgetProducers() {
	s.table, s.recovered = producerstate.Table{Pinned: s.txns.inTransaction}, -1
}

// plan judges batches in order, each as if the earlier ones were stored.
// A verdict that depends on none of them is delivered at once.
func (s *appendState) plan(batches []*pending) *request {
	now := s.env.Now()
	r := &request{base: s.next, draft: s.table.Draft(s.next), batches: make([]*pending, 0, len(batches))}
	ms, expiration := now.UnixMilli(), s.env.cfg.ProducerExpiration.Milliseconds()
	if now.Sub(s.expiredAt) > expiryInterval {
		s.expiredAt = now
		s.table.Expire(ms, expiration)
	}
	for i, b := range batches {
		b.verdict = verdict{position: i}
		if offset, duplicate, drafted, err := s.judge(r, b, ms, expiration); duplicate || err != nil {
			b.verdict.offset, b.verdict.err = offset, err
			if drafted {
				r.dependent = append(r.dependent, b)
			} else {
				b.resolve(b.verdict.result(s.bounds.visible().Start))
			}
			continue
		}
		b.stamp(ms)
		b.batch.SetBaseOffset(r.base + r.count)
		if b.batch.ProducerID >= 0 {
			r.draft.Add(&b.batch, ms, expiration)
		}
		r.count += int64(b.batch.Count)
		r.batches = append(r.batches, b)
	}
	return r
}

// judge applies the rules for idempotent and transactional producers to the next batch of a
// request. For a duplicate it returns the offset of the original. drafted is true if the
// result depends on the request's earlier batches.
func (s *appendState) judge(r *request, b *pending, now, expiration int64) (offset int64, duplicate, drafted bool, err error) {
	id := b.batch.ProducerID
	if id < 0 && !b.transactional() && !b.batch.Control() {
		return 0, false, false, nil
	}
	var sequenced bool
	if id >= 0 && b.marker == nil {
		offset, duplicate, drafted, err = r.draft.CheckSkipping(&b.batch, b.guard.Skipped, now, expiration)
		if sequenced = drafted || s.table.Knows(id, now, expiration); b.follows && !sequenced {
			err = backend.ErrOutOfOrderSequence // it would overtake the batch that failed before it
		}
	}
	fenced, err := s.txns.admit(b, sequenced, duplicate, err, now)
	if fenced {
		return 0, false, false, err
	}
	return offset, duplicate, drafted, err
}

// DescribeProducers implements backend.Logs. It waits for the send in flight, and
// reads the part of the log's tail that no batch has needed yet.
func (p *Partition) DescribeProducers(ctx context.Context) ([]backend.ProducerState, error) {
	query := make(producerQuery, 1)
	if err := p.writer.queue.pushQuery(query); err != nil {
		return nil, err
	}
	select {
	case result := <-query:
		return result.producers, result.err
	case <-ctx.Done():
		p.writer.queue.withdrawQuery(query)
		return nil, ctx.Err()
	}
}

// answer answers producer queries.
func (w *writer) answer(ctx context.Context, queries []producerQuery) {
	if len(queries) == 0 {
		return
	}
	err := w.prepare(ctx, nil)
	if err == nil {
		err = w.state.recoverProducers(ctx, func() bool { return true })
	}
	var producers []backend.ProducerState
	if err == nil {
		producers = w.state.table.Describe(w.env.Now().UnixMilli(), w.env.cfg.ProducerExpiration.Milliseconds())
	}
	for _, query := range queries {
		query <- producerResult{slices.Clone(producers), err}
	}
}
