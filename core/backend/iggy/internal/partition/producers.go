package partition

import (
	"context"
	"slices"
	"time"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/message"
	"github.com/iggykafka/gateway/core/backend/producerstate"
)

// expiryInterval is the time between two removals of idle producers.
const expiryInterval = 10 * time.Minute

// request is one send, and the batches whose results depend on it.
type request struct {
	batches   []*pending // to be stored
	dependent []*pending // duplicates or rejections, provided that batches are stored
	messages  []message.Message
	base      int64 // the expected offset of the first message
	count     int64 // of the messages
	draft     *producerstate.Draft
}

// collectMessages sets the request's messages.
func (r *request) collectMessages() {
	r.messages = r.batches[0].messages
	if len(r.batches) == 1 {
		return
	}
	// The slice is not pooled, because an abandoned connection may still read it.
	r.messages = make([]message.Message, 0, r.count)
	for _, b := range r.batches {
		r.messages = append(r.messages, b.messages...)
	}
}

// unresolved returns the batches that have no result yet, in the order of their arrival.
func (r *request) unresolved() []*pending {
	all := slices.Concat(r.batches, r.dependent)
	slices.SortStableFunc(all, func(a, b *pending) int { return a.verdict.position - b.verdict.position })
	return all
}

// scanFunc is Partition.Scan or Partition.scanBackward.
type scanFunc func(ctx context.Context, from, to int64, visit func(*message.Message) bool) error

// find searches what was appended since the request was planned. It returns the offset of
// the request's first message, or -1.
func (r *request) find(ctx context.Context, scan scanFunc, end int64) (int64, error) {
	index := make(map[message.ID]int64, len(r.messages))
	for i := range r.messages {
		index[r.messages[i].Header.Id] = int64(i)
	}
	base := int64(-1)
	err := scan(ctx, min(r.base, end), end, func(m *message.Message) bool {
		i, ours := index[m.Header.Id]
		if ours {
			base = offsetOf(m) - i
		}
		return !ours
	})
	return base, err
}

// verdict is the result of a batch that is not stored: a rejection, or a duplicate.
type verdict struct {
	position int // among the batches of the attempt
	err      error
	offset   int64 // of the duplicate's original
}

// shifted returns the verdict for a request that was stored at base instead of expected.
func (v verdict) shifted(expected, base int64) verdict {
	if v.offset >= expected {
		v.offset += base - expected
	}
	return v
}

func (v verdict) result(logStart int64) backend.Appended {
	if v.err != nil {
		return NotAppended(v.err)
	}
	return backend.Appended{BaseOffset: v.offset, LogStart: logStart, AppendTime: -1, Duplicate: true}
}

// plan judges batches in order, each as if the earlier ones were stored.
// A verdict that depends on none of them is delivered at once.
func (w *writer) plan(batches []*pending) *request {
	now := w.env.Now()
	r := &request{base: w.next, draft: w.producers.Draft(w.next), batches: make([]*pending, 0, len(batches))}
	ms, expiration := now.UnixMilli(), w.env.cfg.ProducerExpiration.Milliseconds()
	if now.Sub(w.expiredAt) > expiryInterval {
		w.expiredAt = now
		w.producers.Expire(ms, expiration)
	}
	for i, b := range batches {
		b.verdict = verdict{position: i}
		if offset, duplicate, drafted, err := w.judge(r, b, ms, expiration); duplicate || err != nil {
			b.verdict.offset, b.verdict.err = offset, err
			if drafted {
				r.dependent = append(r.dependent, b)
			} else {
				b.resolve(b.verdict.result(w.p.CachedBounds().Start))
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

// stamp sets a batch's log append time when it is first sent, so that times follow the
// order of the log.
func (b *pending) stamp(ms int64) {
	if !b.batch.LogAppendTime() || b.stamped {
		return
	}
	b.stamped = true
	b.batch.SetLogAppendTime(ms)
	for i := range b.messages {
		b.messages[i].Header.OriginTimestamp = uint64(ms) * 1000
	}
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
		err = w.recoverProducers(ctx, func() bool { return true })
	}
	var producers []backend.ProducerState
	if err == nil {
		producers = w.producers.Describe(w.env.Now().UnixMilli(), w.env.cfg.ProducerExpiration.Milliseconds())
	}
	for _, query := range queries {
		query <- producerResult{slices.Clone(producers), err}
	}
}
