package message

import (
	"context"
	"slices"

	"github.com/iggykafka/gateway/core/record"
)

// Limits bound what the records of a batch may become.
type Limits struct {
	// MaxRecordBytes bounds what a compressed record may grow to
	// (max.decompressed.message.bytes).
	MaxRecordBytes int32
	// MaxBytes bounds the messages of the batch together, as they are sent:
	// payloads, user headers and Overhead for each. It is what keeps a small
	// compressed batch from becoming more than there is memory for.
	MaxBytes int64
	// WriterEpoch leaves room in each message for WithWriterEpoch. [Stream] adds the header
	// itself, for [Writer.Stamp].
	WriterEpoch bool
}

// FromBatch appends a message for every record of a batch to dst, in order.
//
// The ids are those of NewID where the batch has a producer id, and random where
// it has none. A batch with the time of its append gives that time to all its
// messages. The records of a transactional batch, and a marker, are labelled.
// The messages of a compressed batch are not compressed, and name its codec.
//
// The messages are read only. Payloads of an uncompressed batch alias its
// bytes, which must stay as they are for as long as the messages are used;
// everything else is new, in a few pieces of memory that all messages of the
// batch share. b is not changed.
//
// ErrTooLarge: a record that Iggy does not store, or more than MaxBytes.
// record.ErrInvalid: records that do not decode. The error of ctx, which is
// looked at while compressed records are read. After an error dst comes back as
// it was.
func FromBatch(ctx context.Context, dst []Message, b record.Batch, limits Limits) ([]Message, error) {
	c := Converter{messages: dst}
	if err := c.convert(ctx, b, limits); err != nil {
		return dst, err
	}
	return c.messages, nil
}

// Converter is FromBatch with memory that is reused. It allocates nothing for a batch that
// resembles the previous one. The zero value is ready, for one goroutine at a time.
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

// The number of messages that there is room for at first: what the batch claims,
// as far as its bytes and the limits can be true to it.
const (
	smallestRecord  = 8    // bytes, uncompressed
	expectedAtFirst = 1024 // of a compressed batch
)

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

// Size returns how many bytes a message takes in a request.
func Size(m *Message) int64 {
	return Overhead + int64(len(m.Payload)) + int64(len(m.UserHeaders))
}
