// Package avro converts Avro records to and from JSON, and identifies and compares Avro schemas.
//
// Three hashes serve a registry. Outline covers only a few names, and finds candidates without parsing.
// Definition.Meaning covers what Avro's libraries keep of a schema. Encoding covers only what determines the bytes of a
// record.
package avro

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/iggykafka/gateway/internal/schemas/internal/codec"
	"github.com/iggykafka/gateway/internal/schemas/internal/syntax"
)

// avroType is a type in a parsed schema. Names are resolved to their types, so a recursive schema has cycles. The root
// type decodes and encodes the schema's records.
type avroType struct {
	kind    string
	name    string          // the full name, or the kind
	logical string          // empty if the annotation is not valid
	time    *codec.TimeKind // nil unless the logical type is a date, a time or a timestamp
	symbols []string
	fields  []avroField
	// otherNames are the full names of a named type's aliases.
	otherNames    []string
	defaultSymbol string
	// children are the branches of a union, or the element of an array or map.
	children               []*avroType
	size, precision, scale int
	// tagged is set for a union with several branches besides null. The JSON of its values has a "tag" that names the
	// branch, as in {"int": 5}. The values of other unions are written bare.
	tagged bool
	// definition points to the place where a named type is defined. Each use of the name is a copy of that avroType, so
	// this pointer is what identifies the type. It is nil for types without a name.
	definition *avroType
	// written is the JSON from which the type was parsed. It is set only with avroParser.keepJSON, so not in a codec.
	written *syntax.Node
}

type avroField struct {
	*avroType
	label    string
	aliases  []string
	fallback *syntax.Node // the default, which is checked only when it is needed
}

// The logical types that are not read and written like their underlying type.
const (
	avroDecimal    = "decimal"
	avroBigDecimal = "big-decimal"
	avroUUID       = "uuid"
)

var avroPrimitives = []string{"null", "boolean", "int", "long", "float", "double", "bytes", "string"}

// NewCodec returns the codec of a schema. It reads only what determines the encoding, and checks little else.
// Registries accept names, defaults and annotations that the specification forbids and that Avro's libraries refuse,
// and the records of such schemas must stay readable.
func NewCodec(text string, references []syntax.Reference) (codec.Codec, error) {
	p := new(avroParser)
	root, err := p.parseAll(text, references)
	if err != nil {
		return nil, err
	}
	return avroCodec{root, p.size.bytes + p.size.names}, nil
}

type avroCodec struct {
	*avroType
	bytes int
}

func (c avroCodec) Size() int { return c.bytes }

// avroParser builds the types of a schema and its references. It collects the definitions and the uses of names, and
// connects them at the end.
type avroParser struct {
	keepJSON bool
	named    map[string]*avroType
	uses     []avroUse
	size     footprint
}

// avroUse is a type that is given by its name, whose definition may come later.
type avroUse struct {
	*avroType
	namespace string
	offset    int64
}

// parseAll parses the references and then the schema, and returns the schema's root type.
func (p *avroParser) parseAll(text string, references []syntax.Reference) (*avroType, error) {
	p.named = map[string]*avroType{}
	referenced := map[string]*avroType{}
	for _, s := range references {
		t, err := p.parseText(s.Text)
		if err != nil {
			return nil, err
		}
		if t.definition != nil {
			referenced[t.name] = t
		}
	}
	// If a type is a reference of its own, that definition wins over a copy that is nested in another reference.
	maps.Copy(p.named, referenced)
	usesInReferences := len(p.uses)
	root, err := p.parseText(text)
	if err != nil {
		return nil, err
	}
	for i, use := range p.uses {
		defined := cmp.Or(p.named[fullName(use.name, use.namespace)], p.named[fullName(use.name, "")])
		if defined == nil {
			err := fmt.Errorf("type %.100q is not defined", use.name)
			if i >= usesInReferences && use.offset > 0 {
				err = syntax.AtLine(text, use.offset, err)
			}
			return nil, err
		}
		*use.avroType = *defined
	}
	return root, nil
}

func (p *avroParser) parseText(text string) (*avroType, error) {
	node, err := parseSchemaJSON(syntax.WithoutComments(text))
	if err != nil {
		return nil, err
	}
	p.size.add(node, 0)
	if p.size.names > syntax.MaxFullNamesBytes {
		return nil, syntax.ErrLongNames
	}
	return p.parse(node.WithoutRepeats(), ""), nil
}

func (p *avroParser) parse(n syntax.Node, namespace string) *avroType {
	kind := cmp.Or(n.Text(), n.Get("type").Text())
	t := &avroType{kind: kind, name: kind}
	if p.keepJSON {
		t.written = new(n)
	}
	switch {
	case n.Token == syntax.Array:
		t.kind, t.name = "union", "union"
		for _, branch := range n.Children {
			t.children = append(t.children, p.parse(branch, namespace))
		}
		notNull := slices.DeleteFunc(slices.Clone(t.children), func(t *avroType) bool { return t.kind == "null" })
		t.tagged = len(notNull) > 1
	case slices.Contains(avroPrimitives, kind):
	case n.Get("type").Children != nil:
		return p.parse(n.Get("type"), namespace)
	case kind == "array" && n.Token == syntax.Object:
		t.children = []*avroType{p.parse(n.Get("items"), namespace)}
	case kind == "map" && n.Token == syntax.Object:
		t.children = []*avroType{p.parse(n.Get("values"), namespace)}
	case slices.Contains([]string{"record", "error", "enum", "fixed"}, kind) && n.Token == syntax.Object:
		p.define(t, n, namespace)
	default:
		p.uses = append(p.uses, avroUse{t, namespace, n.Offset})
	}
	t.annotate(n)
	return t
}

// define fills in a named type, and registers it under its full name.
func (p *avroParser) define(t *avroType, n syntax.Node, namespace string) {
	if own, ok := n.Get("namespace").Token.(string); ok {
		namespace = own
	}
	t.name = fullName(n.Get("name").Text(), namespace)
	t.symbols = n.Get("symbols").Texts()
	t.size = attribute(n, "size")
	p.named[t.name] = t
	t.definition = t
	if t.kind == "error" {
		t.kind = "record"
	}
	namespace, t.defaultSymbol = namespaceOf(t.name), n.Get("default").Text()
	for _, alias := range n.Get("aliases").Texts() {
		t.otherNames = append(t.otherNames, fullName(alias, namespace))
	}
	for _, f := range n.Get("fields").Children {
		written := f.Get("type")
		written.Offset = cmp.Or(written.Offset, f.Offset) // for the error, if it is missing
		field := avroField{avroType: p.parse(written, namespace), label: f.Get("name").Text(), aliases: f.Get("aliases").Texts()}
		if fallback, ok := f.Lookup("default"); ok {
			field.fallback = &fallback
		}
		t.fields = append(t.fields, field)
	}
}

// annotate sets the logical type. It ignores an invalid one, as the specification requires.
func (t *avroType) annotate(n syntax.Node) {
	valid, logical := true, n.Get("logicalType").Text()
	switch logical {
	case avroDecimal:
		t.precision, t.scale = attribute(n, "precision"), attribute(n, "scale")
		// A fixed type of n bytes has 8n-1 bits besides the sign, which must hold all digits of the precision.
		valid = t.precision > 0 && t.scale >= 0 && t.scale <= min(t.precision, maxDecimal) &&
			(t.kind == "bytes" || t.kind == "fixed" && float64(t.precision) <= (8*float64(t.size)-1)*math.Log10(2))
	case avroBigDecimal:
		valid = t.kind == "bytes"
	case avroUUID:
		valid = t.kind == "string" || t.kind == "fixed" && t.size == 16
	}
	if valid {
		t.logical = logical
	}
	if kind := avroTimeKinds[logical]; kind != nil && kind.Underlying == t.kind {
		t.time = kind
	}
}

// attribute returns an integer of a schema: 0 if it is missing, and -1 if it is something else.
func attribute(n syntax.Node, key string) int {
	value, err := strconv.ParseInt(fmt.Sprint(cmp.Or[any](n.Get(key).Token, 0)), 10, 32)
	if err != nil {
		return -1
	}
	return int(value)
}

func (t *avroType) Names([]byte) []string { return []string{t.name} }

func (t *avroType) isDecimal() bool { return t.logical == avroDecimal || t.logical == avroBigDecimal }

// isRaw reports whether serializers write a value of this root type without its length.
func (t *avroType) isRaw() bool { return t.kind == "bytes" && !t.isDecimal() }

func fullName(name, namespace string) string {
	if namespace == "" || strings.Contains(name, ".") {
		return strings.TrimPrefix(name, ".")
	}
	return namespace + "." + name
}
