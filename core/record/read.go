package record

import (
	"context"
	"fmt"
)

// Record is one record of a batch. Its offset and its timestamp are the batch's BaseOffset and BaseTimestamp
// plus its deltas, unless [Batch.LogAppendTime] overrides the timestamp.
type Record struct {
	OffsetDelta    int32
	TimestampDelta int64  // ms
	Key, Value     []byte // nil means null, which differs from empty
	Headers        Headers
}

// firstScratch is the initial size of the buffer for a record that does not fit into a decoder's own. It grows
// as the record's bytes are decompressed.
const firstScratch = 4 * readBuffer

// trustedScratch is how many bytes of a record must have been decompressed before its declared size is believed, and
// allocated in one step. Growing the buffer gradually to the end would leave several times that size as garbage.
const trustedScratch = 8 << 20

// oversized is the error of decompressed records above a limit. It also matches ErrTooLong.
type oversized struct{ error }

func (e oversized) Unwrap() []error { return []error{e.error, ErrTooLong} }

// Read decodes the records of the batch, and calls visit for each in order. It stops at the first error of
// visit, and returns it. The batch need not have passed [Check], and Read does not verify its CRC.
//
// The *Record is reused, so it is valid only during the call of visit. In an uncompressed batch, its key,
// value and headers point into b.Bytes, and stay valid as long as that does. In a compressed batch, the next
// record overwrites them.
//
// limit is the maximum decompressed size of one record in bytes, and applies only to compressed batches. A
// larger record gives an error that matches both [ErrInvalid] and [ErrTooLong]. Records that cannot be decoded
// give ErrInvalid. If ctx ends while compressed records are read, Read returns its error.
//
// In addition to [Batch.DecoderMemory], Read needs a buffer for the largest compressed record if that exceeds
// 32 KiB. The buffer takes at most twice the limit. Nothing is allocated for each record.
func (b Batch) Read(ctx context.Context, limit int32, visit func(*Record) error) error {
	if b.Count < 0 {
		return fmt.Errorf("%w: invalid record count %d", ErrInvalid, b.Count)
	}
	plan, err := b.plan()
	if err != nil {
		return err
	}
	var s *source
	if plan.codec == None {
		s, limit = &source{buf: plan.data}, int32(len(plan.data))
	} else {
		d, err := plan.open(ctx)
		if err != nil {
			return err
		}
		defer d.close()
		s = &d.source
	}
	var (
		r       Record
		scratch []byte
	)
	for range b.Count {
		if length := r.parsePlain(s.buf, limit); length > 0 {
			s.buf = s.buf[length:]
		} else if scratch, err = s.readRecord(&r, limit, scratch); err != nil {
			return err
		}
		if err := visit(&r); err != nil {
			return err
		}
	}
	return s.done()
}

// readRecord reads the next record into r. It returns scratch for the next call.
func (s *source) readRecord(r *Record, limit int32, scratch []byte) ([]byte, error) {
	size, err := s.int32()
	if err != nil {
		return scratch, err
	}
	if size < 0 || size > limit {
		err := fmt.Errorf("%w: a record of %d bytes, limit %d", ErrInvalid, size, limit)
		if size > limit && s.in != nil {
			err = oversized{err}
		}
		return scratch, err
	}
	body, scratch, err := s.take(int(size), scratch)
	if err != nil {
		return scratch, err
	}
	return scratch, r.parse(body)
}

// take returns the next n bytes as one slice. If they do not fit into the source's buffer, it collects them in
// scratch, which it returns for the next call.
func (s *source) take(n int, scratch []byte) (piece, grown []byte, err error) {
	for len(s.buf) < n && n <= len(s.mem) {
		if !s.fill() {
			return nil, scratch, s.broken()
		}
	}
	if len(s.buf) >= n {
		piece, s.buf = s.buf[:n:n], s.buf[n:]
		return piece, scratch, nil
	}
	scratch = scratch[:0]
	for len(scratch) < n {
		if len(s.buf) == 0 && !s.fill() {
			return nil, scratch, s.broken()
		}
		part := s.buf[:min(len(s.buf), n-len(scratch))]
		if cap(scratch) == 0 {
			scratch = make([]byte, 0, min(n, firstScratch))
		}
		if len(scratch) >= trustedScratch && cap(scratch) < n {
			scratch = append(make([]byte, 0, n), scratch...)
		}
		scratch = append(scratch, part...)
		s.buf = s.buf[len(part):]
	}
	return scratch[:n:n], scratch, nil
}

// parse reads a record from its bytes, without its length.
func (r *Record) parse(body []byte) error {
	rest, ok := r.parseDeltas(body)
	if !ok {
		return fmt.Errorf("%w: a record of %d bytes has an invalid timestamp or offset delta", ErrInvalid, len(body))
	}
	if r.Key, rest, ok = cutField(rest); !ok {
		return fmt.Errorf("%w: key extends beyond its record of %d bytes", ErrInvalid, len(body))
	}
	if r.Value, rest, ok = cutField(rest); !ok {
		return fmt.Errorf("%w: value extends beyond its record of %d bytes", ErrInvalid, len(body))
	}
	headers, size := varint(rest)
	// The smallest header has two length bytes.
	if size <= 0 || headers < 0 || headers > int64(len(rest)-size)/2 {
		return fmt.Errorf("%w: %d headers do not fit in %d bytes", ErrInvalid, headers, len(rest))
	}
	rest = rest[size:]
	r.Headers = Headers{left: int32(headers), raw: rest[:len(rest):len(rest)]}
	return checkHeaders(int32(headers), rest)
}

func (r *Record) parseDeltas(body []byte) (rest []byte, ok bool) {
	if len(body) < 1 {
		return nil, false
	}
	rest = body[1:] // attributes, unused
	var size int
	if r.TimestampDelta, size = varint(rest); size <= 0 {
		return nil, false
	}
	rest = rest[size:]
	delta, size := varint(rest)
	if size <= 0 || delta != int64(int32(delta)) {
		return nil, false
	}
	r.OffsetDelta = int32(delta)
	return rest[size:], true
}

// checkHeaders checks that raw consists of exactly n headers, so that Headers.Next cannot fail.
func checkHeaders(n int32, raw []byte) error {
	for range n {
		name, rest, ok := cutField(raw)
		if !ok {
			return fmt.Errorf("%w: header extends beyond its record", ErrInvalid)
		}
		if name == nil {
			return fmt.Errorf("%w: a header without a name", ErrInvalid)
		}
		if _, raw, ok = cutField(rest); !ok {
			return fmt.Errorf("%w: header extends beyond its record", ErrInvalid)
		}
	}
	if len(raw) > 0 {
		return fmt.Errorf("%w: %d bytes after a record's headers", ErrInvalid, len(raw))
	}
	return nil
}
