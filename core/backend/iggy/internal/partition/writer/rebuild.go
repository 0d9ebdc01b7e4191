package writer

import (
	"context"
	"math"
	"slices"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/clock"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/bounds"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/format"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/part"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/stored"
	"github.com/iggykafka/gateway/core/backend/iggy/message"
	"github.com/iggykafka/gateway/core/backend/producerstate"
	"github.com/iggykafka/gateway/core/record"
)

// This file rebuilds the producer state from the log, after a restart or a takeover. Writer.prepare calls
// recoverProducers before it plans batches of idempotent producers.
//
// Each message holds its producer ID, epoch and sequence number. A tailReader reads the messages from the end of the
// log backwards, but only until the writer can judge the batches at hand. A producer that was writing a moment ago is
// therefore served after one poll, however long the log is. A later batch that needs more continues the read. When the
// tail is used up, addSaved (saved.go) adds the producers that the log no longer has, from the journal and the base.
//
// The reader skips holes. If it finds a producer only before a hole, that producer is stale, because the hole may have
// its later batches. Until the hole is readable or its loss is accepted, the writer rejects a batch that may be the
// retry of one in the hole. A batch that was created after the hole's messages were appended cannot be such a retry,
// and is accepted.

const (
	// RebuildBytes and rebuildMessages limit how much of a log's tail is read to recover
	// its producers. The batch at the limit is read to its start, but only up to twice these limits.
	RebuildBytes    = 32 << 20
	rebuildMessages = 200_000
	// MaxRebuilds is how many partitions may read their tails at the same time.
	MaxRebuilds = 4
	// A chunk is the messages of one read. A tail's first chunk is that of a normal scan, divided by this.
	firstChunkDivisor = 16
)

// recoverProducers brings the producer state up to the log's end. It then reads the tail backwards, chunk by chunk, for
// as long as needed reports that older batches could matter. After an error, the next call continues from there.
func (s *appendState) recoverProducers(ctx context.Context, needed func() bool) error {
	if err := s.coverEnd(ctx); err != nil {
		return err
	}
	for !s.tail.done && needed() {
		batches, err := s.tail.next(ctx, s.scanner, s.rebuilding)
		if err != nil {
			return part.NotSent(err) // translates the error for producers whose batches were not sent
		}
		for _, b := range batches {
			// Stop at the cut of a compacted partition. addSaved takes the earlier producers from the base, which also
			// has those whose batches are no longer in the log.
			cut := s.scanner.Hidden.Compacted.Load().Base().Cut
			if b.batch.BaseOffset < cut {
				s.tail.done = true
				break
			}
			s.addEarlier(b)
			// List the producer for saving in the journal. The previous gateway may have crashed before it did that.
			s.noteUnsaved(b.batch.ProducerID)
		}
	}
	if s.tail.done && !s.tail.savedAdded && needed() {
		if err := s.addSaved(ctx); err != nil {
			return part.NotSent(err)
		}
		s.tail.savedAdded = true
	}
	return nil
}

// addEarlier adds a batch that precedes all those in the table.
func (s *appendState) addEarlier(b foundBatch) {
	known := s.table.Get(b.batch.ProducerID) != nil
	s.table.AddEarlier(&b.batch, b.storedAt)
	if p := s.table.Get(b.batch.ProducerID); p != nil && !known { // b is the latest batch found of p
		p.Stale = b.stale
	}
}

// mayBeInHole reports whether a hole in the tail may have an earlier copy of a batch.
func (s *appendState) mayBeInHole(b *pending) bool {
	if !s.tail.metHole() {
		return false
	}
	// The skew is the most that the partition's timestamps were ever ahead of the server's clock. b.created is the
	// largest timestamp that the producer has set in b.
	latestTimestamp := s.tail.holeBefore + s.skew.Get() // that a record in the hole can have
	return b.created <= latestTimestamp && !s.isNew(b.batch.ProducerID)
}

// isNew reports whether a producer got its ID from this gateway, while the tail has only what earlier gateways wrote.
// The tail then has no batch of that producer.
func (s *appendState) isNew(id int64) bool { return s.tail.inherited && s.producerIDs.Issued(id) }

// coverEnd makes the table reach the end of the log. s.recovered is the position that it reaches so far, or -1 if it is
// empty. In that case coverEnd only sets up s.tail for later reads. Otherwise it reads and adds the batches between
// s.recovered and the end, which the log has gained without the writer's knowledge, as through a send whose outcome was
// unknown.
func (s *appendState) coverEnd(ctx context.Context) error {
	end := s.next.Position
	if s.recovered == end {
		return nil
	}
	from := max(s.bounds.Stored().Start, s.recovered)
	if end > from {
		// If Iggy cannot find the last message, a retry must not be acknowledged as a duplicate of it.
		if err := s.checkLast(ctx, end-1); err != nil {
			return err
		}
	}
	oldest := s.Now().Add(-s.ProducerExpiration)
	t := tailReader{from: from, to: end, format: s.format, oldest: oldest, clock: s.Clock, done: from >= end}
	if s.recovered < 0 {
		t.inherited = s.inherited
		s.inherited = false // a later tail may have this writer's own batches
		s.tail = t
		s.recovered = end
		return nil
	}
	var found []foundBatch
	for !t.done {
		batches, err := t.next(ctx, s.scanner, s.rebuilding)
		if err != nil {
			return part.NotSent(err)
		}
		found = append(found, batches...)
	}
	if t.metHole() { // any producer in the table may be stale, so the rebuild starts over
		s.forgetProducers()
		return s.coverEnd(ctx)
	}
	for _, b := range slices.Backward(found) {
		s.table.Add(&b.batch, b.storedAt, s.ProducerExpiration.Milliseconds())
	}
	s.recovered = end
	return nil
}

// needsTail reports whether the unread part of the tail could change a batch's verdict.
func (s *appendState) needsTail(batches []*pending) bool {
	// A full table evicts producers. If the tail were read after that, it would bring them back with
	// outdated sequence numbers.
	if s.table.Len()+len(batches) > producerstate.Max {
		return true
	}
	now, expiration := s.Now().UnixMilli(), s.ProducerExpiration.Milliseconds()
	return slices.ContainsFunc(batches, func(b *pending) bool {
		id := b.batch.ProducerID
		hasSequence := id >= 0 && b.marker == nil // it is idempotent, and no transaction marker
		if !hasSequence || s.isNew(id) {
			return false
		}
		return s.table.NeedsEarlier(&b.batch, now, expiration)
	})
}

// foundBatch is a batch of an idempotent producer that was found in the log. In the record format each record is a
// message, so a batch is pieced together with extend, and may be incomplete.
type foundBatch struct {
	batch    record.Batch // only the fields that the producer state needs
	hasFirst bool         // it includes the batch's first record
	storedAt int64        // ms since the epoch
	position message.Position
	stale    bool // its producer may have later batches that cannot be read
}

// extend adds the next part of the same batch. It returns false for another batch.
func (b *foundBatch) extend(next *foundBatch) bool {
	delta := next.batch.BaseOffset - b.batch.BaseOffset
	sameProducer := b.batch.ProducerID == next.batch.ProducerID && b.batch.ProducerEpoch == next.batch.ProducerEpoch
	expectedSequence := (int64(b.batch.BaseSequence) + delta) & math.MaxInt32 // sequence numbers wrap around
	if next.hasFirst || delta > math.MaxInt32 || !sameProducer || int64(next.batch.BaseSequence) != expectedSequence {
		return false
	}
	b.batch.LastOffsetDelta = int32(delta) + next.batch.LastOffsetDelta
	return true
}

// tailReader reads batches backwards from the end of a log, a chunk at a time.
type tailReader struct {
	from, to message.Position // the positions that are still unread; to moves down towards from
	format   format.Decoder
	oldest   time.Time // the producers of earlier messages have expired
	clock    *clock.Clock
	// inherited is true if no message can have a producer ID that this gateway has issued.
	inherited bool

	partial []foundBatch // the oldest batch so far, if its first record has not been read
	bytes   int64        // read so far
	count   int64        // messages read so far
	expired bool         // it has reached a message from before oldest
	done    bool
	// savedAdded is true once the table has the producers of the journal too.
	savedAdded bool
	// hole is the last hole in the log whose loss is not accepted. All its messages were appended before holeBefore,
	// which is in ms by the server's clock. holeBefore is 0 until the reader has met a hole.
	hole       bounds.Hole
	holeBefore int64
}

func (t *tailReader) metHole() bool { return t.holeBefore > 0 }

// next reads the chunk of messages before those that it has read so far, and returns their batches, newest first. If
// the oldest batch begins before the chunk, it is kept in t.partial for the next call. The chunks start small, and
// double up to the size of a scan's. limit bounds the reads of all partitions. After an error, the reader is unchanged.
func (t *tailReader) next(ctx context.Context, s *stored.Scanner, limit *semaphore.Weighted) ([]foundBatch, error) {
	if err := limit.Acquire(ctx, 1); err != nil {
		return nil, err
	}
	defer limit.Release(1)
	chunkEnd := s.Hidden.Gaps.Before(t.to) // t.to, or the start of a range just before it that has nothing to read
	scanSize := s.Sizes.ChunkSize()
	chunkSize := min(max(t.count, scanSize/firstChunkDivisor, 1), scanSize)

	advanced := *t // replaces t if the read succeeds
	advanced.from = max(t.from, s.Stored.Bounds.Stored().Start)
	advanced.to = max(advanced.from, chunkEnd-message.Position(chunkSize))
	batches, err := advanced.readChunk(ctx, s, advanced.to, chunkEnd)
	if err != nil {
		return nil, err
	}
	wasAtLimit := t.atLimit() // this chunk was read only to complete the batch at the limit
	*t = advanced

	batches = t.joinPartial(batches)
	t.done = t.to == t.from || t.expired || t.hasReadLimitTimes(2)
	if !t.done && len(batches) > 0 && !batches[0].hasFirst { // it begins in the next chunk
		t.partial = []foundBatch{batches[0]}
		batches = batches[1:]
	}
	endsBetweenBatches := t.atLimit() && t.partial == nil
	completedLastBatch := wasAtLimit && len(batches) > 0
	if endsBetweenBatches || completedLastBatch {
		t.done = true
	}
	slices.Reverse(batches)
	return batches, nil
}

// joinPartial takes the batches of a new chunk, oldest first, and adds t.partial, which follows them in the log. If
// that continues the chunk's last batch, the two become one.
func (t *tailReader) joinPartial(batches []foundBatch) []foundBatch {
	if len(t.partial) == 0 {
		return batches
	}
	partial := t.partial[0]
	t.partial = nil
	if n := len(batches); n > 0 && batches[n-1].extend(&partial) {
		return batches
	}
	return append(batches, partial)
}

// atLimit reports whether the reader has read RebuildBytes or rebuildMessages.
func (t *tailReader) atLimit() bool { return t.hasReadLimitTimes(1) }

// hasReadLimitTimes is atLimit for limits that are factor times as high.
func (t *tailReader) hasReadLimitTimes(factor int64) bool {
	return t.bytes >= factor*RebuildBytes || t.count >= factor*rebuildMessages
}

// readChunk returns the batches in a range, oldest first.
func (t *tailReader) readChunk(ctx context.Context, s *stored.Scanner, from, to message.Position) (batches []foundBatch, err error) {
	onMessage := func(m *message.Message) bool {
		batches = t.addMessage(batches, m)
		return true
	}
	var lastHole bounds.Hole
	onHole := func(h bounds.Hole) {
		lastHole = h
		t.count += int64(min(h.Next, to) - max(h.First, from)) // its messages in this range count against the limit
	}
	err = s.ScanAround(ctx, from, to, onMessage, onHole)
	for i := range batches {
		_, holeFollows := s.Hidden.Holes.First(func(h bounds.Hole) bool { return h.First > batches[i].position })
		batches[i].stale = holeFollows
	}
	// Only the log's last hole is noted, and the reader meets that one first.
	chunkHasHole := lastHole.Next != 0
	if err != nil || !chunkHasHole || t.metHole() {
		return batches, err
	}
	return batches, t.noteHole(ctx, s, lastHole)
}

// addMessage counts a message against the limits. If it is from an idempotent producer that has not
// expired, addMessage extends the last of the batches with it, or appends a new one.
func (t *tailReader) addMessage(batches []foundBatch, m *message.Message) []foundBatch {
	// A filler is a message without records, which a rewrite appends. Its bytes do not count, because large fillers
	// would use up the limit, and so hide the producers before them.
	first, next, ok := t.format.Offsets(m)
	filler := ok && first >= next
	if !filler {
		t.bytes += message.Size(m)
	}
	t.count++
	storedAt := time.UnixMicro(int64(m.Header.Timestamp)).Add(-t.clock.Skew()) // by the gateway's clock
	if storedAt.Before(t.oldest) {
		t.expired = true
		return batches
	}
	batch, hasFirst, ok := t.format.Producer(m)
	if !ok {
		return batches
	}
	found := foundBatch{batch: batch, hasFirst: hasFirst, storedAt: storedAt.UnixMilli(), position: message.PositionOf(m)}
	if n := len(batches); n > 0 && batches[n-1].extend(&found) {
		return batches
	}
	return append(batches, found)
}

// noteHole records a hole, and dates it by the first message after it. If there is none, the hole's
// messages may have been appended until now.
func (t *tailReader) noteHole(ctx context.Context, s *stored.Scanner, hole bounds.Hole) error {
	t.hole = hole
	t.holeBefore = time.Now().Add(t.clock.Skew()).UnixMilli() // now, by the server's clock
	following, err := s.FirstMessage(ctx, hole.Next, s.Stored.Bounds.Stored().End)
	if following != nil {
		t.holeBefore = max(int64(following.Header.Timestamp/1000), 1) // from µs; 0 would mean no hole
	}
	return err
}
