package wire

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/iggykafka/gateway/core/guard"
)

// ErrFrameSize means that a frame's length prefix is below 1 or above the reader's limit.
var ErrFrameSize = errors.New("illegal frame length")

const (
	// ReadAhead is the size in bytes of a Reader's own buffer. A frame that fits into it is used in place,
	// without a copy.
	ReadAhead = 2 << 10
	// firstStep is the size of the first pooled buffer for a frame that does not fit into the reader's own.
	firstStep = 64 << 10
	// streamGap is the longest pause between two large frames for which the first counts as evidence that the
	// second will arrive in full.
	streamGap = time.Second
)

// Reader splits a byte stream into Kafka's length-prefixed frames. For each frame, call [Reader.Await],
// [Reader.Prefix] and [Reader.Frame] in this order, and then [Frame.Release]. The steps are separate so that
// the caller can set deadlines and wait for memory between them. A Reader is not safe for concurrent use.
type Reader struct {
	src  io.Reader
	pool *Pool
	max  int
	buf  []byte // the unread bytes are buf[r:w]
	r, w int

	lastSize int       // of the last large frame
	lastAt   time.Time // when it was complete
}

// NewReader returns a Reader that reads from src, and takes the buffers for large frames from pool. It refuses
// frames of more than maxFrame bytes, not counting the length prefix.
func NewReader(src io.Reader, pool *Pool, maxFrame int) *Reader {
	return &Reader{src: src, pool: pool, max: maxFrame, buf: make([]byte, ReadAhead)}
}

// Limit replaces the maxFrame of [NewReader], starting with the next call of Prefix.
func (r *Reader) Limit(maxFrame int) { r.max = maxFrame }

// Frame is one request without its length prefix. Payload holds the request's header and body.
type Frame struct {
	Payload []byte
	pool    *Pool
	lent    *Buffer // the pooled buffer, or nil if the payload is in the reader's own
}

// Release returns the frame's buffer to the pool. The payload must not be used afterwards. Releasing the zero
// Frame does nothing.
func (f *Frame) Release() {
	if f.lent != nil {
		f.pool.Put(f.lent)
	}
	*f = Frame{}
}

// Detach moves the Reader to a new buffer, so that it can read the next frame while the previous one is still
// in use. Otherwise that read could overwrite the payload of a small frame.
func (r *Reader) Detach() {
	buf := make([]byte, ReadAhead)
	r.w = copy(buf, r.buf[r.r:r.w])
	r.r, r.buf = 0, buf
}

// Await blocks until the first byte of the next frame has arrived. It returns io.EOF if the stream ends first.
// Before the call, release the previous frame or call Detach.
func (r *Reader) Await() error { return r.need(1) }

// Prefix waits for the length prefix of the next frame, and returns the size of its payload in bytes. It
// returns [ErrFrameSize] unless that is between 1 and the reader's limit. It does not consume the prefix, so
// it can be called again.
func (r *Reader) Prefix() (int, error) {
	if err := r.need(PrefixSize); err != nil {
		return 0, unexpected(err)
	}
	n := int(int32(binary.BigEndian.Uint32(r.buf[r.r:]))) // #nosec G115 -- the same bits, as the protocol has them
	if n < 1 || n > r.max {
		return 0, fmt.Errorf("%w: %d bytes, expected 1 to %d%s", ErrFrameSize, n, r.max, foreign([PrefixSize]byte(r.buf[r.r:])))
	}
	return n, nil
}

// Peek waits for the beginning of the next frame's payload, and returns as much as fits into the reader's
// buffer, without consuming it. size is the result of Prefix. The bytes are valid until the next call on the
// Reader.
func (r *Reader) Peek(size int) ([]byte, error) {
	n := min(PrefixSize+size, len(r.buf))
	if err := r.need(n); err != nil {
		return nil, unexpected(err)
	}
	return r.buf[r.r+PrefixSize : r.r+n], nil
}

// foreign returns a hint for an error message if an invalid length prefix is really the start of a TLS
// handshake or an HTTP request.
func foreign(begin [PrefixSize]byte) string {
	switch s := string(begin[:]); {
	case s[:2] == "\x16\x03":
		return "; the client speaks TLS to a plaintext listener"
	case s == "GET ", s == "HEAD", s == "POST", s == "PUT ":
		return "; the client speaks HTTP"
	}
	return ""
}

// Arrived reports whether at least n unread bytes are buffered. Await does not block if one byte is, and
// Prefix if [PrefixSize] bytes are.
func (r *Reader) Arrived(n int) bool { return r.w-r.r >= n }

// FrameArrived reports whether the next frame, whose payload has size bytes, is completely buffered, so that
// Frame will not block.
func (r *Reader) FrameArrived(size int) bool { return r.Arrived(PrefixSize + size) }

// Frame reads and consumes the next frame. size is the result of Prefix. A frame that does not fit into the
// reader's own buffer gets a pooled one, whose memory is reserved from lease step by step as the bytes arrive.
// ctx limits only the wait for that memory.
func (r *Reader) Frame(ctx context.Context, size int, lease *guard.Lease) (Frame, error) {
	if PrefixSize+size <= len(r.buf) {
		if err := r.need(PrefixSize + size); err != nil {
			return Frame{}, unexpected(err)
		}
		start := r.r + PrefixSize
		r.r = start + size
		return Frame{Payload: r.buf[start:r.r:r.r]}, nil
	}
	f := Frame{pool: r.pool}
	if err := r.large(ctx, &f, size, lease); err != nil {
		f.Release()
		return Frame{}, unexpected(err)
	}
	return f, nil
}

// large reads a frame that does not fit into the reader's buffer into a pooled one.
//
// A client must not be able to occupy memory by sending only a length. So large takes no buffer until the
// reader's own is full, and none of the full size until about half of the frame has arrived. It collects that
// half in smaller parts, and copies it once. A large frame that came just before counts towards the half, so a
// stream of similar frames is not copied at all.
func (r *Reader) large(ctx context.Context, f *Frame, size int, lease *guard.Lease) error {
	if err := r.need(len(r.buf)); err != nil {
		return err
	}
	r.r += PrefixSize
	var store [20]*Buffer // each part doubles the total, so 20 are enough for any size
	parts := store[:0]
	defer func() {
		for _, part := range parts {
			r.pool.Put(part)
		}
	}()
	// due is how many bytes must arrive before the full buffer is taken. That buffer then has at most twice as many,
	// plus firstStep. For 1 MiB, 480 KiB are due, in parts of 64, 64, 128 and 224 KiB. Up to firstStep, none are.
	have, due := 0, (size-firstStep+1)/2
	if time.Since(r.lastAt) <= streamGap {
		due -= r.lastSize
	}
	for have < due {
		room := min(max(firstStep, have), due-have)
		if err := lease.Reserve(ctx, int64(room)); err != nil {
			return err
		}
		part := r.pool.Get(room)
		part.B = part.B[:room]
		parts = append(parts, part)
		if err := r.fill(part.B); err != nil {
			return err
		}
		have += room
	}
	if err := lease.Reserve(ctx, int64(size-have)); err != nil {
		return err
	}
	f.lent = r.pool.Get(size)
	f.Payload = f.lent.B[:size]
	at := 0
	for _, part := range parts {
		at += copy(f.Payload[at:], part.B)
		r.pool.Put(part)
	}
	// Drop the references now: the lease covers only the full buffer, and fill may wait long. The deferred Put then gets
	// nil for each part, and does nothing.
	clear(parts)
	err := r.fill(f.Payload[at:])
	r.lastSize, r.lastAt = size, time.Now()
	return err
}

// fill reads all of p.
func (r *Reader) fill(p []byte) error {
	n := copy(p, r.buf[r.r:r.w])
	r.r += n
	_, err := io.ReadFull(r.src, p[n:])
	return err
}

// need reads until n bytes are buffered. n must not exceed the buffer.
func (r *Reader) need(n int) error {
	if r.w-r.r >= n {
		return nil
	}
	if r.r == r.w {
		r.r, r.w = 0, 0
	} else if r.r+n > len(r.buf) {
		r.w = copy(r.buf, r.buf[r.r:r.w])
		r.r = 0
	}
	for r.w-r.r < n {
		m, err := r.src.Read(r.buf[r.w:])
		r.w += m
		if err != nil && r.w-r.r < n {
			return err
		}
	}
	return nil
}

// unexpected converts io.EOF to io.ErrUnexpectedEOF, for a stream that ends inside a frame.
func unexpected(err error) error {
	if err == io.EOF {
		return io.ErrUnexpectedEOF
	}
	return err
}
