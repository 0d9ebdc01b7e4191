package message

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"strconv"
	"sync"
	"unicode/utf8"

	"github.com/iggykafka/gateway/core/record"
)

// Decode converts an Iggy message into the Kafka record r, and reuses the memory of r.Headers. The key and the
// value point into the message. A native client's message gives a record with a null key, with its payload as
// the value, and with all of its user headers. The error matches [ErrUnreadable].
func Decode(m *Message, r *Record) error {
	var d decoder
	if err := d.decode(m); err != nil {
		return err
	}
	r.Timestamp, r.Key, r.Value, r.Headers = d.timestamp, d.record.Key, d.record.Value, r.Headers[:0]
	for h := d.record.Headers; h.Next(); {
		r.Headers = append(r.Headers, Header{h.Name, h.Value})
	}
	return nil
}

// Timestamp returns the timestamp of the record that a message stores, in ms since the epoch. logAppendTime
// has the meaning of [Batcher.LogAppendTime]. The error matches [ErrUnreadable].
func Timestamp(m *Message, logAppendTime bool) (int64, error) {
	d, ok := decoders.Get().(*decoder)
	if !ok {
		d = new(decoder)
	}
	defer decoders.Put(d)
	defer d.forget()
	if err := d.decode(m); err != nil {
		return 0, err
	}
	return d.time(m, logAppendTime), nil
}

// decoders lets calls of Timestamp reuse the memory of a decoder.
var decoders sync.Pool

// decoder converts messages into records, one after another. It keeps references to the last message, so
// the messages must not change until forget is called.
type decoder struct {
	// These describe the last message. The record's key and value alias it.
	record      record.Record
	timestamp   int64
	transaction transaction
	ownHeaders  ownHeaders

	// block is the encoded user headers from which ownHeaders and the record's headers were parsed, if parsed
	// is true. Consecutive messages often have the same user headers, which are then parsed only once.
	block  []byte
	parsed bool
	name   []byte // memory for a repaired header name
}

// keptHeaders is the size of the largest buffer for headers that a decoder keeps for reuse.
const keptHeaders = 1 << 20

// forget drops all references to messages.
func (d *decoder) forget() {
	headers := d.record.Headers
	if headers.Bytes() > keptHeaders {
		headers = record.Headers{}
	}
	*d = decoder{record: record.Record{Headers: headers}, name: d.name}
}

// decode converts a message, and leaves the result in the decoder's fields.
func (d *decoder) decode(m *Message) error {
	if !d.parsed || !bytes.Equal(m.UserHeaders, d.block) {
		if err := d.parse(m.UserHeaders); err != nil {
			return err
		}
	}
	if !d.native() {
		return d.gatewayRecord(m)
	}
	d.record.Key, d.record.Value = nil, notNil(m.Payload)
	d.timestamp, d.transaction = originTime(m), transaction{}
	return nil
}

// native reports whether an Iggy client wrote the last message.
func (d *decoder) native() bool { return d.ownHeaders.version == nil }

// plain reports whether the last message needs no special decoding: its payload is the record's value,
// and its origin timestamp is the record's timestamp.
func (d *decoder) plain() bool {
	return d.ownHeaders.envelope == nil && d.ownHeaders.value == nil && d.ownHeaders.timestamp == nil
}

// parse reads a block of user headers into d.ownHeaders and the record's headers.
func (d *decoder) parse(block []byte) error {
	d.parsed = false
	d.resetHeaders()
	if !d.ownHeaders.parse(block, &d.record.Headers) {
		return fmt.Errorf("%w: broken user headers", ErrUnreadable)
	}
	if v := d.ownHeaders.version; v == nil {
		d.nativeHeaders(block)
	} else if string(v) != layoutVersion {
		return fmt.Errorf("%w: layout version %x", ErrUnreadable, v[:min(len(v), 8)])
	}
	d.block, d.parsed = block, true
	return nil
}

func (d *decoder) resetHeaders() {
	if d.record.Headers.Bytes() > keptHeaders {
		d.record.Headers = record.Headers{}
	} else if d.record.Headers.Len() > 0 {
		d.record.Headers.Reset()
	}
}

// nativeHeaders makes all user headers of a native client's message the record's headers. The caller has
// checked that the block is well-formed.
func (d *decoder) nativeHeaders(block []byte) {
	d.ownHeaders = ownHeaders{}
	d.resetHeaders()
	for len(block) > 0 {
		var e entry
		e, block, _ = cutEntry(block)
		d.record.Headers.Append(d.nameOf(e.key), e.value)
	}
}

// nameOf converts the key of a native client's user header into the name of a Kafka header. The key may be
// any bytes, but some Kafka clients fail on a name that is not UTF-8. So each run of invalid bytes becomes one
// replacement character.
func (d *decoder) nameOf(key []byte) []byte {
	if utf8.Valid(key) {
		return key
	}
	d.name = d.name[:0]
	for wasInvalid := false; len(key) > 0; {
		r, size := utf8.DecodeRune(key)
		invalid := r == utf8.RuneError && size == 1
		if !invalid || !wasInvalid {
			d.name = utf8.AppendRune(d.name, r)
		}
		key, wasInvalid = key[size:], invalid
	}
	return d.name
}

// notNil returns an empty slice for nil, because a nil value would mean null.
func notNil(b []byte) []byte {
	if b == nil {
		return []byte{}
	}
	return b
}

// ownHeaders has the values of the gateway's own user headers, such as kafka.v and kafka.key. An absent one is nil.
type ownHeaders struct {
	version, timestamp, value, envelope []byte
	key, label, producer                []byte
	writer, destination                 []byte
	timestampKind                       byte
	codec                               record.Codec
}

// parse reads a block of user headers, and reports whether it is well-formed. It appends the
// record's headers to headers, unless that is nil. If one of the gateway's own
// headers is repeated, the last one counts.
func (f *ownHeaders) parse(block []byte, headers *record.Headers) bool {
	*f = ownHeaders{}
	if bytes.HasPrefix(block, plainBlock) {
		f.version, block = plainBlock[len(plainBlock)-len(layoutVersion):], block[len(plainBlock):]
	}
	for len(block) > 0 {
		keyKind, key, rest, ok := cutField(block)
		if !ok {
			return false
		}
		valueKind, value, rest, ok := cutField(rest)
		if !ok {
			return false
		}
		block = rest
		if len(key) >= len(headerPrefix) && string(key[:len(headerPrefix)]) == headerPrefix {
			if headers != nil {
				headers.Append(key[len(headerPrefix):], value)
			}
		} else if keyKind == kindString {
			f.note(key, valueKind, value)
		}
	}
	return true
}

// note keeps the value of a user header if its key is one of the gateway's own.
func (f *ownHeaders) note(key []byte, kind byte, value []byte) {
	switch string(key) {
	case headerVersion:
		f.version = value
	case headerCodec:
		f.codec = parseCodec(value)
	case headerTimestamp:
		f.timestamp, f.timestampKind = value, kind
	case headerValue:
		f.value = value
	case headerEnvelope:
		f.envelope = value
	case headerKey:
		f.key = value
	case headerTransaction:
		f.label = value
	case headerProducer:
		f.producer = value
	case headerWriter:
		f.writer = value
	case headerDestination:
		f.destination = value
	}
}

// gatewayRecord completes the record of a message that a gateway wrote, whose user headers have been parsed.
func (d *decoder) gatewayRecord(m *Message) (err error) {
	found, r := &d.ownHeaders, &d.record
	if found.timestamp == nil {
		d.timestamp = originTime(m)
	} else if d.timestamp, err = found.time(m); err != nil {
		return err
	}
	if len(found.label) == 0 {
		d.transaction = transaction{}
	} else if d.transaction, err = found.transaction(m); err != nil {
		return err
	}
	r.Key = found.key
	switch {
	case found.envelope != nil:
		return d.enveloped(m, found.envelope)
	case found.value == nil:
		r.Value = notNil(m.Payload)
	case string(found.value) == valueEmpty:
		r.Value = []byte{}
	case string(found.value) == valueNull:
		r.Value = nil
	default:
		return fmt.Errorf("%w: value marked as %.10q", ErrUnreadable, found.value)
	}
	return nil
}

// enveloped reads a record's key, value and headers from the envelope in the payload. It ignores any
// key and headers in the message's user headers.
func (d *decoder) enveloped(m *Message, version []byte) error {
	if string(version) != envelopeVersion {
		return fmt.Errorf("%w: envelope version %x", ErrUnreadable, version[:min(len(version), 8)])
	}
	d.resetHeaders()
	return openEnvelope(m.Payload, &d.record)
}

// originTime returns the time that the sender gave a message, in ms since the epoch. If the sender gave none,
// it returns the time at which the server stored the message.
func originTime(m *Message) int64 {
	if m.Header.OriginTimestamp == 0 {
		return serverTime(m)
	}
	return int64(m.Header.OriginTimestamp / 1000)
}

func serverTime(m *Message) int64 { return int64(m.Header.Timestamp / 1000) }

// time returns the timestamp of a message that has the header kafka.ts. The header is an int64, in which −1
// stands for a record without a timestamp. Earlier versions of this gateway wrote it as text.
func (f *ownHeaders) time(m *Message) (ms int64, err error) {
	if string(f.timestamp) == timestampEpoch {
		return 0, nil
	}
	if f.timestampKind == kindInt64 && len(f.timestamp) == 8 {
		ms = int64(binary.LittleEndian.Uint64(f.timestamp))
	} else if ms, err = strconv.ParseInt(string(f.timestamp), 10, 64); err != nil {
		return 0, fmt.Errorf("%w: timestamp %.20q", ErrUnreadable, f.timestamp)
	}
	if ms == -1 {
		return serverTime(m), nil
	}
	return ms, nil
}

// time returns the timestamp that the last message has for consumers.
func (d *decoder) time(m *Message, logAppendTime bool) int64 {
	if logAppendTime && d.native() && m.Header.Timestamp != 0 {
		return serverTime(m)
	}
	return d.timestamp
}
