package message

import (
	"encoding/binary"

	iggcon "github.com/apache/iggy/foreign/go/contracts"
)

// This file encodes and parses Iggy's user headers. All user headers of one message, encoded, are called a block.

// These are the keys of the user headers that a gateway writes. The package comment gives their meanings.
const (
	headerVersion   = "kafka.v"
	headerTimestamp = "kafka.ts"
	headerValue     = "kafka.value"
	headerEnvelope  = "kafka.envelope"
	headerKey       = "kafka.key"
	headerPrefix    = "kafka.h."
)

// These are the fixed values of those headers.
const (
	layoutVersion   = "\x01" // of headerVersion
	envelopeVersion = "\x01" // of headerEnvelope
	valueNull       = "null"
	valueEmpty      = "empty"
	timestampEpoch  = "epoch" // of headerTimestamp in its text form
)

// placeholder is the payload of a record whose value is null or empty, because Iggy refuses an empty
// payload. It is shared, and must not be modified.
var placeholder = []byte{0}

// A user header is encoded as two fields, its key and its value. Each field is a kind (u8), a length (u32,
// little-endian) and the bytes.
const (
	fieldOverhead = 1 + 4
	entryOverhead = 2 * fieldOverhead
)

// These are the kinds of fields that the gateway distinguishes.
const (
	kindRaw    = byte(iggcon.Raw)
	kindString = byte(iggcon.String)
	kindInt64  = byte(iggcon.Int64)
)

// entry is one user header.
type entry struct {
	keyKind    byte
	key, value []byte
}

// cutEntry returns the first user header of a block, and the rest of the block. It also accepts unknown
// kinds, and lengths beyond Iggy's limits, and returns such a field's bytes as they are.
func cutEntry(block []byte) (e entry, rest []byte, ok bool) {
	if e.keyKind, e.key, rest, ok = cutField(block); !ok {
		return entry{}, nil, false
	}
	_, e.value, rest, ok = cutField(rest)
	return e, rest, ok
}

func cutField(b []byte) (kind byte, field, rest []byte, ok bool) {
	if len(b) < fieldOverhead || b[0] == 0 {
		return 0, nil, nil, false
	}
	n := binary.LittleEndian.Uint32(b[1:])
	b, kind = b[fieldOverhead:], b[0]
	if uint64(n) > uint64(len(b)) {
		return 0, nil, nil, false
	}
	return kind, b[:n:n], b[n:], true
}

func entrySize(key, value int) int { return entryOverhead + key + value }

// appendEntry appends a user header whose key is prefix and name together.
func appendEntry(block []byte, keyKind byte, prefix string, name, value []byte) []byte {
	block = append(block, keyKind)
	block = binary.LittleEndian.AppendUint32(block, uint32(len(prefix)+len(name)))
	block = append(append(block, prefix...), name...)
	block = append(block, kindRaw)
	block = binary.LittleEndian.AppendUint32(block, uint32(len(value)))
	return append(block, value...)
}

// appendOwnHeader appends one of the gateway's own headers.
func appendOwnHeader(block []byte, key, value string) []byte {
	return appendEntry(block, kindString, key, nil, []byte(value))
}

// appendTimestamp appends the header kafka.ts, whose value is a little-endian int64. Apache Iggy's gateway reads it
// only if it has that kind.
func appendTimestamp(block, value []byte) []byte {
	block = appendEntry(block, kindString, headerTimestamp, nil, value)
	block[len(block)-len(value)-fieldOverhead] = kindInt64
	return block
}

// plainBlock is the block of a record with neither key nor headers, which has only the version header. It is
// shared, and must not be modified.
var plainBlock = appendOwnHeader(nil, headerVersion, layoutVersion)

// version returns the value of the version header, or nil if there is none, as in a native client's message.
// If there are several, the last one counts, as it would for a client that keeps headers in a map. ok is false
// if the block is malformed.
func version(block []byte) (value []byte, ok bool) {
	for len(block) > 0 {
		var e entry
		if e, block, ok = cutEntry(block); !ok {
			return nil, false
		}
		if e.keyKind == kindString && string(e.key) == headerVersion {
			value = e.value
		}
	}
	return value, true
}

// FromGateway reports whether a gateway wrote the message, with any version of the layout. Only then do its
// ID and its user headers have the meanings that this package describes.
func FromGateway(m *Message) bool {
	v, ok := version(m.UserHeaders)
	return ok && v != nil
}
