package message

import (
	"encoding/binary"
	"fmt"
	"math"

	"github.com/iggykafka/gateway/core/record"
)

// In the batch format, a message's payload is a whole Kafka record batch. doc.go has the bytes.
const (
	batchVersion = "\x02" // of headerVersion
	// headerPlace holds the Position and the MaxTime of the mark before the batch, as two
	// little-endian i64.
	headerPlace = "kafka.p"
	placeSize   = 16
)

// Position is the number that Iggy gives a message in its partition, and calls its offset. It is
// also the Kafka offset only in the record format.
type Position int64

// PositionOf returns the position of a polled message.
func PositionOf(m *Message) Position { return Position(m.Header.Offset) } // #nosec G115 -- drivers check offsets

// Mark is a place between two messages of a log. It relates Iggy's position to Kafka's offset, which differ
// in the batch format, where one message holds many records.
type Mark struct {
	// Position is the position of the next message, and Offset is the offset of the next record.
	Position Position
	Offset   int64
	// MaxTime is the largest timestamp of all earlier batches, or 0. The record format has none.
	MaxTime int64
}

// After returns the mark that follows the batch b, whose message directly follows k.
func (k Mark) After(b *record.Batch) Mark {
	return Mark{Position: k.Position + 1, Offset: b.LastOffset() + 1, MaxTime: max(k.MaxTime, b.MaxTimestamp)}
}

// WrapBatch returns the message that stores a whole batch. The payload aliases the batch, and the ID is new
// and random. Readers would skip the message until [PlaceBatch] has set its expected position. With
// writerEpoch, the user headers end with the header of a zero [Writer].
func WrapBatch(batch []byte, writerEpoch bool) (Message, error) {
	if len(batch) > MaxPayload {
		return Message{}, fmt.Errorf("%w: a batch of %d bytes", ErrTooLarge, len(batch))
	}
	const nowhere = "\xff\xff\xff\xff\xff\xff\xff\xff" + "\x00\x00\x00\x00\x00\x00\x00\x00"
	block := make([]byte, 0, len(plainBlock)+entrySize(len(headerPlace), placeSize)+writerSize)
	block = appendOwnHeader(appendOwnHeader(block, headerVersion, batchVersion), headerPlace, nowhere)
	if writerEpoch {
		block = append(block, blankWriter...)
	}
	m := Message{Payload: batch, UserHeaders: block}
	m.Header.Id, m.Header.PayloadLength, m.Header.UserHeaderLength = RandomID(), uint32(len(batch)), uint32(len(block)) // #nosec G115 -- checked above
	return m, nil
}

// PlaceBatch modifies a message from [WrapBatch] so that it can be appended to a log that ends at the mark at.
// It stores the mark in the message, and gives the batch its base offset. It also copies the leader epoch, and
// any log append time, from header to the batch.
func PlaceBatch(m *Message, at Mark, header *record.Batch) {
	place := placeOf(m.UserHeaders)
	binary.LittleEndian.PutUint64(place, uint64(at.Position))    // #nosec G115 -- an i64
	binary.LittleEndian.PutUint64(place[8:], uint64(at.MaxTime)) // #nosec G115 -- an i64
	b, _, _ := record.Parse(m.Payload)                           // it was parsed before it was wrapped
	b.SetBaseOffset(at.Offset)
	b.SetLeaderEpoch(header.LeaderEpoch)
	if header.LogAppendTime() && (!b.LogAppendTime() || b.MaxTimestamp != header.MaxTimestamp) {
		b.SetLogAppendTime(header.MaxTimestamp)
	}
}

// UnwrapBatch returns the batch of a message, which it aliases, and the mark at which its writer
// expected it. ok is false if the message is not in the batch format, or was never placed.
func UnwrapBatch(m *Message) (b record.Batch, expected Mark, ok bool) {
	place := placeOf(m.UserHeaders)
	if place == nil {
		return record.Batch{}, Mark{}, false
	}
	b, rest, err := record.Parse(m.Payload)
	expected = Mark{
		Position: Position(binary.LittleEndian.Uint64(place)), Offset: b.BaseOffset, // #nosec G115 -- an i64
		MaxTime: int64(binary.LittleEndian.Uint64(place[8:])), // #nosec G115 -- an i64
	}
	isOneBatch := err == nil && len(rest) == 0
	isPlaced := expected.Position >= 0 && expected.MaxTime >= 0 && b.BaseOffset >= 0
	hasValidEnd := b.LastOffsetDelta >= 0 && b.BaseOffset < math.MaxInt64-int64(b.LastOffsetDelta)
	if !isOneBatch || !isPlaced || (!hasValidEnd && !IsFiller(&b)) {
		return record.Batch{}, Mark{}, false
	}
	return b, expected, true
}

// CountedBatch is UnwrapBatch for a polled message, but ok is also false if the message is not at
// its expected position. Its writer then had not seen all messages before it, so its offsets may
// belong to another batch. The caller still has to apply the partition's fences.
func CountedBatch(m *Message) (b record.Batch, before Mark, ok bool) {
	b, before, ok = UnwrapBatch(m)
	return b, before, ok && before.Position == PositionOf(m)
}

// IsBatch reports whether a polled message is in the batch format, and at its expected position.
func IsBatch(m *Message) bool {
	_, _, ok := CountedBatch(m)
	return ok
}

// placeOf returns the value of headerPlace, or nil unless the user headers are those of a batch.
func placeOf(block []byte) (place []byte) {
	var version []byte
	for len(block) > 0 {
		e, rest, ok := cutEntry(block)
		if !ok {
			return nil
		}
		block = rest
		switch {
		case e.keyKind != kindString:
		case string(e.key) == headerVersion:
			version = e.value
		case string(e.key) == headerPlace:
			place = e.value
		}
	}
	if string(version) != batchVersion || len(place) != placeSize {
		return nil
	}
	return place
}
