package partition

import (
	"context"
	"slices"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/message"
	"github.com/iggykafka/gateway/core/backend/producerstate"
	"github.com/iggykafka/gateway/core/record"
)

// request is one send, and the batches whose results depend on it.
type request struct {
	batches   []*pending // to be stored
	dependent []*pending // duplicates or rejections, provided that batches are stored
	base      int64      // the expected offset of the first message
	count     int64      // of the messages
	draft     *producerstate.Draft
}

// placement is where the messages of a request are in the log.
type placement struct {
	base int64 // the offset of the first message, or -1 if they are not stored
	end  int64 // of the log
}

// messages decodes the request's messages, to compare them with the log.
func (r *request) messages() (all []message.Message) {
	for _, b := range r.batches {
		all = append(all, b.run.Messages()...)
	}
	return all
}

// unresolved returns the batches that have no result yet, in the order of their arrival.
func (r *request) unresolved() []*pending {
	all := slices.Concat(r.batches, r.dependent)
	slices.SortStableFunc(all, func(a, b *pending) int { return a.verdict.position - b.verdict.position })
	return all
}

// scanFunc is scanner.Scan or scanner.scanBackward.
type scanFunc func(ctx context.Context, from, to int64, visit func(*message.Message) bool) error

// find searches what was appended since the request was planned. It returns the offset of
// the request's first message, or -1.
func (r *request) find(ctx context.Context, scan scanFunc, end int64) (int64, error) {
	index := make(map[message.ID]int64, r.count)
	next := int64(0)
	for _, b := range r.batches {
		for i := range b.run.Entries {
			index[b.run.ID(i)], next = next, next+1
		}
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

// independent returns how many of the first batches can share a request. The index judges
// each as if the others were not there. That is right only while a producer's entries are
// batches of one kind and epoch.
func independent(batches []*pending) int {
	if len(batches) == 1 || !slices.ContainsFunc(batches, (*pending).transactional) {
		return len(batches)
	}
	firsts := make(map[int64]*record.Batch, len(batches))
	for i, next := range batches {
		b := &next.batch
		switch first := firsts[b.ProducerID]; {
		case first == nil:
			firsts[b.ProducerID] = b
		case first.Control() || b.Control() || first.Transactional() != b.Transactional() || first.ProducerEpoch != b.ProducerEpoch:
			return i
		}
	}
	return len(batches)
}

// stamp sets a batch's log append time when it is first sent, so that times follow the
// order of the log.
func (b *pending) stamp(ms int64) {
	if !b.batch.LogAppendTime() || b.stamped {
		return
	}
	b.stamped = true
	b.batch.SetLogAppendTime(ms)
	b.run.SetAppendTime(ms)
}
