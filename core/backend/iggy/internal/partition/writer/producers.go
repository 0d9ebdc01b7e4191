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

// This file decides which batches go into a send, and at which offsets. Writer.attempt (writer.go) first brings the
// appendState up to date with observeLogEnd and recoverProducers (rebuild.go), and then calls plan. To judge a batch is
// to make a Kafka broker's checks: of its producer epoch, its sequence number and its transaction.
//
// Say that a producer has stored the sequence numbers 0 to 9. A batch that begins with 10 is sent. A retry of its last
// batch is answered with the original offset, and a batch that begins with 20 is rejected. Neither of those is sent.

// expiryInterval is the time between two removals of idle producers.
const expiryInterval = 10 * time.Minute

// errNoOffsets is for a batch whose offsets would overflow. Only a forged message can bring a log that far.
var errNoOffsets = fmt.Errorf("%w: the partition has no offsets left, because a native Iggy client has imitated a batch", backend.ErrStorage)

// appendState is the writer's view of the log: where the next batch goes, and what each producer has stored. Only the
// writer's goroutine uses it.
//
// Invariant: the producer table reflects the log up to the position s.tableEnd, except for the older batches that
// s.tail has not read yet. The writer judges a batch only when those unread batches cannot change the result.
type appendState struct {
	*Shared
	bounds           Bounds
	leaderEpochs     *bounds.History
	timestampSkew    *bounds.Skew // how far record timestamps have been ahead of the server's clock
	txns             *txn.Index
	scanner          *stored.Scanner
	format           format.Format
	bases            *base.Store
	producerIDs      ProducerIDs
	checkLastMessage func(ctx context.Context, last message.Position) error
	// admitImported is Writer.admitImported (import.go), which judge calls for an imported batch.
	admitImported func(*request, *pendingBatch) error

	// logEnd is where the writer expects the log to end. endTrusted is false at first, and after a fault that may have
	// made logEnd wrong. The following attempt must then read the end again.
	logEnd     message.Mark
	endTrusted bool
	// hasReadEnd is true once endTrusted has been true, and stays so.
	hasReadEnd bool
	// nativeClientWrote is true if a native client has written since the writer last found its own messages at the
	// log's end. recovery.Sender then does not assume that a send got its planned position.
	nativeClientWrote bool

	// table has each producer's epoch and last batches. tail reads older batches into it on demand (rebuild.go), and
	// unsaved has the producers that may have to be saved in the journal (saved.go).
	table producerstate.Table
	// tableEnd is the position up to which table follows the log.
	tableEnd     message.Position // -1 if table covers nothing
	tail         tailReader
	unsaved      unsavedProducers
	lastExpiryAt time.Time // when idle producers were last removed
	// truncationCount is the number of accepted truncations that table reflects.
	truncationCount int
	// logPredatesIssuedIDs is true if the log cannot have a batch with a producer ID that this gateway has issued, so
	// that the writer need not search for one. It starts as true if the gateway had issued no ID when it created the
	// writer. extendTableToEnd (rebuild.go) hands it on to the first tailReader and clears it, before any such batch is
	// sent.
	logPredatesIssuedIDs bool
}

// observeLogEnd sets s.logEnd to end, which the caller has just found after truncationCount truncations of the log. If
// the table may no longer match the log, observeLogEnd empties it.
func (s *appendState) observeLogEnd(end message.Mark, truncationCount int) {
	// Lost records take their producers' state with them, even if native clients have refilled the log.
	if end.Position < s.tableEnd || truncationCount != s.truncationCount {
		s.forgetProducers()
		s.truncationCount = truncationCount
	}
	// If the table was rebuilt around a hole, it lacks the batches in there. It has to be rebuilt once the hole is
	// readable again, and so no longer exists, or once its loss is accepted.
	if s.tail.metHole() {
		hole, exists := s.scanner.Hidden.Holes.At(s.tail.lastHole.First)
		if !exists || hole.Accepted {
			s.forgetProducers()
		}
	}
	if end.Position > s.logEnd.Position {
		s.nativeClientWrote = true // the log is longer than the writer has left it
	}
	// s.logEnd always becomes end. Whether s.tableEnd moves with it depends on what the log may have gained:
	//   - If the old end is not trusted, the log may have batches that the table lacks. s.tableEnd stays behind, so that
	//     recoverProducers reads them.
	//   - The same holds if the end offset has moved in the batch format, because native messages take no offsets there.
	//   - Otherwise any new messages are a native client's. They have no producer state, so s.tableEnd passes them.
	unknownBatches := s.format.IsBatchFormat() && end.Offset != s.logEnd.Offset
	if !s.endTrusted || unknownBatches {
		s.endTrusted, s.hasReadEnd = true, true
		s.logEnd = end // unlike advanceLogEnd, this leaves s.tableEnd where it is
	}
	s.advanceLogEnd(end) // changes nothing if s.logEnd was just set
}

// advanceLogEnd moves s.logEnd to end. The messages between them must be in the table already, or be a native client's.
// So if the table reached the old end, it also reaches the new one, and s.tableEnd moves along.
func (s *appendState) advanceLogEnd(end message.Mark) {
	if s.tableEnd == s.logEnd.Position {
		s.tableEnd = end.Position
	}
	s.logEnd = end
}

// ForgetEnd makes the next attempt read the log's end again.
func (s *appendState) ForgetEnd() { s.endTrusted = false }

// ForgetEndAndProducers makes the next attempt read the log's end and its producers again.
func (s *appendState) ForgetEndAndProducers() {
	s.forgetProducers()
	s.endTrusted = false
}

// forgetProducers empties the producer state, so that it is rebuilt from the log when a batch needs it. The new table
// never expires a producer with an open transaction (Pinned), and reports its changes to s.unsaved (Changed, Forgot).
func (s *appendState) forgetProducers() {
	s.table = producerstate.Table{Pinned: s.txns.InTransaction, Changed: s.noteUnsaved, Forgot: s.unsaved.forget}
	s.tableEnd = -1
	s.tail = tailReader{}
}

// plan builds the request for the next send. It judges the batches in order, each as if the earlier ones were already
// stored, and leaves out duplicates and invalid batches. Those get their result at once, unless it depends on an
// earlier batch of the same request. For example, a batch and its retry can be queued together. The retry is a
// duplicate only if the first gets stored, so it waits in r.dependent.
func (s *appendState) plan(batches []*pendingBatch) *request {
	now := s.Now()
	r := &request{
		Request: recovery.Request{
			PlannedFirst: s.logEnd.Position, NativeClientWrote: s.nativeClientWrote, BatchFormat: s.format.IsBatchFormat(),
		},
		startMark: s.logEnd,
		endMark:   s.logEnd,
		draft:     s.table.Draft(s.logEnd.Offset),
		batches:   make([]*pendingBatch, 0, len(batches)),
	}
	nowMs := now.UnixMilli()
	expiration := s.ProducerExpiration.Milliseconds()
	if now.Sub(s.lastExpiryAt) > expiryInterval {
		s.lastExpiryAt = now
		s.table.Expire(nowMs, expiration)
	}
	history := s.leaderEpochs.Get()
	for i, b := range batches {
		b.verdict = s.judge(r, b, nowMs, expiration)
		b.verdict.index = i
		if b.verdict.duplicate || b.verdict.err != nil {
			if b.verdict.dependent {
				r.dependent = append(r.dependent, b)
			} else {
				b.setResult(b.verdict.result(s.bounds.Visible().Start))
			}
			continue
		}
		b.finalizeAppendTime(nowMs)
		b.batch.SetBaseOffset(r.endMark.Offset)
		b.batch.SetLeaderEpoch(history.At(b.batch.LastOffset()))
		if b.idempotent() {
			r.draft.Add(&b.batch, nowMs, expiration)
		}
		// Place prepares the messages for this place in the log, and returns the mark after them.
		b.run, r.endMark = s.format.Place(b.run, &b.batch, r.endMark)
		r.batches = append(r.batches, b)
		r.Runs = append(r.Runs, b.run)
	}
	r.PlannedEnd = r.endMark.Position
	// The sender repeats a send that it must read back only while its caller waits. Such a send has just one batch.
	r.ProducerWaits = func() bool { return r.batches[0].callerWaits() }
	return r
}

// judge decides whether b can be added to the request r. now and the producer expiration are in milliseconds.
func (s *appendState) judge(r *request, b *pendingBatch, now, expiration int64) verdict {
	// The first checks concern the batch's offset, which depends on all batches before it.
	dependent := len(r.batches) > 0
	switch {
	case r.endMark.Offset >= math.MaxInt64-int64(max(b.batch.LastOffsetDelta, 0)):
		return verdict{dependent: dependent, err: errNoOffsets}
	case b.imported != nil:
		return verdict{dependent: dependent, err: s.admitImported(r, b)}
	case b.expectedEnd != nil: // it may be stored only at that offset
		return verdict{dependent: dependent, err: storage.CheckEnd(*b.expectedEnd, r.endMark.Offset)}
	case !b.idempotent() && !b.transactional() && !b.batch.Control():
		return verdict{} // there is nothing to check
	}
	var v verdict
	var producerKnown bool
	if b.idempotent() && b.marker == nil {
		v, producerKnown = s.checkSequence(r, b, now, expiration)
	}
	// Admit checks the rules for transactions and their markers; b.guard shows which transaction b belongs to. It
	// passes the sequence error on, unless the producer is fenced by a newer epoch, which takes precedence.
	fenced, err := s.txns.Admit(&b.batch, b.marker, b.guard, producerKnown, v.duplicate, v.err, now)
	if fenced { // the epoch is outdated whether or not the earlier batches get stored
		return verdict{err: err}
	}
	v.err = err
	return v
}

// checkSequence judges a batch of an idempotent producer by its sequence number.
func (s *appendState) checkSequence(r *request, b *pendingBatch, now, expiration int64) (v verdict, producerKnown bool) {
	// The draft is the table plus the request's earlier batches, and v.dependent is set if one of those is from this
	// producer. A gap of b.guard.Skipped sequence numbers before b is allowed: the gateway rejected those in earlier
	// transactions, and the producer has not used them again.
	v.originalOffset, v.duplicate, v.dependent, v.err = r.draft.CheckSkipping(&b.batch, b.guard.Skipped, now, expiration)
	producerKnown = v.dependent || s.table.Knows(b.batch.ProducerID, now, expiration)
	// If the producer is still unknown, the batch that was in flight before b has failed.
	if b.followsInFlight && !producerKnown {
		v.err = backend.ErrOutOfOrderSequence // b would overtake it
	}
	// If the producer is unknown or its sequence has a gap, its batches may be in a hole of the log. There is then no
	// telling whether b is a retry of one of them, so b is rejected with the error that describes the hole.
	unexplained := !producerKnown || errors.Is(v.err, backend.ErrOutOfOrderSequence)
	if !v.duplicate && unexplained && s.mayBeInHole(b) {
		v.err = s.scanner.IggyLog.HoleError(s.tail.lastHole)
	}
	return v, producerKnown
}

// storedPart checks whether the producer's last stored batch is only a part of b, as when the server was killed during
// a write: b has the sequence numbers 10 to 19, and the log only 10 to 14. If so, it returns b's messages with those
// numbers, and the position of the stored part.
func (s *appendState) storedPart(b *pendingBatch) (messages []message.Message, start message.Position) {
	if !b.idempotent() {
		return nil, 0
	}
	producer := s.table.Get(b.batch.ProducerID)
	if producer == nil || producer.Epoch != b.batch.ProducerEpoch {
		return nil, 0
	}
	sent := producer.Sent() // its last batches, each with its First and Last sequence number
	last := sent[len(sent)-1]
	first := sequenceDistance(b.batch.BaseSequence, last.First) // the index in b at which the stored batch would begin
	count := sequenceDistance(last.First, last.Last) + 1
	total := int64(len(b.run.Entries))
	if first+count > total || count == total { // the stored batch is not within b, or is all of b
		return nil, 0
	}
	// Only the record format stores parts of batches, and there an offset is a position.
	return b.run.Messages()[first : first+count], message.Position(last.Offset)
}

// sequenceDistance returns how many steps lead from one sequence number to another. They wrap around after
// math.MaxInt32.
func sequenceDistance(from, to int32) int64 { return (int64(to) - int64(from)) & math.MaxInt32 }

// request is one send, and the batches whose results depend on it.
type request struct {
	recovery.Request
	startMark, endMark message.Mark         // the planned start and end of its batches in the log
	batches            []*pendingBatch      // to be stored
	dependent          []*pendingBatch      // left out, with a verdict that holds only once batches are stored
	draft              *producerstate.Draft // the table as it will be once batches are stored
}

// size returns the bytes of the request's messages.
func (r *request) size() (bytes int64) {
	for _, run := range r.Runs {
		bytes += int64(len(run.Bytes))
	}
	return bytes
}

// batchesWithoutResult returns the batches that have no result yet, in the order of their arrival.
func (r *request) batchesWithoutResult() []*pendingBatch {
	all := slices.Concat(r.batches, r.dependent)
	slices.SortStableFunc(all, func(a, b *pendingBatch) int { return a.verdict.index - b.verdict.index })
	return all
}

// verdict says why a batch is left out of a send. If it has no error and is no duplicate, the batch is sent.
type verdict struct {
	index          int // of its batch, among those of the attempt
	err            error
	originalOffset int64
	duplicate      bool
	dependent      bool // the verdict holds only if the request's earlier batches get stored
}

// shifted corrects the offset of a duplicate's original. The request was planned at the offset planned, but stored at
// the offset actual. An original that is in this request has moved with it, and an older one has not.
func (v verdict) shifted(planned, actual int64) verdict {
	if v.originalOffset >= planned {
		v.originalOffset += actual - planned
	}
	return v
}

// result returns the response for a batch that was left out: its error, or else the offset of its original.
func (v verdict) result(logStart int64) backend.Appended {
	if v.err != nil {
		return NotAppended(v.err)
	}
	return backend.Appended{BaseOffset: v.originalOffset, LogStart: logStart, AppendTime: -1, Duplicate: true}
}

// independentPrefixLen returns how many of the leading batches can go into one request. The transaction index judges
// each batch as if the others in the request did not exist. But a marker, a new epoch or the start of a transaction
// changes the rules for the same producer's other batches. So the request ends before the first batch that would put
// such a change together with another batch of its producer.
func independentPrefixLen(batches []*pendingBatch) int {
	if len(batches) == 1 || !slices.ContainsFunc(batches, (*pendingBatch).transactional) {
		return len(batches)
	}
	firsts := make(map[int64]*record.Batch, len(batches)) // by producer ID
	for i, next := range batches {
		b := &next.batch
		first := firsts[b.ProducerID]
		if first == nil {
			firsts[b.ProducerID] = b
			continue
		}
		hasMarker := first.Control() || b.Control()
		if hasMarker || first.Transactional() != b.Transactional() || first.ProducerEpoch != b.ProducerEpoch {
			return i
		}
	}
	return len(batches)
}
