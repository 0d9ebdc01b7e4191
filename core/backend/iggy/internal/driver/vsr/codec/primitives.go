package codec

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/vsr/frame"
)

var le = binary.LittleEndian

// Kinds of identifiers.
const (
	numericID = 1
	namedID   = 2
)

// writer is a frame under construction.
type writer []byte

// newWriter has enough capacity for most requests.
func newWriter() writer { return frame.New(128) }

func (w writer) u8(v uint8) writer     { return append(w, v) }
func (w writer) u32(v uint32) writer   { return le.AppendUint32(w, v) }
func (w writer) u64(v uint64) writer   { return le.AppendUint64(w, v) }
func (w writer) name(s string) writer  { return append(w.u8(uint8(len(s))), s...) }
func (w writer) id(name string) writer { return w.u8(namedID).name(name) }

// ErrMalformed means that a response body cannot be decoded.
var ErrMalformed = errors.New("malformed response body")

// reader consumes a body. After the first error, all reads return zero values.
type reader struct {
	rest []byte
	err  error
}

func (r *reader) fail(format string, args ...any) {
	if r.err == nil {
		r.err = fmt.Errorf("%w: %s", ErrMalformed, fmt.Sprintf(format, args...))
	}
	r.rest = nil
}

// more reports whether unread bytes remain.
func (r *reader) more() bool { return len(r.rest) > 0 }

func (r *reader) take(n uint64) []byte {
	if n > uint64(len(r.rest)) {
		r.fail("field of %d bytes, but only %d remain", n, len(r.rest))
		return nil
	}
	taken := r.rest[:n:n]
	r.rest = r.rest[n:]
	return taken
}

func (r *reader) u8() uint8 {
	if b := r.take(1); b != nil {
		return b[0]
	}
	return 0
}

func (r *reader) u32() uint32 {
	if b := r.take(4); b != nil {
		return le.Uint32(b)
	}
	return 0
}

func (r *reader) u64() uint64 {
	if b := r.take(8); b != nil {
		return le.Uint64(b)
	}
	return 0
}

func (r *reader) bool() bool      { return r.u8() != 0 }
func (r *reader) name() string    { return string(r.take(uint64(r.u8()))) }
func (r *reader) bytes32() []byte { return r.take(uint64(r.u32())) }

// count checks that n elements of at least size bytes can follow.
func (r *reader) count(n uint32, size int) int {
	if uint64(n) > uint64(len(r.rest)/size) {
		r.fail("%d elements in %d bytes", n, len(r.rest))
		return 0
	}
	return int(n)
}
