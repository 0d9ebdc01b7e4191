package message

import (
	"context"
	"slices"

	"github.com/iggykafka/gateway/core/record"
)

// Limits restricts the size of the messages into which a batch is converted.
type Limits struct {
	// MaxRecordBytes limits the decompressed size of each record in a compressed batch
	// (max.decompressed.message.bytes).
	MaxRecordBytes int32
	// MaxBytes limits the total [Size] of the batch's messages. It keeps a small compressed batch from
	// exhausting the memory.
	MaxBytes int64
	// WriterEpoch reserves space in each message's user headers for the header that [WithWriterEpoch] adds.
	// [Stream] adds that header itself, for [Writer.Stamp] to fill in.
	WriterEpoch bool
}

// FromBatch converts each record of a Kafka batch into an Iggy message, and appends those to dst in order.
//
// The messages get their IDs from [NewID] if the batch has a producer ID, and random ones otherwise. A
// LogAppendTime batch gives its time to all of its messages. The messages of a transactional batch or a marker
// are labeled as such. Those of a compressed batch are uncompressed, but name its codec.
//
// The caller must not modify the messages. The payloads of an uncompressed batch point into b.Bytes, which
// must stay unchanged while the messages are in use. All other bytes are in a few new buffers that the
// messages share. FromBatch does not modify b.
//
// It returns [ErrTooLarge] if a record does not fit into an Iggy message, or if the messages exceed
// limits.MaxBytes. It returns record.ErrInvalid if the records cannot be decoded, and the error of ctx if that
// ends while compressed records are read. After an error, dst is returned unchanged.
func FromBatch(ctx context.Context, dst []Message, b record.Batch, limits Limits) ([]Message, error) {
	c := Converter{messages: dst}
	if err := c.convert(ctx, b, limits); err != nil {
		return dst, err
	}
	return c.messages, nil
}

// Converter converts batches as [FromBatch] does, but reuses its memory, so it allocates nothing for a batch
// that resembles the previous one. The zero value is ready to use. It is not safe for concurrent use.
type Converter struct {
	batchEncoder
	messages []Message
}

// Convert returns the messages of a batch. They are valid until the next Convert or Reset.
func (c *Converter) Convert(ctx context.Context, b record.Batch, limits Limits) ([]Message, error) {
	if len(c.messages) > 0 || c.memory.used > 0 {
		c.Reset()
	}
	if err := c.convert(ctx, b, limits); err != nil {
		return nil, err
	}
	return c.messages, nil
}

// Reset invalidates the messages, and drops all references to their batch.
func (c *Converter) Reset() {
	clear(c.messages)
	c.messages, c.batch = c.messages[:0], record.Batch{}
	c.memory.reset()
}

// convert appends to c.messages, or leaves them unchanged after an error.
func (c *Converter) convert(ctx context.Context, b record.Batch, limits Limits) (err error) {
	before := len(c.messages)
	c.start(b, limits)
	if marker, ok := b.Marker(); ok {
		err = c.encodeMarker(c.next(), marker)
	} else {
		c.beginRecords()
		c.messages = slices.Grow(c.messages, c.expected())
		err = b.Read(ctx, limits.MaxRecordBytes, c.add)
	}
	if err != nil {
		clear(c.messages[before:])
		c.messages = c.messages[:before]
	}
	return err
}

// These bound the number of messages that are allocated in advance, because the record count in a
// batch's header may be false.
const (
	smallestRecord  = 8    // bytes, uncompressed
	expectedAtFirst = 1024 // of a compressed batch
)

// expected returns for how many messages of the batch to allocate memory in advance.
func (c *Converter) expected() int {
	n := min(int64(c.batch.Count), c.limits.MaxBytes/(Overhead+1))
	if c.copies {
		n = min(n, expectedAtFirst)
	} else {
		n = min(n, int64(len(c.batch.Bytes)/smallestRecord))
	}
	return int(max(n, 0))
}

// next appends an empty message.
func (c *Converter) next() *Message {
	c.messages = append(c.messages, Message{})
	return &c.messages[len(c.messages)-1]
}

func (c *Converter) add(r *record.Record) error { return c.encodeNext(c.next(), r) }

// Size returns the number of bytes that a message takes in a request: its payload, its user headers and
// [Overhead].
func Size(m *Message) int64 {
	return Overhead + int64(len(m.Payload)) + int64(len(m.UserHeaders))
}
