package vsrtest

import (
	"bytes"
	"errors"
	"math"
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
func AppendBatch(to []byte, messages []wiretest.Message) []byte { return Batch{}.Append(to, messages) }

// Producer is the producer section of a batch in protocol 0.12.
type Producer struct {
	ID       uint64
	Epoch    uint16
	Sequence uint32
}

// Batch is what a batch has beyond its messages.
type Batch struct {
	// Skipped is the number of messages that a poll has cut from its front.
	Skipped  int
	Producer *Producer
}

// Append is AppendBatch, with the additional fields of b.
func (b Batch) Append(to []byte, messages []wiretest.Message) []byte {
	origin, size := messages[0].Origin, batchHeaderSize
	for _, m := range messages {
		origin = min(origin, m.Origin)
		size += messageHeaderSize + len(m.Payload) + len(m.Headers)
	}
	to = slices.Grow(to, size)
	start := len(to)
	to = append(to, make([]byte, batchHeaderSize)...)
	var checksums []byte
	for i, m := range messages {
		at := len(to)
		to = append(le.AppendUint64(to, 0), m.ID[:]...)
		for _, v := range []int{b.Skipped + i, int(m.Origin - origin), len(m.Headers), len(m.Payload), 0, 0} {
			to = le.AppendUint32(to, uint32(v))
		}
		to = append(append(to, m.Payload...), m.Headers...)
		le.PutUint64(to[at:], xxh3.Hash(to[at+8:]))
		checksums = append(checksums, to[at:at+8]...)
	}
	h := to[start:]
	le.PutUint64(h[8:], messages[0].Offset-uint64(b.Skipped))
	le.PutUint64(h[16:], messages[0].Timestamp)
	le.PutUint64(h[24:], origin)
	le.PutUint64(h[32:], uint64(len(h)))
	le.PutUint32(h[48:], uint32(len(messages)))
	if p := b.Producer; p != nil {
		h[52] = 1
		le.PutUint64(h[56:], p.ID)
		le.PutUint16(h[64:], p.Epoch)
		le.PutUint32(h[68:], p.Sequence)
	}
	le.PutUint64(h[40:], xxh3.Hash(append(hashedFields(h), checksums...)))
	return to
}

// hashedFields returns the bytes of a batch's header that its checksum covers.
func hashedFields(h []byte) []byte {
	if h[52] == 1 {
		return slices.Concat(h[:40], h[48:53], h[56:66], h[68:72])
	}
	return slices.Concat(h[:40], h[48:52])
}

// ProducerOf returns the producer section of a valid batch, or nil.
func ProducerOf(batch []byte) *Producer {
	if batch[52] != 1 {
		return nil
	}
	return &Producer{le.Uint64(batch[56:]), le.Uint16(batch[64:]), le.Uint32(batch[68:])}
}

// IsSendable reports whether valid batches are what a client may send: one batch, with
// consecutive messages, a producer section within Kafka's ranges, and zeros in the fields
// that are reserved or the server's.
func IsSendable(batch []byte) bool {
	zero := func(b ...[]byte) bool { return len(bytes.Trim(slices.Concat(b...), "\x00")) == 0 }
	valid := le.Uint64(batch[32:]) == uint64(len(batch)) && zero(batch[:24], batch[53:56], batch[66:68], batch[72:batchHeaderSize])
	if p := ProducerOf(batch); p != nil {
		valid = valid && p.ID <= math.MaxInt64 && p.Epoch <= math.MaxInt16 && p.Sequence <= math.MaxInt32
	} else {
		valid = valid && zero(batch[52:72])
	}
	for i, rest := uint32(0), batch[batchHeaderSize:]; valid && len(rest) > 0; i++ {
		valid = le.Uint32(rest[24:]) == i && le.Uint64(rest[40:]) == 0
		rest = rest[messageHeaderSize+le.Uint32(rest[32:])+le.Uint32(rest[36:]):]
	}
	return valid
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
		covered, count := hashedFields(h), uint32(0)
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
