package writer

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/base"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/bounds"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/format"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/recovery"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/stored"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/txn"
	"github.com/iggykafka/gateway/core/backend/iggy/message"
	"github.com/iggykafka/gateway/core/backend/producerstate"
	"github.com/iggykafka/gateway/core/record"
	"github.com/iggykafka/gateway/internal/storage"
)

// expiryInterval is the time between two removals of idle producers.
const expiryInterval = 10 * time.Minute

var errNoOffsets = fmt.Errorf("%w: the partition has no offsets left, because a native Iggy client has imitated a batch", backend.ErrStorage)

// appendState is the writer's view of the log: where the next batch goes, and what its
// producers have stored. It belongs to the writer's goroutine.
//
// Invariant: table covers every batch before the position recovered, except those that tail has
// not read yet. A batch is judged only when that suffices for its verdict.
type appendState struct {
	*Shared
	bounds        Bounds
	history       *bounds.History
	skew          *bounds.Skew
	txns          *txn.Index
	scanner       *stored.Scanner
	format        format.Format
	bases         *base.Store
	issued        ProducerIDs
	checkLast     func(ctx context.Context, last message.Position) error // recovery.Method.CheckLastMessage
	admitImported func(*request, *pending) error

	// next is the expected end of the log. It is synced if the server has answered every
	// request since it was read.
	next   message.Mark
	synced bool
	// used is true once next has been synced.
	used bool
	// foreign is true if another client has written since our messages were last read back.
	foreign bool

	table     producerstate.Table
	recovered message.Position // -1 if table covers nothing
	tail      tailReader
	unsaved   unsavedProducers
	expiredAt time.Time
	// truncations is the number of accepted truncations that table reflects.
	truncations int
	// inherited is true while the log cannot have a producer id that this gateway has issued.
	inherited bool
}

// sync takes over an end of the log, which was read after the given number of truncations.
func (s *appendState) sync(end message.Mark, truncations int) {
	// Lost records take their producers' state with them, even if native clients have refilled the log.
	if end.Position < s.recovered || truncations != s.truncations {
		s.forgetProducers()
		s.truncations = truncations
	}
	if s.tail.holeBefore > 0 {
		if h, ok := s.scanner.Hidden.Holes.At(s.tail.hole.First); !ok || h.Accepted {
			s.forgetProducers() // the tail has to be read again
		}
	}
	s.foreign = s.foreign || end.Position > s.next.Position
	if !s.synced || s.format.Conditional() && end.Offset != s.next.Offset {
		s.synced, s.used, s.next = true, true, end
	}
	s.advance(end) // only native clients, which have no producer state, can have written
}

// advance moves next over records that need no recovery.
func (s *appendState) advance(end message.Mark) {
	if s.recovered == s.next.Position {
		s.recovered = end.Position
	}
	s.next = end
}

// Resync makes the next attempt read the log's end again.
func (s *appendState) Resync() { s.synced = false }

// Reset makes the next attempt read the log's end and its producers again.
func (s *appendState) Reset() {
	s.forgetProducers()
	s.synced = false
}

func (s *appendState) forgetProducers() {
	s.table = producerstate.Table{Pinned: s.txns.InTransaction, Changed: s.noteUnsaved, Forgot: s.unsaved.forget}
	s.recovered, s.tail = -1, tailReader{}
}

// plan judges batches in order, each as if the earlier ones were stored.
// A verdict that depends on none of them is delivered at once.
func (s *appendState) plan(batches []*pending) *request {
	now := s.Now()
	r := &request{
		Request: recovery.Request{Base: s.next.Position, Foreign: s.foreign, Conditional: s.format.Conditional()},
		first:   s.next, next: s.next, draft: s.table.Draft(s.next.Offset), batches: make([]*pending, 0, len(batches)),
	}
	ms, expiration := now.UnixMilli(), s.ProducerExpiration.Milliseconds()
	if now.Sub(s.expiredAt) > expiryInterval {
		s.expiredAt = now
		s.table.Expire(ms, expiration)
	}
	history := s.history.Get()
	for i, b := range batches {
		b.verdict = verdict{position: i}
		if offset, duplicate, drafted, err := s.judge(r, b, ms, expiration); duplicate || err != nil {
			b.verdict.offset, b.verdict.err = offset, err
			if drafted {
				r.dependent = append(r.dependent, b)
			} else {
				b.resolve(b.verdict.result(s.bounds.Visible().Start))
			}
			continue
		}
		b.stamp(ms)
		b.batch.SetBaseOffset(r.next.Offset)
		b.batch.SetLeaderEpoch(history.At(b.batch.LastOffset()))
		if b.batch.ProducerID >= 0 {
			r.draft.Add(&b.batch, ms, expiration)
		}
		b.run, r.next = s.format.Place(b.run, &b.batch, r.next)
		r.batches, r.Runs = append(r.batches, b), append(r.Runs, b.run)
	}
	r.End, r.Awaited = r.next.Position, func() bool { return r.batches[0].awaited() }
	return r
}

// judge applies the rules for idempotent and transactional producers to the next batch of a
// request. For a duplicate it returns the offset of the original. drafted is true if the
// result depends on the request's earlier batches.
func (s *appendState) judge(r *request, b *pending, now, expiration int64) (offset int64, duplicate, drafted bool, err error) {
	if r.next.Offset >= math.MaxInt64-int64(max(b.batch.LastOffsetDelta, 0)) {
		return 0, false, len(r.batches) > 0, errNoOffsets
	}
	if b.imported != nil {
		return 0, false, len(r.batches) > 0, s.admitImported(r, b)
	}
	if b.expectedEnd != nil {
		return 0, false, len(r.batches) > 0, storage.CheckEnd(*b.expectedEnd, r.next.Offset)
	}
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
		if !duplicate && (!sequenced || errors.Is(err, backend.ErrOutOfOrderSequence)) && s.mayBeInHole(b) {
			err = s.scanner.Stored.HoleError(s.tail.hole)
		}
	}
	fenced, err := s.txns.Admit(&b.batch, b.marker, b.guard, sequenced, duplicate, err, now)
	if fenced {
		return 0, false, false, err
	}
	return offset, duplicate, drafted, err
}

// storedPart returns the messages of a batch that have the sequences of its producer's last
// stored batch, and the offset of that one. It returns none unless they are a proper part.
func (s *appendState) storedPart(b *pending) (messages []message.Message, base message.Position) {
	if b.batch.ProducerID < 0 {
		return nil, 0
	}
	producer := s.table.Get(b.batch.ProducerID)
	if producer == nil || producer.Epoch != b.batch.ProducerEpoch {
		return nil, 0
	}
	sent := producer.Sent()
	last := sent[len(sent)-1]
	first := (int64(last.First) - int64(b.batch.BaseSequence)) & math.MaxInt32
	next := first + (int64(last.Last)-int64(last.First))&math.MaxInt32 + 1
	if count := int64(len(b.run.Entries)); next > count || next-first == count {
		return nil, 0
	}
	return b.run.Messages()[first:next], message.Position(last.Offset) // only the record format stores parts
}

// request is one send, and the batches whose results depend on it.
type request struct {
	recovery.Request
	first, next message.Mark // where it is planned
	batches     []*pending   // to be stored
	dependent   []*pending   // duplicates or rejections, provided that batches are stored
	draft       *producerstate.Draft
}

// unresolved returns the batches that have no result yet, in the order of their arrival.
func (r *request) unresolved() []*pending {
	all := slices.Concat(r.batches, r.dependent)
	slices.SortStableFunc(all, func(a, b *pending) int { return a.verdict.position - b.verdict.position })
	return all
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
