package wire

import (
	"encoding/binary"
	"errors"
	"fmt"
)

// ErrHeader means that a request header is malformed, or extends beyond the end of its frame.
var ErrHeader = errors.New("malformed request header")

// MinPayload is the size in bytes of the smallest valid request: an API key, a version, a correlation ID and a
// null client ID.
const MinPayload = 10

// keyApiVersions is the only API whose response header never has tagged fields. A client sends it before it
// knows the broker's versions, so the oldest client must be able to read that header (KIP-511).
const keyApiVersions = 18

// Header holds the first three fields of a request header, which are the same in header versions 1 and 2. The
// API key and version determine the format of the rest, which [Split] parses.
type Header struct {
	Key           int16
	Version       int16
	CorrelationID int32
}

// fixedSize is the length in bytes of the fields of Header.
const fixedSize = 8

// ParseHeader reads the API key, the version and the correlation ID from a frame's payload. It returns
// [ErrHeader] if the payload is shorter than [MinPayload].
func ParseHeader(payload []byte) (Header, error) {
	if len(payload) < MinPayload {
		return Header{}, fmt.Errorf("%w: request has only %d bytes", ErrHeader, len(payload))
	}
	return Header{
		Key:           int16(binary.BigEndian.Uint16(payload)),     // #nosec G115 -- the same bits, as the protocol has them
		Version:       int16(binary.BigEndian.Uint16(payload[2:])), // #nosec G115 -- the same bits, as the protocol has them
		CorrelationID: int32(binary.BigEndian.Uint32(payload[4:])), // #nosec G115 -- the same bits, as the protocol has them
	}, nil
}

// Split returns the client ID and the request body of a payload that [ParseHeader] has accepted. Both point
// into the payload, and a null client ID is nil. Set flexible if the request's version is a flexible one
// (KIP-482). Its header then ends with tagged fields, which Split skips. It returns [ErrHeader] for a
// malformed header.
func Split(payload []byte, flexible bool) (clientID, body []byte, err error) {
	rest := payload[fixedSize:]
	n := int(int16(binary.BigEndian.Uint16(rest))) // #nosec G115 -- the same bits, as the protocol has them
	rest = rest[2:]
	if n > len(rest) {
		return nil, nil, fmt.Errorf("%w: client id needs %d bytes, but only %d remain", ErrHeader, n, len(rest))
	}
	if n > 0 {
		clientID, rest = rest[:n], rest[n:]
	}
	if flexible {
		if rest, err = skipTags(rest); err != nil {
			return nil, nil, err
		}
	}
	return clientID, rest, nil
}

// skipTags skips a section of tagged fields, which is a count followed by the tag, size and bytes of each
// field. A field takes at least two bytes, so the size of the frame bounds the loop.
func skipTags(b []byte) ([]byte, error) {
	count, b, err := uvarint(b)
	for ; err == nil && count > 0; count-- {
		var size uint32
		if _, b, err = uvarint(b); err != nil {
			break
		}
		if size, b, err = uvarint(b); err != nil {
			break
		}
		if uint64(size) > uint64(len(b)) {
			return nil, fmt.Errorf("%w: tagged field needs %d bytes, but only %d remain", ErrHeader, size, len(b))
		}
		b = b[size:]
	}
	return b, err
}

// uvarint reads an unsigned varint of 32 bits and returns what follows it.
func uvarint(b []byte) (uint32, []byte, error) {
	u, n := binary.Uvarint(b)
	if n <= 0 || n > binary.MaxVarintLen32 || u > 1<<32-1 {
		return 0, nil, fmt.Errorf("%w: truncated or overlong varint", ErrHeader)
	}
	return uint32(u), b[n:], nil
}

// PrefixSize is the length in bytes of a frame's length prefix.
const PrefixSize = 4

// AppendResponseHeader appends the beginning of a response frame to dst: a placeholder for the length prefix,
// which [Finish] fills in, and the correlation ID. If flexible is set, it adds an empty section of tagged
// fields, except in a response to ApiVersions.
func AppendResponseHeader(dst []byte, key int16, flexible bool, correlationID int32) []byte {
	dst = append(dst, 0, 0, 0, 0)
	dst = binary.BigEndian.AppendUint32(dst, uint32(correlationID)) // #nosec G115 -- the same bits, as the protocol has them
	if flexible && key != keyApiVersions {
		dst = append(dst, 0)
	}
	return dst
}

// Finish writes the length prefix into the first four bytes of answer, which [AppendResponseHeader] has
// started. size is the size of the whole frame, including that prefix. It may exceed len(answer) if the rest
// of the response is sent from other buffers.
func Finish(answer []byte, size int) {
	binary.BigEndian.PutUint32(answer, uint32(size-PrefixSize)) // #nosec G115 -- the same bits, as the protocol has them
}
