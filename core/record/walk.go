package record

import (
	"context"
	"fmt"
)

// fields holds the parts of a record that Batch.walk decodes. A walk skips keys, values and headers, so unlike
// Batch.Read it needs no buffer for a large record.
type fields struct {
	timestampDelta int64
	offsetDelta    int32
	size           int32 // of the record, its length prefix not counted
	nullKey        bool
}

// streamedRecord reads one record field by field, and returns a precise error if it is invalid. A record longer than
// limit is refused before its content is read. The lengths inside a record are checked against the record's own
// length.
func (s *source) streamedRecord(limit int32) (fields, error) {
	var f fields
	size, err := s.int32()
	if err != nil {
		return f, err
	}
	if size < 0 || size > limit {
		return f, fmt.Errorf("%w: a record of %d bytes, limit %d", ErrInvalid, size, limit)
	}
	f.size = size
	end := s.pos() + int64(size)
	if err := s.skip(1); err != nil { // attributes, unused
		return f, err
	}
	if f.timestampDelta, err = s.varint(); err != nil {
		return f, err
	}
	if f.offsetDelta, err = s.int32(); err != nil {
		return f, err
	}
	if f.nullKey, err = s.skipBytes(end); err != nil { // key
		return f, err
	}
	if _, err = s.skipBytes(end); err != nil { // value
		return f, err
	}
	headers, err := s.int32()
	if err != nil {
		return f, err
	}
	// The smallest header has two length bytes.
	if headers < 0 || int64(headers) > (end-s.pos())/2 {
		return f, fmt.Errorf("%w: %d headers do not fit in %d bytes", ErrInvalid, headers, end-s.pos())
	}
	for range headers {
		null, err := s.skipBytes(end)
		if err == nil && null {
			err = fmt.Errorf("%w: a header without a name", ErrInvalid)
		}
		if err == nil {
			_, err = s.skipBytes(end)
		}
		if err != nil {
			return f, err
		}
	}
	if s.pos() != end {
		return f, fmt.Errorf("%w: record declares %d bytes but contains %d", ErrInvalid, size, int64(size)+s.pos()-end)
	}
	return f, nil
}

// skipBytes passes over a length and as many bytes, none of which may lie
// beyond end. A negative length means null.
func (s *source) skipBytes(end int64) (null bool, err error) {
	n, err := s.int32()
	if err != nil || n < 0 {
		return true, err
	}
	if int64(n) > end-s.pos() {
		return false, fmt.Errorf("%w: field needs %d bytes, but only %d remain", ErrInvalid, n, end-s.pos())
	}
	return false, s.skip(int64(n))
}

// walk calls visit with the index and the fields of each record, until visit returns false or an error. If it
// reaches the last record, it also checks that no bytes follow.
func (b Batch) walk(ctx context.Context, limit int32, visit func(index int32, f fields) (more bool, err error)) error {
	plan, err := b.plan()
	if err != nil {
		return err
	}
	var s *source
	if plan.codec == None {
		s = &source{buf: plan.data}
	} else {
		d, err := plan.open(ctx)
		if err != nil {
			return err
		}
		defer d.close()
		s = &d.source
	}
	for i := range b.Count {
		f, length := plainRecord(s.buf)
		if length > 0 && f.size <= limit {
			s.buf = s.buf[length:]
		} else if f, err = s.streamedRecord(limit); err != nil {
			return err
		}
		if more, err := visit(i, f); !more || err != nil {
			return err
		}
	}
	return s.done()
}
