package record

import "encoding/binary"

// Headers is an iterator over the headers of a record, which stay in their encoded form. Their order is kept,
// and names may repeat. The zero value has no headers. Iterating allocates nothing, but consumes the headers,
// so iterate over a copy:
//
//	for h := r.Headers; h.Next(); {
//		use(h.Name, h.Value)
//	}
type Headers struct {
	// Name and Value are the current header, which Next sets. A nil Value is null. Both point into the
	// record's bytes.
	Name, Value []byte

	left int32  // the number of unread headers
	raw  []byte // their encoding
}

// Len returns the number of headers that Next has not read yet.
func (h *Headers) Len() int { return int(h.left) }

// Bytes returns the encoded size in bytes of the headers that Next has not read yet, without the count that
// precedes them in a record.
func (h *Headers) Bytes() int { return len(h.raw) }

// Next reads the next header into Name and Value, and reports whether there was
// one.
func (h *Headers) Next() bool {
	if h.left == 0 {
		return false
	}
	h.left--
	h.Name, h.raw, _ = cutField(h.raw)
	h.Value, h.raw, _ = cutField(h.raw)
	return true
}

// Append adds a copy of a header after the unread ones. A nil value is null. Like the built-in append, it may
// write to spare capacity that a copy of h shares.
func (h *Headers) Append(name, value []byte) {
	if name == nil {
		name = []byte{} // there are no null names
	}
	h.raw = appendField(appendField(h.raw, name), value)
	h.left++
}

// Reset removes all headers, and keeps their memory for Append to overwrite. Do not call Append after Reset on
// headers that were read from a batch, because their memory is the batch's.
func (h *Headers) Reset() { *h = Headers{raw: h.raw[:0]} }

// cutField splits a length-prefixed field off b. A null field is nil. ok is false if b is too short or the
// length is malformed.
func cutField(b []byte) (field, rest []byte, ok bool) {
	n, size := varint(b)
	switch {
	case size <= 0 || n != int64(int32(n)):
		return nil, nil, false
	case n < 0:
		return nil, b[size:], true
	case n > int64(len(b)-size):
		return nil, nil, false
	}
	end := size + int(n)
	return b[size:end:end], b[end:], true
}

// varint reads a zigzag varint; size is not positive when there is none.
func varint(b []byte) (v int64, size int) {
	if len(b) > 0 && b[0] < 0x80 {
		return int64(b[0]>>1) ^ -int64(b[0]&1), 1
	}
	return binary.Varint(b)
}

func appendField(b, field []byte) []byte {
	if field == nil {
		return append(b, 1) // −1
	}
	return append(binary.AppendVarint(b, int64(len(field))), field...)
}

// fieldSize returns the encoded size of a field, with its length prefix.
func fieldSize(field []byte) int {
	if field == nil {
		return 1
	}
	return varintSize(int64(len(field))) + len(field)
}
