package message

import (
	"bytes"
	"fmt"
	"math"
	"slices"
	"strconv"
	"unicode/utf8"

	"github.com/iggykafka/gateway/core/record"
)

// Encode converts a Kafka record into an Iggy message with the given ID. The payload points into the record's
// value, unless the record needs an envelope. It returns [ErrTooLarge] if the record does not fit into a
// message.
func Encode(r *Record, id ID) (Message, error) { return new(encoder).encodeRecord(r, id) }

func (e *encoder) encodeRecord(r *Record, id ID) (Message, error) {
	raw := record.Record{Key: r.Key, Value: r.Value}
	for _, h := range r.Headers {
		raw.Headers.Append(h.Name, h.Value)
	}
	var m Message
	m.Header.Id = id
	e.begin(record.None, transaction{})
	err := e.encode(&m, r.Timestamp, &raw)
	return m, err
}

// encoder makes messages. The memory of one encoder's messages is shared.
type encoder struct {
	memory arena
	// copies: values are copied, because they do not stay where they are.
	copies bool
	// common are the user headers that every message of the batch begins with.
	common []byte
	// reserved is the number of bytes of user headers that are added later. A block other than
	// common has the capacity for them.
	reserved int
	// envelopes counts the records that got one.
	envelopes int

	digits [20]byte // of a timestamp
	names  [][]byte // of a record with many headers
}

// begin prepares for the records of a batch.
func (e *encoder) begin(codec record.Codec, t transaction) {
	e.copies, e.common = codec != record.None, plainBlock
	if e.copies || t.label != "" {
		const most = 128 // bytes of these headers
		e.common = slices.Clip(t.appendHeaders(appendCodec(append(e.memory.take(most), plainBlock...), codec)))
	}
}

// encode fills a message that has only its id. It ignores the record's deltas.
func (e *encoder) encode(m *Message, timestamp int64, r *record.Record) (err error) {
	var ts []byte
	m.Header.OriginTimestamp, ts = e.stamp(timestamp)
	size, fits := 0, true
	if r.Key != nil || r.Headers.Len() > 0 {
		size, fits = e.nativeSize(r)
	} else if n := len(r.Value); ts == nil && !e.copies && 0 < n && n <= MaxPayload {
		// The record is only a value, which needs no memory and no header of its own.
		m.Payload, m.UserHeaders = r.Value, e.common
		m.Header.PayloadLength, m.Header.UserHeaderLength = uint32(n), uint32(len(e.common))
		return nil
	}
	size += len(e.common)
	if ts != nil {
		size += entrySize(len(headerTimestamp), len(ts))
	}
	marker := valueMarker(r.Value)
	if marker != "" {
		size += entrySize(len(headerValue), len(marker))
	}
	if fits && size+e.reserved <= MaxUserHeaders {
		err = e.native(m, r, ts, marker, size)
	} else {
		e.envelopes++
		err = e.envelope(m, r, ts)
	}
	m.Header.PayloadLength, m.Header.UserHeaderLength = uint32(len(m.Payload)), uint32(len(m.UserHeaders))
	return err
}

// stamp returns the origin timestamp in µs, and what the timestamp header must
// say where that cannot: a record at the epoch is not one without a timestamp,
// and what is before it, or above what µs hold, does not fit.
func (e *encoder) stamp(ms int64) (origin uint64, header []byte) {
	switch {
	case ms > 0 && ms <= math.MaxUint64/1000:
		return uint64(ms) * 1000, nil
	case ms == -1:
		return 0, nil
	case ms == 0:
		return 0, append(e.digits[:0], timestampEpoch...)
	}
	return 0, strconv.AppendInt(e.digits[:0], ms, 10)
}

func valueMarker(value []byte) string {
	switch {
	case value == nil:
		return valueNull
	case len(value) == 0:
		return valueEmpty
	}
	return ""
}

// nativeSize returns what key and headers take as user headers; fits is false
// when one of them cannot be one.
func (e *encoder) nativeSize(r *record.Record) (size int, fits bool) {
	if r.Key != nil {
		if len(r.Key) == 0 || len(r.Key) > maxField {
			return 0, false
		}
		size = entrySize(len(headerKey), len(r.Key))
	}
	if r.Headers.Len() == 0 {
		return size, true
	}
	for h := r.Headers; h.Next(); {
		name := len(headerPrefix) + len(h.Name)
		size += entrySize(name, len(h.Value))
		if name > maxField || len(h.Value) == 0 || len(h.Value) > maxField || size > MaxUserHeaders {
			return 0, false
		}
	}
	return size, !e.repeats(&r.Headers)
}

// repeats reports whether a name is there twice. Readers that keep user headers
// in a map would lose one of them.
func (e *encoder) repeats(headers *record.Headers) bool {
	if headers.Len() < 2 {
		return false
	}
	e.names = e.names[:0]
	for h := *headers; h.Next(); {
		e.names = append(e.names, h.Name)
	}
	slices.SortFunc(e.names, bytes.Compare)
	repeated := len(slices.CompactFunc(e.names, bytes.Equal)) < len(e.names)
	clear(e.names) // they alias the batch
	return repeated
}

// native stores key and headers as user headers, which take size bytes.
func (e *encoder) native(m *Message, r *record.Record, ts []byte, marker string, size int) error {
	switch {
	case len(r.Value) > MaxPayload:
		return fmt.Errorf("%w: a value of %d bytes, limit %d", ErrTooLarge, len(r.Value), MaxPayload)
	case marker != "":
		m.Payload = placeholder
	case e.copies:
		m.Payload = append(e.memory.take(len(r.Value)), r.Value...)
	default:
		m.Payload = r.Value
	}
	if size == len(e.common) {
		m.UserHeaders = e.common
		return nil
	}
	block := append(e.memory.take(size+e.reserved), e.common...)
	if ts != nil {
		block = appendEntry(block, kindString, headerTimestamp, nil, ts)
	}
	if marker != "" {
		block = appendMark(block, headerValue, marker)
	}
	if r.Key != nil {
		block = appendEntry(block, kindString, headerKey, nil, r.Key)
	}
	for h := r.Headers; h.Next(); {
		block = appendEntry(block, keyKind(h.Name), headerPrefix, h.Name, h.Value)
	}
	m.UserHeaders = block
	return nil
}

// keyKind returns the kind of a header's key. Clients of other languages turn
// string keys into strings, which not all bytes are.
func keyKind(name []byte) byte {
	if utf8.Valid(name) {
		return kindString
	}
	return kindRaw
}

// envelope stores key, value and headers in the payload.
func (e *encoder) envelope(m *Message, r *record.Record, ts []byte) error {
	size := envelopeSize(r)
	if size > MaxPayload {
		return fmt.Errorf("%w: an envelope of %d bytes, limit %d", ErrTooLarge, size, MaxPayload)
	}
	m.Payload = appendEnvelope(e.memory.take(int(size)), r)
	n := len(e.common) + entrySize(len(headerEnvelope), len(envelopeVersion))
	if ts != nil {
		n += entrySize(len(headerTimestamp), len(ts))
	}
	block := append(e.memory.take(n+e.reserved), e.common...)
	if ts != nil {
		block = appendEntry(block, kindString, headerTimestamp, nil, ts)
	}
	m.UserHeaders = appendMark(block, headerEnvelope, envelopeVersion)
	return nil
}
