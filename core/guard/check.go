package guard

import (
	"encoding/binary"
	"errors"
	"fmt"
)

// Every error that Check returns wraps one of these.
var (
	// ErrMalformed: a field runs past the end of the body, a count is too large for
	// the remaining bytes, or a non-nullable field is null.
	ErrMalformed = errors.New("malformed request body")
	// ErrTooCostly: decoding the body would take more memory than allowed.
	ErrTooCostly = errors.New("request would decode to more memory than request_memory")
)

// Result is the outcome of checking a body.
type Result struct {
	// Cost is the memory in bytes that decoding the body takes beyond the body
	// itself.
	Cost int64
	// Rest is the number of bytes after the last field. The codec ignores
	// them, as Kafka does: some clients are known to send one.
	Rest int
}

// Check walks a body of the given version. It rejects one that does not match
// the schema or would need more than limit bytes to decode. It allocates only
// on error.
func (s Schema) Check(version int16, body []byte, limit int64) (Result, error) {
	w := walk{body: body, version: version, flexible: version >= s.flexible, limit: limit}
	err := w.fields(s.fields, w.flexible)
	return Result{Cost: w.cost, Rest: len(w.body)}, err
}

// Smallest returns the length in bytes of the smallest body of a version.
func (s Schema) Smallest(version int16) int {
	return smallest(s.fields, version, version >= s.flexible, version >= s.flexible)
}

// Memory costs in the codec and Go's allocator: strings are copied into size
// classes, a nullable string is a pointer to a 16-byte header, and tags are
// kept in a map of byte slices.
const (
	allocStep    = 16
	stringHeader = 16
	tagMap       = 336
	tagMapSlots  = 8
	tagEach      = 180
)

// walk is the state of one Check: its position in the body, and the decoding cost so far.
type walk struct {
	body     []byte // unread bytes
	version  int16
	flexible bool
	cost     int64
	limit    int64
}

func (w *walk) charge(n int64) error {
	w.cost += n
	if w.cost > w.limit {
		return fmt.Errorf("%w: over %d bytes", ErrTooCostly, w.limit)
	}
	return nil
}

func (w *walk) skip(n int64) error {
	if n > int64(len(w.body)) {
		return fmt.Errorf("%w: field needs %d bytes, but only %d remain", ErrMalformed, n, len(w.body))
	}
	w.body = w.body[n:]
	return nil
}

// fields walks one structure; tagged says whether it ends in a tag section.
func (w *walk) fields(fields []Field, tagged bool) error {
	for i := range fields {
		if f := &fields[i]; f.at(w.version) {
			if err := w.field(f); err != nil {
				return err
			}
		}
	}
	if tagged {
		return w.tags()
	}
	return nil
}

func (w *walk) field(f *Field) error {
	switch f.kind {
	case kindFixed:
		return w.skip(f.size)
	case kindString:
		n, err := w.length(2, f)
		if err != nil || n < 0 {
			return err
		}
		cost := (n + allocStep - 1) / allocStep * allocStep
		// A string that is nullable at any version is a pointer at all of them.
		if f.nullable != never {
			cost += stringHeader
		}
		if err := w.skip(n); err != nil {
			return err
		}
		return w.charge(cost)
	case kindBytes:
		n, err := w.length(4, f)
		if err != nil || n < 0 {
			return err
		}
		return w.skip(n)
	case kindStruct:
		return w.optional(f)
	case kindNested:
		return w.fields(f.elem, w.flexible)
	default:
		return w.array(f)
	}
}

func (w *walk) optional(f *Field) error {
	if len(w.body) == 0 {
		return fmt.Errorf("%w: missing presence byte of a nullable struct", ErrMalformed)
	}
	present := int8(w.body[0]) // #nosec G115 -- the same bits, as the protocol has them
	w.body = w.body[1:]
	if present < 0 {
		return nil
	}
	if err := w.charge(f.size); err != nil {
		return err
	}
	return w.fields(f.elem, w.flexible)
}

func (w *walk) array(f *Field) error {
	n, err := w.length(4, f)
	if err != nil || n <= 0 {
		return err
	}
	tagged := w.flexible && f.tagged
	least := int64(smallest(f.elem, w.version, w.flexible, tagged))
	// Check the count before reserving or multiplying. Zero-length elements would
	// let any count pass.
	if least == 0 || n > int64(len(w.body))/least {
		return fmt.Errorf("%w: %d array elements of at least %d bytes each do not fit in %d bytes", ErrMalformed, n, least, len(w.body))
	}
	if err := w.charge(n * f.size); err != nil {
		return err
	}
	for range n {
		if err := w.fields(f.elem, tagged); err != nil {
			return err
		}
	}
	return nil
}

// length reads the length or count before a field: a varint of n+1 at flexible
// versions, else a big-endian integer of the given width. Null is −1.
func (w *walk) length(width int, f *Field) (int64, error) {
	var n int64
	switch {
	case w.flexible:
		u, err := w.uvarint()
		if err != nil {
			return 0, err
		}
		n = int64(u) - 1
	case len(w.body) < width:
		return 0, fmt.Errorf("%w: truncated length field", ErrMalformed)
	case width == 2:
		n = int64(int16(binary.BigEndian.Uint16(w.body))) // #nosec G115 -- the same bits, as the protocol has them
		w.body = w.body[2:]
	default:
		n = int64(int32(binary.BigEndian.Uint32(w.body))) // #nosec G115 -- the same bits, as the protocol has them
		w.body = w.body[4:]
	}
	if n < -1 || n == -1 && f.nullable > w.version {
		return 0, fmt.Errorf("%w: invalid length %d", ErrMalformed, n)
	}
	return n, nil
}

// uvarint reads an unsigned varint of at most 5 bytes and 32 bits, the codec's
// limit.
func (w *walk) uvarint() (uint32, error) {
	u, n := binary.Uvarint(w.body)
	if n <= 0 || n > binary.MaxVarintLen32 || u > 1<<32-1 {
		return 0, fmt.Errorf("%w: truncated or overlong varint", ErrMalformed)
	}
	w.body = w.body[n:]
	return uint32(u), nil
}

// tags walks a tag section: count, then tag number, length and bytes of each.
func (w *walk) tags() error {
	n, err := w.uvarint()
	if err != nil || n == 0 {
		return err
	}
	if int64(n) > int64(len(w.body))/2 {
		return fmt.Errorf("%w: %d tagged fields do not fit in %d bytes", ErrMalformed, n, len(w.body))
	}
	cost := int64(tagMap)
	if n > tagMapSlots {
		cost = int64(n) * tagEach
	}
	if err := w.charge(cost); err != nil {
		return err
	}
	for range n {
		if _, err := w.uvarint(); err != nil {
			return err
		}
		size, err := w.uvarint()
		if err != nil {
			return err
		}
		if err := w.skip(int64(size)); err != nil {
			return err
		}
	}
	return nil
}

// smallest sums the smallest encodings of the fields that a version has.
func smallest(fields []Field, version int16, flexible, tagged bool) int {
	sum := 0
	for i := range fields {
		f := &fields[i]
		if !f.at(version) {
			continue
		}
		switch {
		case f.kind == kindFixed:
			sum += int(f.size)
		case f.kind == kindNested:
			sum += smallest(f.elem, version, flexible, flexible)
		case f.kind == kindStruct || flexible:
			sum++
		case f.kind == kindString:
			sum += 2
		default:
			sum += 4
		}
	}
	if tagged {
		sum++
	}
	return sum
}
