// Package avro converts Avro records to and from JSON, and identifies and compares Avro schemas.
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

// avroType is a node of a schema in which names are resolved, so it may have cycles. The root
// converts the schema's records.
type avroType struct {
	kind    string
	name    string          // the full name, or the kind
	logical string          // empty if the annotation is not valid
	time    *codec.TimeKind // nil unless the logical type is one of those
	symbols []string
	fields  []avroField
	// otherNames are the full names of a named type's aliases.
	otherNames    []string
	defaultSymbol string
	// children are the branches of a union, or the element of an array or map.
	children               []*avroType
	size, precision, scale int
	// tagged is set for a union whose values do not show their branch.
	tagged bool
	// definition is the same for all uses of a named type, and nil for other types.
	definition *avroType
	// written is the type's JSON. A codec does not keep it.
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

// NewCodec reads only what determines the encoding. Registries accept names, defaults and
// annotations that the specification does not, and Avro libraries refuse such schemas.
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
	maps.Copy(p.named, referenced) // a reference to a type counts, even if another one contains a copy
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
		t.tagged = len(slices.DeleteFunc(slices.Clone(t.children), func(t *avroType) bool { return t.kind == "null" })) > 1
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

// annotate ignores an invalid logical type, as the specification requires.
func (t *avroType) annotate(n syntax.Node) {
	valid, logical := true, n.Get("logicalType").Text()
	switch logical {
	case avroDecimal:
		t.precision, t.scale = attribute(n, "precision"), attribute(n, "scale")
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
