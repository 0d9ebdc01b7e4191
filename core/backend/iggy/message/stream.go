package message

import (
	"context"
	"encoding/binary"
	"fmt"
	"math"
	"sync"

	"github.com/iggykafka/gateway/core/record"
)

// Sink receives the messages of a batch, typically to encode them into a request.
type Sink interface {
	// Append copies a message, which is valid only during the call.
	Append(m *Message)
}

// Stream converts a batch as [FromBatch] does, but passes each message to a sink instead of collecting
// them. A payload aliases the batch or its decompressor, so the sink makes the only copy. With
// Limits.WriterEpoch, each message ends with the header of a zero Writer.
//
// It returns how many records needed an envelope. Errors are those of FromBatch. After one, the sink may
// have received some of the messages.
func Stream(ctx context.Context, sink Sink, b record.Batch, limits Limits) (envelopes int, err error) {
	s, ok := streams.Get().(*stream)
	if !ok {
		s = new(stream)
	}
	defer s.release()
	s.sink = sink
	s.start(b, limits)
	if marker, ok := b.Marker(); ok {
		if err = s.encodeMarker(&s.message, marker); err == nil {
			s.keepCommon()
			s.emit()
		}
		return 0, err
	}
	s.beginRecords()
	s.keepCommon()
	s.copies = false // the sink copies each value before the decompressor overwrites it
	err = b.Read(ctx, limits.MaxRecordBytes, s.add)
	return s.envelopes, err
}

// stream is the state of one call of Stream.
type stream struct {
	batchEncoder
	sink    Sink
	message Message
	// shared is the common user headers, followed by the writer's header if there is one.
	shared []byte
}

var streams sync.Pool

// keepCommon moves the common user headers out of the memory that each record reuses.
func (s *stream) keepCommon() {
	s.shared = append(append(s.shared[:0], s.common...), blankWriter[:s.reserved]...)
	s.common = s.shared[:len(s.common)]
}

func (s *stream) add(r *record.Record) error {
	s.memory.rewind()
	if err := s.encodeNext(&s.message, r); err != nil {
		return err
	}
	s.emit()
	return nil
}

// emit appends the header of a zero Writer to the message, if space is reserved for it, and passes the
// message to the sink.
func (s *stream) emit() {
	m := &s.message
	// A message with only the common headers can use the shared block, which already ends with the writer's header
	// if there is one.
	if len(m.UserHeaders) == len(s.common) {
		m.UserHeaders = s.shared
	} else {
		m.UserHeaders = append(m.UserHeaders, blankWriter[:s.reserved]...)
	}
	m.Header.UserHeaderLength = uint32(len(m.UserHeaders))
	s.sink.Append(m)
}

// release drops all references to the batch and the sink.
func (s *stream) release() {
	s.sink, s.message, s.batch = nil, Message{}, record.Batch{}
	s.memory.rewind()
	streams.Put(s)
}

// batchEncoder makes the messages of one batch, in order.
type batchEncoder struct {
	encoder
	batch  record.Batch
	limits Limits
	bytes  int64 // the size of the messages so far, as they are sent
	index  int64 // the index of the next record in the batch
	random ID    // the ID of the first record, if the batch has no producer
	// appendTime caches batch.LogAppendTime(), because each call of that copies the batch's header.
	appendTime bool
}

// start prepares for a batch. Either encodeMarker or beginRecords follows.
func (c *batchEncoder) start(b record.Batch, limits Limits) {
	c.batch = b
	c.limits = limits
	c.random = RandomID()
	c.appendTime = b.LogAppendTime()
	c.bytes = 0
	c.index = 0
	c.envelopes = 0
	c.reserved = 0
	if limits.WriterEpoch {
		c.reserved = writerSize
	}
}

func (c *batchEncoder) beginRecords() {
	var t transaction
	if b := &c.batch; b.Transactional() && b.ProducerID >= 0 {
		t = transaction{labelRecord, b.ProducerID, b.ProducerEpoch}
	}
	c.begin(c.batch.Codec(), t)
}

// encodeNext fills m with the next record.
func (c *batchEncoder) encodeNext(m *Message, r *record.Record) error {
	c.setID(&m.Header.Id)
	if err := c.encode(m, c.timestamp(r), r); err != nil {
		return fmt.Errorf("record %d: %w", c.index, err)
	}
	c.bytes += Size(m) + int64(c.reserved)
	if c.bytes > c.limits.MaxBytes {
		return fmt.Errorf("%w: messages of more than %d bytes in one batch", ErrTooLarge, c.limits.MaxBytes)
	}
	c.index++
	return nil
}

func (c *batchEncoder) timestamp(r *record.Record) int64 {
	if c.appendTime {
		return c.batch.MaxTimestamp
	}
	return c.batch.BaseTimestamp + r.TimestampDelta
}

// setID sets the id of the next record. After 2^31−1, a sequence wraps around to 0.
func (c *batchEncoder) setID(id *ID) {
	if c.batch.ProducerID < 0 {
		// Counting up from one random id is much cheaper than a new one, and as unique.
		*id = c.random
		binary.BigEndian.PutUint32(id[:], binary.BigEndian.Uint32(c.random[:])+uint32(c.index))
		return
	}
	sequence := int32((int64(c.batch.BaseSequence) + c.index) & math.MaxInt32)
	putID(id, c.batch.ProducerID, c.batch.ProducerEpoch, sequence, c.index == 0)
}
