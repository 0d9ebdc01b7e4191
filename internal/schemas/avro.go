package schemas

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
)

// avroType is a node of a schema in which names are resolved, so it may have cycles. The root
// is the schema's codec.
type avroType struct {
	kind    string
	name    string        // the full name, or the kind
	logical string        // empty if the annotation is not valid
	time    *avroTimeKind // nil unless the logical type is one of those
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
	written *jsonNode
}

type avroField struct {
	*avroType
	label    string
	aliases  []string
	fallback *jsonNode // the default, which is checked only when it is needed
}

// The logical types that are not read and written like their underlying type.
const (
	avroDecimal    = "decimal"
	avroBigDecimal = "big-decimal"
	avroUUID       = "uuid"
)

var avroPrimitives = []string{"null", "boolean", "int", "long", "float", "double", "bytes", "string"}

// newAvro reads only what determines the encoding. Registries accept names, defaults and
// annotations that the specification does not, and Avro libraries refuse such schemas.
func newAvro(text string, references []source) (codec, error) {
	return new(avroParser).parseAll(text, references)
}

type avroParser struct {
	keepJSON bool
	named    map[string]*avroType
	uses     []avroUse
}

// avroUse is a type that is given by its name, whose definition may come later.
type avroUse struct {
	*avroType
	namespace string
	offset    int64
}

func (p *avroParser) parseAll(text string, references []source) (*avroType, error) {
	p.named = map[string]*avroType{}
	referenced := map[string]*avroType{}
	for _, s := range references {
		t, err := p.parseText(s.text)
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
				err = atLine(text, use.offset, err)
			}
			return nil, err
		}
		*use.avroType = *defined
	}
	return root, nil
}

func (p *avroParser) parseText(text string) (*avroType, error) {
	node, err := parseJSON([]byte(withoutComments(text)))
	if err != nil {
		return nil, err
	}
	return p.parse(node.withoutRepeats(), ""), nil
}

func (p *avroParser) parse(n jsonNode, namespace string) *avroType {
	kind := cmp.Or(n.text(), n.get("type").text())
	t := &avroType{kind: kind, name: kind}
	if p.keepJSON {
		t.written = new(n)
	}
	switch {
	case n.token == jsonArray:
		t.kind, t.name = "union", "union"
		for _, branch := range n.children {
			t.children = append(t.children, p.parse(branch, namespace))
		}
		t.tagged = len(slices.DeleteFunc(slices.Clone(t.children), func(t *avroType) bool { return t.kind == "null" })) > 1
	case slices.Contains(avroPrimitives, kind):
	case n.get("type").children != nil:
		return p.parse(n.get("type"), namespace)
	case kind == "array" && n.token == jsonObject:
		t.children = []*avroType{p.parse(n.get("items"), namespace)}
	case kind == "map" && n.token == jsonObject:
		t.children = []*avroType{p.parse(n.get("values"), namespace)}
	case slices.Contains([]string{"record", "error", "enum", "fixed"}, kind) && n.token == jsonObject:
		p.define(t, n, namespace)
	default:
		p.uses = append(p.uses, avroUse{t, namespace, n.offset})
	}
	t.annotate(n)
	return t
}

func (p *avroParser) define(t *avroType, n jsonNode, namespace string) {
	if own, ok := n.get("namespace").token.(string); ok {
		namespace = own
	}
	t.name, t.symbols, t.size = fullName(n.get("name").text(), namespace), n.get("symbols").texts(), attribute(n, "size")
	p.named[t.name] = t
	t.definition = t
	if t.kind == "error" {
		t.kind = "record"
	}
	namespace, t.defaultSymbol = namespaceOf(t.name), n.get("default").text()
	for _, alias := range n.get("aliases").texts() {
		t.otherNames = append(t.otherNames, fullName(alias, namespace))
	}
	for _, f := range n.get("fields").children {
		written := f.get("type")
		written.offset = cmp.Or(written.offset, f.offset) // for the error, if it is missing
		field := avroField{avroType: p.parse(written, namespace), label: f.get("name").text(), aliases: f.get("aliases").texts()}
		if fallback, ok := f.lookup("default"); ok {
			field.fallback = &fallback
		}
		t.fields = append(t.fields, field)
	}
}

// annotate ignores an invalid logical type, as the specification requires.
func (t *avroType) annotate(n jsonNode) {
	valid, logical := true, n.get("logicalType").text()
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
	if kind := avroTimeKinds[logical]; kind != nil && kind.underlying == t.kind {
		t.time = kind
	}
}

// attribute returns an integer of a schema: 0 if it is missing, and -1 if it is something else.
func attribute(n jsonNode, key string) int {
	value, err := strconv.ParseInt(fmt.Sprint(cmp.Or[any](n.get(key).token, 0)), 10, 32)
	if err != nil {
		return -1
	}
	return int(value)
}

func (t *avroType) names([]byte) []string { return []string{t.name} }

func (t *avroType) isDecimal() bool { return t.logical == avroDecimal || t.logical == avroBigDecimal }

// isRaw reports whether serializers write a value of this root type without its length.
func (t *avroType) isRaw() bool { return t.kind == "bytes" && !t.isDecimal() }

func fullName(name, namespace string) string {
	if namespace == "" || strings.Contains(name, ".") {
		return strings.TrimPrefix(name, ".")
	}
	return namespace + "." + name
}
