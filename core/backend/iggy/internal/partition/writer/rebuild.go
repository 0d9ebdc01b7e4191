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
// The reader skips holes, so the table may lack the batches in them. A producer that is found only before a hole is
// therefore marked as stale. And until the hole is readable or its loss is accepted, the writer rejects any batch that
// may be the retry of one in the hole. Timestamps decide that (mayBeInHole): a batch that is newer than everything in
// the hole is no such retry.

const (
	// RebuildBytes and rebuildMessages limit how much of a log's tail is read to recover its producers. If a limit
	// falls within a batch, the read goes on to that batch's start, but never beyond twice the limit.
	RebuildBytes    = 32 << 20
	rebuildMessages = 200_000
	// MaxRebuilds is how many partitions may read their tails at the same time.
	MaxRebuilds = 4
	// A chunk is the messages of one read. The first chunk of a tail is this many times smaller than a normal scan's,
	// because the last few messages often suffice.
	firstChunkDivisor = 16
)

// recoverProducers brings the producer state up to the log's end. It then reads the tail backwards, chunk by chunk, for
// as long as the function needed reports that older batches could matter. After an error, the next call continues where
// this one has stopped.
func (s *appendState) recoverProducers(ctx context.Context, needed func() bool) error {
	if err := s.extendTableToEnd(ctx); err != nil {
		return err
	}
	for !s.tail.done && needed() {
		batches, err := s.tail.readNextChunk(ctx, s.scanner, s.rebuildSlots)
		if err != nil {
			return part.TranslateUnsent(err)
		}
		for _, b := range batches {
			// In a compacted partition, the read stops at the cut. The producers of earlier offsets are stored with the
			// base, from which addSaved takes them.
			cut := s.scanner.Hidden.Base().Cut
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
			return part.TranslateUnsent(err)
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
		p.Stale = b.producerStale
	}
}

// mayBeInHole reports whether a hole in the tail may have an earlier copy of a batch.
func (s *appendState) mayBeInHole(b *pendingBatch) bool {
	if !s.tail.metHole() {
		return false
	}
	// A retry has the timestamps of its original. The timestamps in the hole were ahead of the server's clock by at
	// most the skew.
	latestTimestamp := s.tail.holeAppendedBefore + s.timestampSkew.Get() // that a record in the hole can have
	return b.producerTimestamp <= latestTimestamp && !s.isNewProducer(b.batch.ProducerID)
}

// isNewProducer reports whether a producer got its ID from this gateway, while the tail has only what earlier gateways
// wrote. The tail then has no batch of that producer.
func (s *appendState) isNewProducer(id int64) bool {
	return s.tail.predatesIssuedIDs && s.producerIDs.Issued(id)
}

// extendTableToEnd makes the table reach the end of the log. So far it reaches the position s.tableEnd, which is -1 for
// an empty table. For an empty table, extendTableToEnd only sets up s.tail, which is read later on demand. Otherwise it
// adds the batches from s.tableEnd to the end. The log can gain such batches through a send of unknown outcome.
func (s *appendState) extendTableToEnd(ctx context.Context) error {
	end := s.logEnd.Position
	if s.tableEnd == end {
		return nil
	}
	from := max(s.bounds.Positions().Start, s.tableEnd)
	if end > from {
		// The table will learn of the log's last batch, and a retry of it would be acknowledged as a duplicate. That
		// must not happen if consumers cannot get the batch, so checkLastMessage fails if Iggy cannot find the last
		// message.
		if err := s.checkLastMessage(ctx, end-1); err != nil {
			return err
		}
	}
	oldest := s.Now().Add(-s.ProducerExpiration)
	t := tailReader{unreadFrom: from, unreadTo: end, format: s.format, expiredBefore: oldest, clock: s.Clock, done: from >= end}
	if s.tableEnd < 0 {
		t.predatesIssuedIDs = s.logPredatesIssuedIDs
		s.logPredatesIssuedIDs = false // a later tail may have this writer's own batches
		s.tail = t
		s.tableEnd = end
		return nil
	}
	// The table is in use, and lacks only the newest batches. So t is a temporary reader for those, and s.tail keeps
	// its place in the older part of the log. t returns the batches newest first, but Add needs them in log order.
	var found []foundBatch
	for !t.done {
		batches, err := t.readNextChunk(ctx, s.scanner, s.rebuildSlots)
		if err != nil {
			return part.TranslateUnsent(err)
		}
		found = append(found, batches...)
	}
	if t.metHole() { // any producer in the table may be stale, so the rebuild starts over
		s.forgetProducers()
		return s.extendTableToEnd(ctx)
	}
	for _, b := range slices.Backward(found) {
		s.table.Add(&b.batch, b.storedAt, s.ProducerExpiration.Milliseconds())
	}
	s.tableEnd = end
	return nil
}

// needsTail reports whether the unread part of the tail could change a batch's verdict.
func (s *appendState) needsTail(batches []*pendingBatch) bool {
	// A full table evicts producers. If the tail were read after that, it would bring them back with outdated sequence
	// numbers. So the tail is read before these batches can fill the table.
	if s.table.Len()+len(batches) > producerstate.Max {
		return true
	}
	now, expiration := s.Now().UnixMilli(), s.ProducerExpiration.Milliseconds()
	return slices.ContainsFunc(batches, func(b *pendingBatch) bool {
		id := b.batch.ProducerID
		hasSequence := id >= 0 && b.marker == nil // it is idempotent, and no transaction marker
		if !hasSequence || s.isNewProducer(id) {
			return false
		}
		return s.table.NeedsEarlier(&b.batch, now, expiration)
	})
}

// foundBatch is a batch of an idempotent producer that was found in the log. In the record format each record is a
// message, so a batch is pieced together with extend, and may be incomplete.
type foundBatch struct {
	batch          record.Batch // only the fields that the producer state needs
	hasFirstRecord bool
	storedAt       int64            // ms since the epoch
	position       message.Position // of the first of its messages that has been read
	producerStale  bool             // its producer may have later batches that cannot be read
}

// extend adds the next part of the same batch. It returns false for another batch.
func (b *foundBatch) extend(next *foundBatch) bool {
	delta := next.batch.BaseOffset - b.batch.BaseOffset
	sameProducer := b.batch.ProducerID == next.batch.ProducerID && b.batch.ProducerEpoch == next.batch.ProducerEpoch
	expectedSequence := (int64(b.batch.BaseSequence) + delta) & math.MaxInt32 // sequence numbers wrap around
	if next.hasFirstRecord || delta > math.MaxInt32 || !sameProducer || int64(next.batch.BaseSequence) != expectedSequence {
		return false
	}
	b.batch.LastOffsetDelta = int32(delta) + next.batch.LastOffsetDelta
	return true
}

// tailReader reads batches backwards from the end of a log, a chunk at a time.
type tailReader struct {
	unreadFrom, unreadTo message.Position // unreadTo moves down towards unreadFrom
	format               format.Decoder
	expiredBefore        time.Time // the producers of earlier messages have expired
	clock                *clock.Clock
	// predatesIssuedIDs is true if no message can have a producer ID that this gateway has issued.
	predatesIssuedIDs bool

	partialBatch   []foundBatch // the oldest batch so far, if its first record has not been read
	bytesRead      int64
	messageCount   int64
	reachedExpired bool
	done           bool
	// savedAdded is true once addSaved has added the producers of the journal and the base to the table.
	savedAdded bool
	// lastHole is the last hole in the log whose loss is not accepted. All its messages were appended before
	// holeAppendedBefore, which is in ms by the server's clock. holeAppendedBefore is 0 until the reader has met a
	// hole.
	lastHole           bounds.Hole
	holeAppendedBefore int64
}

func (t *tailReader) metHole() bool { return t.holeAppendedBefore > 0 }

// readNextChunk reads the chunk of messages before those that it has read so far, and returns their batches, newest
// first. If the oldest batch begins before the chunk, it is kept in t.partialBatch for the next call. The chunks start
// small, and double until they have the size of a normal scan's. The semaphore limit lets only MaxRebuilds partitions
// read at a time. After an error, the reader is unchanged.
func (t *tailReader) readNextChunk(ctx context.Context, s *stored.Scanner, limit *semaphore.Weighted) ([]foundBatch, error) {
	if err := limit.Acquire(ctx, 1); err != nil {
		return nil, err
	}
	defer limit.Release(1)
	chunkEnd := s.Hidden.Gaps.SkipBackward(t.unreadTo) // passes over a range that has nothing to read
	scanSize := s.Sizes.ChunkSize()
	chunkSize := min(max(t.messageCount, scanSize/firstChunkDivisor, 1), scanSize)

	advanced := *t // replaces t if the read succeeds
	advanced.unreadFrom = max(t.unreadFrom, s.IggyLog.Bounds.Positions().Start)
	advanced.unreadTo = max(advanced.unreadFrom, chunkEnd-message.Position(chunkSize))
	batches, err := advanced.readChunk(ctx, s, advanced.unreadTo, chunkEnd)
	if err != nil {
		return nil, err
	}
	wasAtLimit := t.atLimit() // if so, this chunk was read only to find the start of the batch in t.partialBatch
	*t = advanced

	batches = t.joinPartial(batches)
	// The read ends in any of these cases:
	//   - Nothing is left to read, or the older messages have expired, or twice the size limit has been read. The oldest
	//     batch is then returned even if its start is missing.
	//   - The size limit has been reached, and no batch waits in t.partialBatch for its start (endsBetweenBatches).
	//   - An earlier chunk reached the size limit within a batch, and this one completes that batch (completedLastBatch).
	t.done = t.unreadTo == t.unreadFrom || t.reachedExpired || t.hasReadLimitTimes(2)
	if !t.done && len(batches) > 0 && !batches[0].hasFirstRecord {
		t.partialBatch = []foundBatch{batches[0]}
		batches = batches[1:]
	}
	endsBetweenBatches := t.atLimit() && t.partialBatch == nil
	completedLastBatch := wasAtLimit && len(batches) > 0
	if endsBetweenBatches || completedLastBatch {
		t.done = true
	}
	slices.Reverse(batches)
	return batches, nil
}

// joinPartial takes the batches of a new chunk, oldest first, and adds t.partialBatch, which follows them in the log. If
// that continues the chunk's last batch, the two become one.
func (t *tailReader) joinPartial(batches []foundBatch) []foundBatch {
	if len(t.partialBatch) == 0 {
		return batches
	}
	partial := t.partialBatch[0]
	t.partialBatch = nil
	if n := len(batches); n > 0 && batches[n-1].extend(&partial) {
		return batches
	}
	return append(batches, partial)
}

// atLimit reports whether the reader has read RebuildBytes or rebuildMessages.
func (t *tailReader) atLimit() bool { return t.hasReadLimitTimes(1) }

// hasReadLimitTimes is atLimit for limits that are factor times as high.
func (t *tailReader) hasReadLimitTimes(factor int64) bool {
	return t.bytesRead >= factor*RebuildBytes || t.messageCount >= factor*rebuildMessages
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
		t.messageCount += int64(min(h.Next, to) - max(h.First, from)) // its messages in this range count against the limit
	}
	err = s.ScanAround(ctx, from, to, onMessage, onHole)
	// A batch is stale if a hole follows it anywhere in the log, because its producer may have later batches there.
	for i := range batches {
		_, holeFollows := s.Hidden.Holes.First(func(h bounds.Hole) bool { return h.First > batches[i].position })
		batches[i].producerStale = holeFollows
	}
	// Only the log's last hole is noted, because a batch that is newer than that hole is newer than all others too.
	// Reading backwards, the reader meets it first.
	chunkHasHole := lastHole.Next != 0
	if err != nil || !chunkHasHole || t.metHole() {
		return batches, err
	}
	return batches, t.noteHole(ctx, s, lastHole)
}

// addMessage counts a message against the limits. If it is from an idempotent producer that has not
// expired, addMessage extends the last of the batches with it, or appends a new one.
func (t *tailReader) addMessage(batches []foundBatch, m *message.Message) []foundBatch {
	// The message has the offsets from first up to next. If that range is empty, it is a filler, which a rewrite
	// appends to fill a segment. Its bytes do not count, because large fillers would use up the limit, and so hide the
	// producers before them.
	first, next, ok := t.format.Offsets(m)
	filler := ok && first >= next
	if !filler {
		t.bytesRead += message.Size(m)
	}
	t.messageCount++
	storedAt := time.UnixMicro(int64(m.Header.Timestamp)).Add(-t.clock.ServerAhead()) // by the gateway's clock
	if storedAt.Before(t.expiredBefore) {
		t.reachedExpired = true
		return batches
	}
	batch, hasFirst, ok := t.format.Producer(m)
	if !ok {
		return batches
	}
	found := foundBatch{batch: batch, hasFirstRecord: hasFirst, storedAt: storedAt.UnixMilli(), position: message.PositionOf(m)}
	if n := len(batches); n > 0 && batches[n-1].extend(&found) {
		return batches
	}
	return append(batches, found)
}

// noteHole records a hole, and dates it by the first message after it. If there is none, the hole's
// messages may have been appended until now.
func (t *tailReader) noteHole(ctx context.Context, s *stored.Scanner, hole bounds.Hole) error {
	t.lastHole = hole
	t.holeAppendedBefore = time.Now().Add(t.clock.ServerAhead()).UnixMilli() // now, by the server's clock
	following, err := s.FirstMessage(ctx, hole.Next, s.IggyLog.Bounds.Positions().End)
	if following != nil {
		t.holeAppendedBefore = max(int64(following.Header.Timestamp/1000), 1) // from µs; 0 would mean no hole
	}
	return err
}
