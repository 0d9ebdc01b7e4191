// Package codec encodes the values in the snapshots (the saved state) of all types of groups.
// Numbers are unsigned varints. Strings and lists start with their length. The package also reads
// Kafka's ConsumerProtocol formats; see [Embedded].
package codec

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/google/uuid"

	"github.com/iggykafka/gateway/coordinator"
)

// MaxString is the length of the longest Kafka protocol string. The length is an int16 in the
// versions that are not flexible (KIP-482).
const MaxString = 1<<15 - 1

// AppendNumber appends a number that is not negative.
func AppendNumber[N ~int | ~int32 | ~int64 | ~uint8](b []byte, n N) []byte {
	return binary.AppendUvarint(b, uint64(n))
}

// AppendString appends a string or bytes.
func AppendString[S string | []byte](b []byte, s S) []byte {
	return append(AppendNumber(b, len(s)), s...)
}

// AppendStrings appends a list of strings.
func AppendStrings(b []byte, list []string) []byte {
	b = AppendNumber(b, len(list))
	for _, s := range list {
		b = AppendString(b, s)
	}
	return b
}

// ErrSnapshot is wrapped by every error of a [Reader].
var ErrSnapshot = errors.New("invalid group snapshot")

// Reader reads a snapshot. It returns zero values after its first error.
type Reader struct {
	rest []byte
	err  error
}

// NewReader returns a reader of the bytes that follow a snapshot's version.
func NewReader(b []byte) *Reader { return &Reader{rest: b} }

// Err returns the first error.
func (r *Reader) Err() error { return r.err }

// Require records problem as the reader's error if ok is false and there is no earlier error.
func (r *Reader) Require(ok bool, problem string) {
	if !ok && r.err == nil {
		r.rest, r.err = nil, fmt.Errorf("%w: %s", ErrSnapshot, problem)
	}
}

// Number reads a number from 0 to limit.
func (r *Reader) Number(limit int64) int64 {
	v, n := binary.Uvarint(r.rest)
	if r.Require(n > 0 && v <= math.MaxInt64 && int64(v) <= limit, "truncated or oversized number"); r.err != nil {
		return 0
	}
	r.rest = r.rest[n:]
	return int64(v) // #nosec G115 -- checked above
}

// Int32 reads a number that is not negative.
func (r *Reader) Int32() int32 { return int32(r.Number(math.MaxInt32)) } // #nosec G115 -- within the limit

// Count reads the length of a list or string. It fails if the length exceeds the number of
// remaining bytes, so corrupt data cannot cause a large allocation.
func (r *Reader) Count() int {
	n := int(r.Int32())
	if r.Require(n <= len(r.rest), "unexpected end of data"); r.err != nil {
		return 0
	}
	return n
}

// Bytes reads a length-prefixed byte string. The result shares memory with the snapshot.
func (r *Reader) Bytes() []byte {
	n := r.Count()
	b := r.rest[:n]
	r.rest = r.rest[n:]
	return b
}

// Text reads a string of at most MaxString bytes.
func (r *Reader) Text() string {
	b := r.Bytes()
	r.Require(len(b) <= MaxString, "a string is too long")
	return string(b)
}

// Strings reads a list of strings.
func (r *Reader) Strings() []string { return List(r, r.Text) }

// Millis reads a timeout, which is stored as a 32-bit number of milliseconds.
func (r *Reader) Millis() time.Duration { return time.Duration(r.Int32()) * time.Millisecond }

// TopicID reads a string of 16 bytes.
func (r *Reader) TopicID() uuid.UUID {
	id, err := uuid.FromBytes(r.Bytes())
	r.Require(err == nil, "a topic's ID is invalid")
	return id
}

// Each reads the length of a list, and calls read for each element until there is an error.
func (r *Reader) Each(read func()) {
	for n := r.Count(); n > 0 && r.err == nil; n-- {
		read()
	}
}

// List reads a list, and calls read to decode each element. It returns nil for an empty list.
func List[T any](r *Reader, read func() T) (list []T) {
	r.Each(func() { list = append(list, read()) })
	return list
}

// End records an error if any bytes have not been read.
func (r *Reader) End() {
	if len(r.rest) > 0 {
		r.Require(false, fmt.Sprintf("%d trailing bytes", len(r.rest)))
	}
}

// AppendProtocols appends the protocols of a classic member.
func AppendProtocols(b []byte, list []coordinator.Protocol) []byte {
	b = AppendNumber(b, len(list))
	for _, p := range list {
		b = AppendString(AppendString(b, p.Name), p.Metadata)
	}
	return b
}

// Protocols reads what AppendProtocols wrote. The result shares no memory with the snapshot.
func (r *Reader) Protocols() []coordinator.Protocol {
	return List(r, func() coordinator.Protocol {
		return coordinator.Protocol{Name: r.Text(), Metadata: append([]byte(nil), r.Bytes()...)}
	})
}
