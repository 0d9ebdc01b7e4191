package message

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"math"
	"slices"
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

// encoder converts records into messages. It takes the memory for their user headers and copied payloads
// from one arena.
type encoder struct {
	memory arena
	// copies is true if values have to be copied, because they lie in a decompressor's buffer, which is reused.
	copies bool
	// common are the user headers that every message of the batch begins with.
	common []byte
	// reserved is the size of the writer's header, if the caller adds that later, and otherwise 0. Each
	// block of user headers but common is allocated with the capacity for it.
	reserved int
	// envelopes is the number of records that needed an envelope.
	envelopes int

	time  [8]byte  // memory for the value of the header kafka.ts
	names [][]byte // memory for the header names that repeats sorts
}

// begin prepares for the records of a batch.
func (e *encoder) begin(codec record.Codec, t transaction) {
	e.copies, e.common = codec != record.None, plainBlock
	if e.copies || t.label != "" {
		const most = 128 // an upper bound on the size of the common headers
		block := append(e.memory.take(most), plainBlock...)
		block = appendCodec(block, codec)
		block = t.appendHeaders(block)
		e.common = slices.Clip(block)
	}
}

// encode stores a record in m, of which only the ID is set. It ignores the record's offset and timestamp deltas.
func (e *encoder) encode(m *Message, timestamp int64, r *record.Record) (err error) {
	// ts is the value of the header kafka.ts, or nil if the origin timestamp is enough.
	var ts []byte
	m.Header.OriginTimestamp, ts = e.stamp(timestamp)
	size, fits := 0, true
	if r.Key != nil || r.Headers.Len() > 0 {
		size, fits = e.userHeadersSize(r)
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
		err = e.withoutEnvelope(m, r, ts, marker, size)
	} else {
		e.envelopes++
		err = e.envelope(m, r, ts)
	}
	m.Header.PayloadLength, m.Header.UserHeaderLength = uint32(len(m.Payload)), uint32(len(m.UserHeaders))
	return err
}

// stamp converts a record's timestamp into Iggy's origin timestamp, which is unsigned, counts µs, and is 0 for
// none. That cannot express the epoch itself, an earlier time, or one so late that its µs overflow. For those,
// stamp returns the value of the header kafka.ts, and otherwise a nil header.
func (e *encoder) stamp(ms int64) (origin uint64, header []byte) {
	switch {
	case ms > 0 && ms <= math.MaxUint64/1000:
		return uint64(ms) * 1000, nil
	case ms == -1:
		return 0, nil
	}
	return 0, binary.LittleEndian.AppendUint64(e.time[:0], uint64(ms)) // #nosec G115 -- an i64
}

// valueMarker returns the value of the header kafka.value for a null or empty value, and otherwise "".
func valueMarker(value []byte) string {
	switch {
	case value == nil:
		return valueNull
	case len(value) == 0:
		return valueEmpty
	}
	return ""
}

// userHeadersSize returns the size of the user headers that would store a record's key and headers. fits is false
// if Iggy's rules for user headers forbid that, so that the record needs an envelope.
func (e *encoder) userHeadersSize(r *record.Record) (size int, fits bool) {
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

// repeats reports whether two headers have the same name. Clients that keep user headers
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

// withoutEnvelope stores a record's value as the payload, and its key and headers as user
// headers. size is the size of all user headers.
func (e *encoder) withoutEnvelope(m *Message, r *record.Record, ts []byte, marker string, size int) error {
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
		block = appendTimestamp(block, ts)
	}
	if marker != "" {
		block = appendOwnHeader(block, headerValue, marker)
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

// keyKind returns the kind for the key of a user header. Iggy's clients in other languages decode a key of
// the kind string as text, so a name that is not UTF-8 gets the kind raw.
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
		block = appendTimestamp(block, ts)
	}
	m.UserHeaders = appendOwnHeader(block, headerEnvelope, envelopeVersion)
	return nil
}
