package avro

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"strconv"
	"unicode/utf8"

	"github.com/iggykafka/gateway/internal/schemas/internal/codec"
)

var errTruncated = errors.New("the record ends early")

// Decode writes Avro's JSON encoding, except that decimals are numbers, and that a union has a
// tag only if it has several branches besides null.
func (t *avroType) Decode(payload []byte) (d codec.Decoded, err error) {
	if t.kind != t.name {
		d.Name = t.name
	}
	w := avroDecoder{in: payload, out: make([]byte, 0, 2*len(payload))}
	d.JSON, err = w.root(t)
	d.Incomplete = w.replaced
	d.Times = w.times
	return d, err
}

// Cost is 0, because validation keeps nothing of the payload.
func (*avroType) Cost([]byte) int { return 0 }

func (t *avroType) Validate(_ context.Context, payload []byte) error {
	w := avroDecoder{in: payload, validating: true}
	_, err := w.root(t)
	return err
}

// avroDecoder consumes binary Avro from in, and appends JSON to out. After its first error it reads only zeros, so its
// callers need not check each read.
//
// An Avro library would not do here. Those build the whole value first, and have no limit on its size: with nested
// arrays of nulls, a kilobyte decodes to millions of values.
type avroDecoder struct {
	in, out []byte
	err     error
	// validating is set if the JSON is not needed. The decoder then writes only punctuation and simple values, counts
	// them toward the limit on output, and discards them. It also refuses values that only some libraries can read.
	validating bool
	dropped    int    // the bytes that a validation has discarded from out
	field      string // the name of the field that is being read
	replaced   error  // about the first string that is not UTF-8
	times      []codec.Time
}

func (w *avroDecoder) root(t *avroType) ([]byte, error) {
	if t.isRaw() {
		w.bytes(t, w.in)
		w.in = nil
	} else {
		w.value(t, 0)
	}
	switch {
	case w.err != nil:
		return nil, w.err
	case w.dropped+len(w.out) > codec.MaxOutput:
		return nil, codec.ErrTooLarge
	case len(w.in) > 0:
		return nil, fmt.Errorf("%d bytes follow the record", len(w.in))
	}
	return w.out, nil
}

func (w *avroDecoder) fail(err error) {
	if w.err == nil {
		w.in, w.err = nil, err
	}
}

func (w *avroDecoder) long() int64 {
	n, size := binary.Varint(w.in)
	if size <= 0 {
		w.fail(errTruncated)
		return 0
	}
	w.in = w.in[size:]
	return n
}

func (w *avroDecoder) take(n int64) (data []byte, ok bool) {
	if n < 0 || n > int64(len(w.in)) {
		w.fail(errTruncated)
		return nil, false
	}
	data, w.in = w.in[:n], w.in[n:]
	return data, w.err == nil
}

// index reads the number of a union's branch or an enum's symbol.
func (w *avroDecoder) index(count int) (i int64, ok bool) {
	if i = w.long(); i < 0 || i >= int64(count) {
		w.fail(fmt.Errorf("%d is not a valid union or enum index", i))
	}
	return i, w.err == nil
}

func (w *avroDecoder) write(text string) { w.out = append(w.out, text...) }

func (w *avroDecoder) value(t *avroType, depth int) {
	if w.validating {
		w.dropped += len(w.out)
		w.out = w.out[:0]
	}
	switch {
	case depth > codec.MaxDepth:
		w.fail(codec.ErrTooDeep)
	case w.dropped+len(w.out) > codec.MaxOutput:
		w.fail(codec.ErrTooLarge)
	case t.kind == "record":
		w.record(t, depth)
	case t.kind == "array", t.kind == "map":
		w.blocks(t, depth)
	case t.kind == "union":
		w.union(t, depth)
	default:
		w.scalar(t)
	}
}

func (w *avroDecoder) record(t *avroType, depth int) {
	w.write("{")
	for i := 0; i < len(t.fields) && w.err == nil; i++ {
		if i > 0 {
			w.write(",")
		}
		w.field = t.fields[i].label
		w.text(w.field)
		w.write(":")
		w.value(t.fields[i].avroType, depth+1)
	}
	w.write("}")
}

// blocks reads an array or a map. Avro writes those as blocks, each with its count, and ends them with the count 0.
func (w *avroDecoder) blocks(t *avroType, depth int) {
	begin, end := "[", "]"
	separator := ""
	if t.kind == "map" {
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
			if t.kind == "map" {
				w.string()
				w.write(":")
			}
			w.value(t.children[0], depth+1)
		}
	}
	w.write(end)
}

func (w *avroDecoder) union(t *avroType, depth int) {
	i, ok := w.index(len(t.children))
	if !ok {
		return
	}
	branch := t.children[i]
	if !t.tagged || branch.kind == "null" {
		w.value(branch, depth)
		return
	}
	w.write("{")
	w.text(branch.name)
	w.write(":")
	w.value(branch, depth+1)
	w.write("}")
}

func (w *avroDecoder) scalar(t *avroType) {
	switch t.kind {
	case "null":
		w.write("null")
	case "boolean":
		if data, ok := w.take(1); ok {
			w.out = strconv.AppendBool(w.out, data[0] != 0)
			w.require(data[0] <= 1, t)
		}
	case "int", "long":
		n := w.long()
		w.out = strconv.AppendInt(w.out, n, 10)
		w.require(t.kind == "long" || fitsInt(n), t)
		if t.time != nil && !w.validating && len(w.times) < maxTimes {
			w.times = append(w.times, codec.Time{End: len(w.out), Value: n, Kind: t.time})
		}
	case "float":
		if data, ok := w.take(4); ok {
			w.float(float64(math.Float32frombits(binary.LittleEndian.Uint32(data))), 32)
		}
	case "double":
		if data, ok := w.take(8); ok {
			w.float(math.Float64frombits(binary.LittleEndian.Uint64(data)), 64)
		}
	case "enum":
		if i, ok := w.index(len(t.symbols)); ok {
			w.text(t.symbols[i])
		}
	case "string":
		w.string()
	case "bytes":
		if data, ok := w.take(w.long()); ok {
			w.bytes(t, data)
		}
	case "fixed":
		if data, ok := w.take(int64(t.size)); ok {
			w.bytes(t, data)
		}
	}
}

func (w *avroDecoder) float(f float64, bits int) {
	switch abs := math.Abs(f); {
	case w.validating:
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

// require fails a validation if a value is not valid. Decoding tolerates such a value.
func (w *avroDecoder) require(valid bool, t *avroType) {
	if !valid && w.validating {
		w.fail(fmt.Errorf("%s is not a valid %s", cmp.Or(w.field, "the value"), t.kind))
	}
}

func (w *avroDecoder) string() {
	data, _ := w.take(w.long())
	if !utf8.Valid(data) {
		w.replaced = cmp.Or(w.replaced, codec.NotUTF8(cmp.Or(w.field, "the value")))
		if !w.validating {
			data = bytes.ToValidUTF8(data, []byte("?"))
		}
	}
	if !w.validating {
		w.text(string(data))
	} else if w.replaced != nil {
		w.fail(w.replaced)
	}
}

func (w *avroDecoder) bytes(t *avroType, data []byte) {
	if w.validating {
		return
	}
	if t.isDecimal() {
		if d, ok := t.readDecimal(data); ok {
			w.write(d.String())
			return
		}
	}
	w.write(`"`)
	for _, b := range data {
		w.char(b, b > '~')
	}
	w.write(`"`)
}

func (w *avroDecoder) text(text string) {
	if w.validating {
		return
	}
	w.write(`"`)
	for i := range len(text) {
		w.char(text[i], false)
	}
	w.write(`"`)
}

// char writes one byte of a JSON string.
func (w *avroDecoder) char(b byte, escape bool) {
	const hex = "0123456789abcdef"
	switch {
	case len(w.out) > codec.MaxOutput:
		w.fail(codec.ErrTooLarge)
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
