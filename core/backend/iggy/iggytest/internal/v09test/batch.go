package v09test

import (
	"errors"
	"slices"

	"github.com/zeebo/xxh3"

	"github.com/iggykafka/gateway/core/backend/iggy/iggytest/wiretest"
)

const (
	batchHeaderSize   = 256
	messageHeaderSize = 48
)

// AppendBatch appends messages as one batch. The first message's Offset and Timestamp are
// the batch's. The origin times must be within 71 minutes of each other.
func AppendBatch(to []byte, messages []wiretest.Message) []byte {
	origin := messages[0].Origin
	for _, m := range messages {
		origin = min(origin, m.Origin)
	}
	start := len(to)
	to = append(to, make([]byte, batchHeaderSize)...)
	var checksums []byte
	for i, m := range messages {
		at := len(to)
		to = append(le.AppendUint64(to, 0), m.ID[:]...)
		for _, v := range []int{i, int(m.Origin - origin), len(m.Headers), len(m.Payload), 0, 0} {
			to = le.AppendUint32(to, uint32(v))
		}
		to = append(append(to, m.Payload...), m.Headers...)
		le.PutUint64(to[at:], xxh3.Hash(to[at+8:]))
		checksums = append(checksums, to[at:at+8]...)
	}
	h := to[start:]
	le.PutUint64(h[8:], messages[0].Offset)
	le.PutUint64(h[16:], messages[0].Timestamp)
	le.PutUint64(h[24:], origin)
	le.PutUint64(h[32:], uint64(len(h)))
	le.PutUint32(h[48:], uint32(len(messages)))
	le.PutUint64(h[40:], xxh3.Hash(slices.Concat(h[:40], h[48:52], checksums)))
	return to
}

// ErrBadBatch means that a batch has a wrong length, count or checksum.
var ErrBadBatch = errors.New("invalid batch")

// ParseBatches verifies and decodes consecutive batches.
func ParseBatches(b []byte) ([]wiretest.Message, error) {
	var messages []wiretest.Message
	for len(b) > 0 {
		if len(b) < batchHeaderSize || le.Uint64(b[32:]) < batchHeaderSize || le.Uint64(b[32:]) > uint64(len(b)) {
			return nil, ErrBadBatch
		}
		h, rest := b[:batchHeaderSize], b[batchHeaderSize:le.Uint64(b[32:])]
		b = b[batchHeaderSize+len(rest):]
		covered, count := slices.Concat(h[:40], h[48:52]), uint32(0)
		for ; len(rest) >= messageHeaderSize; count++ {
			payloadEnd := messageHeaderSize + int(le.Uint32(rest[36:]))
			end := payloadEnd + int(le.Uint32(rest[32:]))
			if end > len(rest) || le.Uint64(rest) != xxh3.Hash(rest[8:end]) {
				return nil, ErrBadBatch
			}
			messages = append(messages, wiretest.Message{
				Checksum: le.Uint64(rest), ID: [16]byte(rest[8:]),
				Offset: le.Uint64(h[8:]) + uint64(le.Uint32(rest[24:])), Timestamp: le.Uint64(h[16:]),
				Origin:  le.Uint64(h[24:]) + uint64(le.Uint32(rest[28:])),
				Payload: rest[messageHeaderSize:payloadEnd], Headers: rest[payloadEnd:end],
			})
			covered, rest = append(covered, rest[:8]...), rest[end:]
		}
		if len(rest) > 0 || count != le.Uint32(h[48:]) || le.Uint64(h[40:]) != xxh3.Hash(covered) {
			return nil, ErrBadBatch
		}
	}
	return messages, nil
}

// SendBody is the body of a send to a partition.
func SendBody(stream, topic string, partition uint32, messages ...wiretest.Message) []byte {
	return AppendBatch(wiretest.SendRaw(stream, topic, partition, uint32(len(messages)), nil, nil), messages)
}
