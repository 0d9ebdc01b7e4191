package schemas

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"strconv"
	"unicode/utf8"

	"github.com/twmb/avro"
	"github.com/twmb/avro/atype"
)

// maxDecimal bounds the bytes and the scale of a decimal, whose conversion is not linear.
const maxDecimal = 1000

var errTruncated = errors.New("the record ends early")

// avroToJSON writes Avro's JSON encoding, except that decimals are numbers, and that a union
// has a tag only if it has several branches besides null. The library reads all of that back.
//
// The library's own decoder builds the whole value first and has no limit on its size: with
// nested arrays of nulls, a kilobyte decodes to millions of values.
func avroToJSON(t *avroType, payload []byte) ([]byte, error) {
	w := avroWriter{in: payload}
	if t.kind == atype.Bytes && t.logical == "" { // serializers omit the length of top-level bytes
		w.bytes(t, payload)
		w.in = nil
	} else {
		w.value(t, 0)
	}
	switch {
	case w.err != nil:
		return nil, w.err
	case len(w.out) > maxOutput:
		return nil, errTooLarge
	case len(w.in) > 0:
		return nil, fmt.Errorf("%d bytes follow the record", len(w.in))
	}
	return w.out, nil
}

// avroWriter consumes binary Avro and appends JSON. After its first error it reads only zeros.
type avroWriter struct {
	in, out []byte
	err     error
}

func (w *avroWriter) fail(err error) {
	if w.err == nil {
		w.in, w.err = nil, err
	}
}

func (w *avroWriter) long() int64 {
	n, size := binary.Varint(w.in)
	if size <= 0 {
		w.fail(errTruncated)
		return 0
	}
	w.in = w.in[size:]
	return n
}

func (w *avroWriter) take(n int64) (data []byte, ok bool) {
	if n < 0 || n > int64(len(w.in)) {
		w.fail(errTruncated)
		return nil, false
	}
	data, w.in = w.in[:n], w.in[n:]
	return data, w.err == nil
}

// index reads the number of a union's branch or an enum's symbol.
func (w *avroWriter) index(count int) (i int64, ok bool) {
	if i = w.long(); i < 0 || i >= int64(count) {
		w.fail(fmt.Errorf("%d is not a valid union or enum index", i))
	}
	return i, w.err == nil
}

func (w *avroWriter) write(text string) { w.out = append(w.out, text...) }

func (w *avroWriter) value(t *avroType, depth int) {
	switch {
	case depth > maxDepth:
		w.fail(errTooDeep)
	case len(w.out) > maxOutput:
		w.fail(errTooLarge)
	case t.kind == atype.Record:
		w.record(t, depth)
	case t.kind == atype.Array, t.kind == atype.Map:
		w.blocks(t, depth)
	case t.kind == avroUnion:
		w.union(t, depth)
	default:
		w.scalar(t)
	}
}

func (w *avroWriter) record(t *avroType, depth int) {
	w.write("{")
	for i := 0; i < len(t.children) && w.err == nil; i++ {
		if i > 0 {
			w.write(",")
		}
		w.text(t.labels[i])
		w.write(":")
		w.value(t.children[i], depth+1)
	}
	w.write("}")
}

func (w *avroWriter) blocks(t *avroType, depth int) {
	begin, end, separator := "[", "]", ""
	if t.kind == atype.Map {
		begin, end = "{", "}"
	}
	w.write(begin)
	for count := w.long(); count != 0; count = w.long() {
		if count < 0 { // the block's size in bytes follows
			count = -max(count, -math.MaxInt64)
			w.long()
		}
		for ; count > 0 && w.err == nil; count, separator = count-1, "," {
			w.write(separator)
			if t.kind == atype.Map {
				w.string()
				w.write(":")
			}
			w.value(t.children[0], depth+1)
		}
	}
	w.write(end)
}

func (w *avroWriter) union(t *avroType, depth int) {
	i, ok := w.index(len(t.children))
	if !ok {
		return
	}
	branch := t.children[i]
	if !t.tagged || branch.kind == atype.Null {
		w.value(branch, depth)
		return
	}
	w.write("{")
	w.text(branch.name)
	w.write(":")
	w.value(branch, depth+1)
	w.write("}")
}

func (w *avroWriter) scalar(t *avroType) {
	switch t.kind {
	case atype.Null:
		w.write("null")
	case atype.Boolean:
		if data, ok := w.take(1); ok {
			w.out = strconv.AppendBool(w.out, data[0] != 0)
		}
	case atype.Int, atype.Long:
		w.out = strconv.AppendInt(w.out, w.long(), 10)
	case atype.Float:
		if data, ok := w.take(4); ok {
			w.float(float64(math.Float32frombits(binary.LittleEndian.Uint32(data))), 32)
		}
	case atype.Double:
		if data, ok := w.take(8); ok {
			w.float(math.Float64frombits(binary.LittleEndian.Uint64(data)), 64)
		}
	case atype.Enum:
		if i, ok := w.index(len(t.labels)); ok {
			w.text(t.labels[i])
		}
	case atype.String:
		w.string()
	case atype.Bytes:
		if data, ok := w.take(w.long()); ok {
			w.bytes(t, data)
		}
	case atype.Fixed:
		if data, ok := w.take(int64(t.size)); ok {
			w.bytes(t, data)
		}
	}
}

func (w *avroWriter) float(f float64, bits int) {
	switch abs := math.Abs(f); {
	case math.IsNaN(f):
		w.text("NaN")
	case math.IsInf(f, 1):
		w.text("Infinity")
	case math.IsInf(f, -1):
		w.text("-Infinity")
	case abs != 0 && (abs < 1e-6 || abs >= 1e21):
		w.out = strconv.AppendFloat(w.out, f, 'e', -1, bits)
	default:
		w.out = strconv.AppendFloat(w.out, f, 'f', -1, bits)
	}
}

func (w *avroWriter) string() {
	if data, _ := w.take(w.long()); utf8.Valid(data) {
		w.text(string(data))
	} else {
		w.fail(errNotUTF8)
	}
}

func (w *avroWriter) bytes(t *avroType, data []byte) {
	if t.logical == atype.Decimal && len(data) <= maxDecimal && t.scale <= maxDecimal {
		w.write(avro.RatFromBytes(data, t.scale).FloatString(t.scale))
		return
	}
	w.write(`"`)
	for _, b := range data {
		w.char(b, b > '~')
	}
	w.write(`"`)
}

func (w *avroWriter) text(text string) {
	w.write(`"`)
	for i := range len(text) {
		w.char(text[i], false)
	}
	w.write(`"`)
}

// char writes one byte of a JSON string.
func (w *avroWriter) char(b byte, escape bool) {
	const hex = "0123456789abcdef"
	switch {
	case len(w.out) > maxOutput:
		w.fail(errTooLarge)
	case b == '"', b == '\\':
		w.out = append(w.out, '\\', b)
	case b == '\n':
		w.write(`\n`)
	case b < ' ', escape:
		w.out = append(w.out, '\\', 'u', '0', '0', hex[b>>4], hex[b&0xf])
	default:
		w.out = append(w.out, b)
	}
}
