package avro

import (
	"cmp"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/google/uuid"

	"github.com/iggykafka/gateway/internal/schemas/internal/codec"
	"github.com/iggykafka/gateway/internal/schemas/internal/syntax"
	"github.com/iggykafka/gateway/internal/util/parse"
)

// Encoder returns a function that encodes the JSON which Decode writes. It accepts a union's value with or without the
// tag that names its branch. If the schema is a union, name selects a branch.
func (t *avroType) Encoder(name string) (codec.EncodeFunc, error) {
	var prefix []byte
	if i := slices.IndexFunc(t.children, func(b *avroType) bool { return b.name == name }); i >= 0 && t.kind == "union" {
		t, prefix = t.children[i], binary.AppendVarint(nil, int64(i))
	} else if name != "" && name != t.name {
		return nil, fmt.Errorf("the schema's type is %s", t.name)
	}
	return func(dst, text []byte) ([]byte, error) {
		if err := parse.CheckJSONEncoding(text); err != nil {
			return nil, fmt.Errorf("the JSON %w", err)
		}
		n, err := syntax.ParseJSON(text)
		if err != nil {
			return nil, err
		}
		e := avroEncoder{attempts: new(codec.MaxOutput + len(text))}
		if t.isRaw() && prefix == nil {
			data, err := e.bytes(t, n)
			return append(dst, data...), err
		}
		return e.value(append(dst, prefix...), t, n)
	}, nil
}

// avroEncoder appends binary Avro. It refuses what it cannot store as written, except that it
// rounds floating-point numbers.
type avroEncoder struct {
	depth     int
	inDefault bool // defaults have no tags, and their decimals are bytes
	attempts  *int // bounds the search for the branches of nested unions
}

func (e avroEncoder) value(dst []byte, t *avroType, n syntax.Node) (_ []byte, err error) {
	e.depth++
	*e.attempts--
	switch flag, isBool := n.Token.(bool); {
	case e.depth > 2*codec.MaxDepth+2: // a union is a level here
		return nil, codec.ErrTooDeep
	case *e.attempts < 0:
		return nil, codec.ErrTooLarge
	case t.kind == "union":
		return e.union(dst, t, n)
	case t.kind == "record" && n.Token == syntax.Object:
		return e.record(dst, t, n)
	case t.kind == "map" && n.Token == syntax.Object, t.kind == "array" && n.Token == syntax.Array:
		return e.block(dst, t.children[0], n)
	case t.kind == "null" && n.Token == nil:
		return dst, nil
	case t.kind == "boolean" && isBool:
		return binary.Append(dst, binary.LittleEndian, flag)
	case t.kind == "int", t.kind == "long":
		return appendInteger(dst, t, n)
	case t.kind == "float", t.kind == "double":
		return appendFloat(dst, t, n)
	case t.kind == "enum" && slices.Contains(t.symbols, n.Text()):
		return binary.AppendVarint(dst, int64(slices.Index(t.symbols, n.Text()))), nil
	case t.kind == "string" && n.Token == n.Text() && (t.logical != avroUUID || uuid.Validate(n.Text()) == nil):
		return appendSized(dst, []byte(n.Text())), nil
	case t.kind == "bytes":
		data, err := e.bytes(t, n)
		return appendSized(dst, data), err
	case t.kind == "fixed":
		data, err := e.bytes(t, n)
		if err == nil && len(data) != t.size {
			err = fmt.Errorf("%v does not have the %d bytes of %s", n, t.size, t.name)
		}
		return append(dst, data...), err
	}
	return nil, mismatch(t, n)
}

func mismatch(t *avroType, n syntax.Node) error {
	if t.logical != "" {
		return fmt.Errorf("%v is not a valid %s (%s)", n, t.name, t.logical)
	}
	return fmt.Errorf("%v is not a valid %s", n, t.name)
}

func appendSized(dst, data []byte) []byte {
	return append(binary.AppendVarint(dst, int64(len(data))), data...)
}

func (e avroEncoder) record(dst []byte, t *avroType, n syntax.Node) (_ []byte, err error) {
	given := make([]*syntax.Node, len(t.fields))
	for k, key := range n.Keys {
		i := slices.IndexFunc(t.fields, func(f avroField) bool { return f.label == key })
		if i < 0 {
			i = slices.IndexFunc(t.fields, func(f avroField) bool { return slices.Contains(f.aliases, key) })
		}
		switch {
		case i < 0:
			return nil, fmt.Errorf("%s has no field %.40q", t.name, key)
		case given[i] != nil:
			return nil, fmt.Errorf("the field %.40q is given twice", key)
		}
		given[i] = &n.Children[k]
	}
	for i, f := range t.fields {
		e, value := e, cmp.Or(given[i], f.fallback)
		if value == nil {
			return nil, fmt.Errorf("the field %q is missing", f.label)
		}
		e.inDefault = e.inDefault || given[i] == nil
		if dst, err = e.value(dst, f.avroType, *value); err != nil && given[i] == nil {
			return nil, fmt.Errorf("the field %q is missing, and its default is invalid: %w", f.label, err)
		} else if err != nil {
			return nil, fmt.Errorf("%s: %w", f.label, err)
		}
	}
	return dst, nil
}

// block writes an array or a map.
func (e avroEncoder) block(dst []byte, element *avroType, n syntax.Node) (_ []byte, err error) {
	if len(slices.Compact(slices.Sorted(slices.Values(n.Keys)))) < len(n.Keys) {
		return nil, errors.New("the map has a key twice")
	}
	if len(n.Children) > 0 {
		dst = binary.AppendVarint(dst, int64(len(n.Children)))
	}
	for i, child := range n.Children {
		if n.Token == syntax.Object {
			dst = appendSized(dst, []byte(n.Keys[i]))
		}
		if dst, err = e.value(dst, element, child); err != nil {
			return nil, fmt.Errorf("element %d: %w", i, err)
		}
	}
	return append(dst, 0), nil
}

// union writes a union's branch and value. An object with one key, such as {"string": "a"}, can be a tagged value, or a
// bare map or record. So union prefers the form that Decode writes for this union.
func (e avroEncoder) union(dst []byte, t *avroType, n syntax.Node) ([]byte, error) {
	tag := -1
	if len(n.Keys) == 1 && !e.inDefault {
		tag = t.branch(n.Keys[0])
	}
	if tag < 0 || !t.tagged {
		if data, err := e.untagged(t, n); err == nil || tag < 0 {
			return append(dst, data...), err
		}
	}
	return e.value(binary.AppendVarint(dst, int64(tag)), t.children[tag], n.Children[0])
}

// branch returns the index of the branch that a tag names, or -1. Some libraries add the logical type to the tag, or
// leave out the namespace. Such a tag is accepted if it fits only one branch.
func (t *avroType) branch(tag string) int {
	var similar []int
	for i, b := range t.children {
		if b.name == tag {
			return i
		} else if b.kind+"."+b.logical == tag || strings.HasSuffix(b.name, "."+tag) {
			similar = append(similar, i)
		}
	}
	if len(similar) != 1 {
		return -1
	}
	return similar[0]
}

// untagged encodes a union's value that has no tag, by trying each branch. An object must fit exactly one branch. Any
// other value takes the first branch that fits, and double and float are tried last, because they round. A default
// always takes the first branch that fits, in the schema's order.
func (e avroEncoder) untagged(t *avroType, n syntax.Node) (data []byte, _ error) {
	var fitting, reasons []string
	branches := slices.Clone(t.children)
	if !e.inDefault {
		rounding := func(b *avroType) int { return slices.Index([]string{"double", "float"}, b.kind) }
		slices.SortStableFunc(branches, func(a, b *avroType) int { return cmp.Compare(rounding(a), rounding(b)) })
	}
	for _, b := range branches {
		i := slices.Index(t.children, b)
		switch encoded, err := e.value(binary.AppendVarint(nil, int64(i)), b, n); {
		case err == nil && (n.Token != syntax.Object || e.inDefault):
			return encoded, nil
		case err == nil:
			data, fitting = encoded, append(fitting, b.name)
		case b.kind != "null" || len(t.children) == 1:
			reasons = append(reasons, err.Error())
		}
	}
	switch len(fitting) {
	case 0:
		return nil, fmt.Errorf("%.500s", cmp.Or(strings.Join(reasons, "; "), "the union has no branch"))
	case 1:
		return data, nil
	}
	return nil, fmt.Errorf("the object fits %s; name its type, as in {%q:{...}}", strings.Join(fitting, " and "), fitting[0])
}

func appendInteger(dst []byte, t *avroType, n syntax.Node) ([]byte, error) {
	if d, ok := parseDecimal(n); ok {
		if i := d.at(0); i != nil && i.IsInt64() && (t.kind == "long" || fitsInt(i.Int64())) {
			return binary.AppendVarint(dst, i.Int64()), nil
		}
	}
	return nil, mismatch(t, n)
}

func fitsInt(n int64) bool { return n >= math.MinInt32 && n <= math.MaxInt32 }

func appendFloat(dst []byte, t *avroType, n syntax.Node) ([]byte, error) {
	number, _ := n.Token.(json.Number)
	if slices.Contains([]string{"NaN", "Infinity", "-Infinity"}, n.Text()) {
		number = json.Number(n.Text())
	}
	if f, err := strconv.ParseFloat(number.String(), 32); err == nil && t.kind == "float" {
		return binary.LittleEndian.AppendUint32(dst, math.Float32bits(float32(f))), nil
	}
	if f, err := strconv.ParseFloat(number.String(), 64); err == nil && t.kind == "double" {
		return binary.LittleEndian.AppendUint64(dst, math.Float64bits(f)), nil
	}
	return nil, mismatch(t, n)
}

// bytes returns the content of a bytes or fixed value.
func (e avroEncoder) bytes(t *avroType, n syntax.Node) (data []byte, _ error) {
	text, isText := n.Token.(string)
	if t.isDecimal() && (!e.inDefault || !isText) {
		return t.decimalBytes(n)
	}
	if id, err := uuid.Parse(text); err == nil && t.logical == avroUUID {
		return id[:], nil
	}
	if !isText {
		return nil, mismatch(t, n)
	}
	for _, r := range text {
		if r > 0xff {
			return nil, fmt.Errorf(`%v has the character %q, but bytes are written as \u0000 to \u00ff`, n, r)
		}
		data = append(data, byte(r)) // #nosec G115 -- checked above
	}
	return data, nil
}
