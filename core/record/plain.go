package record

// This file has the fast paths for decoding records. They handle a "plain" record: one that is valid, lies wholly in
// the buffer, and has only short varints. For any other record they return a length of 0. The caller then uses the
// general decoder (walk.go or read.go), which also says what is wrong with an invalid record.

// maxShortVarint is the most bytes of a varint that shortVarint reads. Their 28 bits
// fit an int32.
const maxShortVarint = 4

// plainRecord parses the record at the start of b, and returns its length with the
// prefix. It is the fast path of a walk, and returns a length of 0 for a record
// that is invalid, does not lie wholly in b, or has a long varint.
func plainRecord(b []byte) (f fields, length int) {
	size, at := shortVarint(b, 0)
	end := at + size
	if size <= 0 || end > len(b) {
		return f, 0
	}
	b = b[:end]
	timestampDelta, at := shortVarint(b, at+1) // after the attributes
	offsetDelta, at := shortVarint(b, at)
	key, at := shortVarint(b, at)
	value, at := shortVarint(b, at+max(key, 0))
	headers, at := shortVarint(b, at+max(value, 0))
	for ; headers > 0 && at < end; headers-- {
		var name int
		if name, at = shortVarint(b, at); name < 0 {
			return f, 0
		}
		value, at = shortVarint(b, at+name)
		at += max(value, 0)
	}
	if headers != 0 || at != end {
		return f, 0
	}
	return fields{timestampDelta: int64(timestampDelta), offsetDelta: int32(offsetDelta), size: int32(size), nullKey: key < 0}, end
}

// parsePlain is plainRecord for Read: it sets r, whose fields then alias b. It also returns 0
// for a record above limit bytes.
func (r *Record) parsePlain(b []byte, limit int32) (length int) {
	size, at := shortVarint(b, 0)
	end := at + size
	if size <= 0 || size > int(limit) || end > len(b) {
		return 0
	}
	b = b[:end:end]
	timestampDelta, at := shortVarint(b, at+1) // after the attributes
	offsetDelta, at := shortVarint(b, at)
	key, keyAt := shortVarint(b, at)
	value, valueAt := shortVarint(b, keyAt+max(key, 0))
	headers, at := shortVarint(b, valueAt+max(value, 0))
	if at > end || headers < 0 || (headers > 0 || at < end) && checkHeaders(int32(headers), b[at:]) != nil {
		return 0
	}
	r.TimestampDelta, r.OffsetDelta = int64(timestampDelta), int32(offsetDelta)
	r.Key, r.Value = fieldAt(b, keyAt, key), fieldAt(b, valueAt, value)
	r.Headers.Name, r.Headers.Value, r.Headers.left, r.Headers.raw = nil, nil, int32(headers), b[at:]
	return end
}

// fieldAt returns a field of n bytes. A negative n means null.
func fieldAt(b []byte, at, n int) []byte {
	if n < 0 {
		return nil
	}
	return b[at : at+n : at+n]
}

// shortVarint reads the zigzag varint at b[at] and returns the position after it. If
// there is none, that position is beyond len(b), so that all further reads fail too.
func shortVarint(b []byte, at int) (v, next int) {
	// This form avoids the checks that the compiler would add for a variable shift, and for an index after a signed
	// comparison.
	for scale := 1; uint(at) < uint(len(b)) && scale < 1<<(7*maxShortVarint); scale <<= 7 {
		c := int(b[at])
		at++
		v += (c & 0x7f) * scale
		if c < 0x80 {
			return v>>1 ^ -(v & 1), at
		}
	}
	return 0, len(b) + 1
}
