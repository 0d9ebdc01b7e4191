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
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/stored"
	"github.com/iggykafka/gateway/core/backend/iggy/message"
	"github.com/iggykafka/gateway/core/record"
)

// This file finds the batches of idempotent producers in a log's tail, from which the table is rebuilt. It reads
// backwards, one chunk of messages at a time, and skips holes. In the record format a batch has many messages, so it is
// pieced together from them, and may span several chunks.

const (
	// RebuildBytes and rebuildMessages limit how much of a log's tail is read. If a limit falls within a batch, the read
	// goes on to that batch's start, but never beyond twice the limit.
	RebuildBytes    = 32 << 20
	rebuildMessages = 200_000
	// MaxRebuilds is how many partitions may read their tails at the same time.
	MaxRebuilds = 4
	// The first chunk is this many times smaller than that of a normal scan, because the last few messages often suffice.
	firstChunkDivisor = 16
)

// tailReader reads a range of the log backwards.
type tailReader struct {
	unreadFrom, unreadTo message.Position // unreadTo moves down towards unreadFrom
	format               format.Decoder
	clock                *clock.Clock
	expiredBefore        time.Time // the producers of earlier messages have expired

	byteCount, messageCount int64       // read so far
	incomplete              *foundBatch // the oldest batch so far, if its first record has not been read
	lastHole                *datedHole  // the log's last hole whose loss is not accepted, once the reader has met it
	reachedExpired          bool
	done                    bool
}

// foundBatch is a batch of an idempotent producer, or as much of it as has been read.
type foundBatch struct {
	batch             record.Batch     // only the fields that the table needs
	position          message.Position // of the first of its messages that has been read
	hasFirstRecord    bool
	storedAtMs        int64
	mayHaveSuccessors bool // its producer may have later batches that cannot be read
}

// datedHole is a hole, and a time before which all its messages were written, by the server's clock. The writer uses
// the time to tell whether a new batch may be the retry of one in the hole.
type datedHole struct {
	bounds.Hole
	writtenBeforeMs int64
}

// readNextChunk reads the messages before those that it has read so far, and returns their batches, newest first. After
// an error, the reader is unchanged. All partitions share the semaphore, which has MaxRebuilds slots.
func (t *tailReader) readNextChunk(ctx context.Context, log *stored.Scanner, slots *semaphore.Weighted) ([]foundBatch, error) {
	if err := slots.Acquire(ctx, 1); err != nil {
		return nil, err
	}
	defer slots.Release(1)
	wasAtLimit := t.atLimit()
	batches, err := t.advance(ctx, log)
	if err != nil {
		return nil, err
	}
	batches = t.joinIncomplete(batches)
	if t.mustStop() {
		t.done = true
	} else {
		batches = t.holdBackIncomplete(batches)
		// If an earlier chunk has reached the limit, this one was read only for the start of the batch that was held back.
		// Any batch that is left to return shows that this start has been found or passed.
		limitFallsBetweenBatches := t.atLimit() && t.incomplete == nil
		completedBatchAtLimit := wasAtLimit && len(batches) > 0
		t.done = limitFallsBetweenBatches || completedBatchAtLimit
	}
	slices.Reverse(batches)
	return batches, nil
}

func (t *tailReader) atLimit() bool {
	return t.byteCount >= RebuildBytes || t.messageCount >= rebuildMessages
}

// mustStop reports whether the reader ends here, even in the middle of a batch.
func (t *tailReader) mustStop() bool {
	allRead := t.unreadTo == t.unreadFrom
	atTwiceTheLimit := t.byteCount >= 2*RebuildBytes || t.messageCount >= 2*rebuildMessages
	return allRead || t.reachedExpired || atTwiceTheLimit
}

// advance reads one chunk, and returns its batches, oldest first. It works on a copy of t, which it drops after an error.
func (t *tailReader) advance(ctx context.Context, log *stored.Scanner) ([]foundBatch, error) {
	advanced := *t
	from, to := advanced.takeChunk(log)
	batches, err := advanced.readChunk(ctx, log, from, to)
	if err != nil {
		return nil, err
	}
	*t = advanced
	return batches, nil
}

// takeChunk removes the next chunk from the unread range, and returns it. A chunk has as many messages as all before it,
// so the chunks double until they have the size of a normal scan's.
func (t *tailReader) takeChunk(log *stored.Scanner) (from, to message.Position) {
	to = log.Hidden.Gaps.SkipBackward(t.unreadTo) // passes over a range that has nothing to read
	maxSize := log.Sizes.ChunkSize()
	minSize := max(maxSize/firstChunkDivisor, 1)
	size := min(max(t.messageCount, minSize), maxSize)
	t.unreadFrom = max(t.unreadFrom, log.IggyLog.Bounds.Positions().Start) // retention may have moved the start
	t.unreadTo = max(t.unreadFrom, to-message.Position(size))
	return t.unreadTo, to
}

// readChunk returns the batches in a range, oldest first.
func (t *tailReader) readChunk(ctx context.Context, log *stored.Scanner, from, to message.Position) ([]foundBatch, error) {
	var batches []foundBatch
	var lastHoleInChunk *bounds.Hole
	onMessage := func(m *message.Message) (more bool) {
		t.countMessage(m)
		batches = t.addMessage(batches, m)
		return true
	}
	onHole := func(hole bounds.Hole) {
		lastHoleInChunk = &hole
		t.messageCount += int64(min(hole.Next, to) - max(hole.First, from)) // its messages in this chunk
	}
	if err := log.ScanAround(ctx, from, to, onMessage, onHole); err != nil {
		return nil, err
	}
	for i := range batches {
		followsBatch := func(hole bounds.Hole) bool { return hole.First > batches[i].position }
		_, holeFollows := log.Hidden.Holes.First(followsBatch)
		batches[i].mayHaveSuccessors = holeFollows
	}
	// Reading backwards, the reader meets the log's last hole first. The earlier ones need no date, as they are older.
	if lastHoleInChunk != nil && t.lastHole == nil {
		return batches, t.noteLastHole(ctx, log, *lastHoleInChunk)
	}
	return batches, nil
}

// countMessage counts a message against the limits. Compaction may fill up a segment with a large message without records,
// a filler. Its bytes do not count, or else it could use up the limit before the reader has reached any producer's batch.
func (t *tailReader) countMessage(m *message.Message) {
	firstOffset, endOffset, valid := t.format.Offsets(m)
	isFiller := valid && firstOffset >= endOffset
	if !isFiller {
		t.byteCount += message.Size(m)
	}
	t.messageCount++
}

// addMessage adds a message to the batches, if it is from an idempotent producer and has not expired.
func (t *tailReader) addMessage(batches []foundBatch, m *message.Message) []foundBatch {
	storedAt := time.UnixMicro(int64(m.Header.Timestamp)).Add(-t.clock.ServerAhead()) // by the gateway's clock
	if storedAt.Before(t.expiredBefore) {
		t.reachedExpired = true
		return batches
	}
	batch, hasFirstRecord, idempotent := t.format.Producer(m)
	if !idempotent {
		return batches
	}
	return appendOrJoin(batches, foundBatch{
		batch: batch, position: message.PositionOf(m), hasFirstRecord: hasFirstRecord, storedAtMs: storedAt.UnixMilli(),
	})
}

// appendOrJoin appends next to the batches, or joins it to the last of them if it is a further part of that batch.
func appendOrJoin(batches []foundBatch, next foundBatch) []foundBatch {
	if len(batches) == 0 || next.hasFirstRecord {
		return append(batches, next)
	}
	last := &batches[len(batches)-1].batch
	offsetDelta := next.batch.BaseOffset - last.BaseOffset
	expectedSequence := (int64(last.BaseSequence) + offsetDelta) & math.MaxInt32 // sequence numbers wrap around
	sameProducer := last.ProducerID == next.batch.ProducerID && last.ProducerEpoch == next.batch.ProducerEpoch
	inSequence := offsetDelta <= math.MaxInt32 && int64(next.batch.BaseSequence) == expectedSequence
	if !sameProducer || !inSequence {
		return append(batches, next)
	}
	last.LastOffsetDelta = int32(offsetDelta) + next.batch.LastOffsetDelta
	return batches
}

// noteLastHole dates a hole by the first message after it. If there is none, the hole may have been written until now.
func (t *tailReader) noteLastHole(ctx context.Context, log *stored.Scanner, hole bounds.Hole) error {
	serverNow := time.Now().Add(t.clock.ServerAhead())
	t.lastHole = &datedHole{Hole: hole, writtenBeforeMs: serverNow.UnixMilli()}
	following, err := log.FirstMessage(ctx, hole.Next, log.IggyLog.Bounds.Positions().End)
	if following != nil {
		t.lastHole.writtenBeforeMs = int64(following.Header.Timestamp / 1000) // the header has microseconds
	}
	return err
}

// joinIncomplete adds the batch that the previous chunk left incomplete. It follows this chunk's batches in the log.
func (t *tailReader) joinIncomplete(oldestFirst []foundBatch) []foundBatch {
	if t.incomplete == nil {
		return oldestFirst
	}
	incomplete := *t.incomplete
	t.incomplete = nil
	return appendOrJoin(oldestFirst, incomplete)
}

// holdBackIncomplete keeps the oldest batch for the next chunk if it begins before this one, and returns the others.
func (t *tailReader) holdBackIncomplete(oldestFirst []foundBatch) []foundBatch {
	if len(oldestFirst) == 0 || oldestFirst[0].hasFirstRecord {
		return oldestFirst
	}
	oldest := oldestFirst[0]
	t.incomplete = &oldest
	return oldestFirst[1:]
}
