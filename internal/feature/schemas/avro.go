package schemas

import (
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/avro"
	"github.com/twmb/avro/atype"
)

// avroSchema is the codec of an Avro schema.
type avroSchema struct {
	schema *avro.Schema
	root   *avroType
}

func newAvro(text string, references []source) (codec, error) {
	var named avro.SchemaCache
	lax := avro.WithLaxNames(nil) // registries accept names that the specification does not
	for _, ref := range references {
		if _, err := named.Parse(ref.text, lax); err != nil {
			return nil, fmt.Errorf("%s: %w", ref.name, err)
		}
	}
	schema, err := named.Parse(text, lax)
	if err != nil {
		return nil, err
	}
	root, err := avroTypes{}.resolve(schema.Root(), "")
	return avroSchema{schema, root}, err
}

func (s avroSchema) decode(payload []byte) (text []byte, name string, err error) {
	if s.root.kind != s.root.name {
		name = s.root.name
	}
	text, err = avroToJSON(s.root, payload)
	return text, name, err
}

func (s avroSchema) encoder(string) (encodeFunc, error) {
	return func(dst, text []byte) ([]byte, error) {
		if s.root.kind == atype.Bytes && s.root.logical == "" {
			var data []byte
			err := s.schema.DecodeJSON(text, &data)
			return append(dst, data...), err
		}
		var value any
		if err := s.schema.DecodeJSON(text, &value, avro.TaggedUnions(), avro.RejectUnknownKeys()); err != nil {
			return nil, err
		}
		return s.schema.AppendEncode(dst, value)
	}, nil
}

// avroType is a node of a schema in which names are resolved, so it may have cycles.
type avroType struct {
	kind    string
	name    string // the full name, or the kind
	logical string
	// labels are the names of a record's fields, or the symbols of an enum.
	labels []string
	// children are the fields of a record, the branches of a union, or the element of an array or map.
	children    []*avroType
	size, scale int
	// tagged is set for a union whose values do not show their branch.
	tagged bool
}

const avroUnion = "union"

var avroPrimitives = []string{atype.Null, atype.Boolean, atype.Int, atype.Long, atype.Float, atype.Double, atype.Bytes, atype.String}

// avroTypes has the named types that have been defined so far.
type avroTypes map[string]*avroType

func (named avroTypes) resolve(n *avro.SchemaNode, namespace string) (*avroType, error) {
	t := &avroType{kind: n.Type, name: n.Type, labels: n.Symbols, size: n.Size, scale: n.Scale}
	if n.OkLogicalType() {
		t.logical = n.LogicalType
	}
	var children []*avro.SchemaNode
	switch n.Type {
	case atype.Record, atype.Error, atype.Enum, atype.Fixed:
		t.name = fullName(n.Name, n.Namespace)
		namespace, named[t.name] = t.name[:max(strings.LastIndexByte(t.name, '.'), 0)], t
		if n.Type == atype.Record || n.Type == atype.Error {
			t.kind, t.labels = atype.Record, nil
			for i := range n.Fields {
				t.labels, children = append(t.labels, n.Fields[i].Name), append(children, &n.Fields[i].Type)
			}
		}
	case atype.Array:
		children = append(children, n.Items)
	case atype.Map:
		children = append(children, n.Values)
	case avroUnion:
		for i := range n.Branches {
			children = append(children, &n.Branches[i])
		}
		t.tagged = len(slices.DeleteFunc(slices.Clone(children), func(n *avro.SchemaNode) bool { return n.Type == atype.Null })) > 1
	default:
		if !slices.Contains(avroPrimitives, n.Type) {
			return named.lookup(n.Type, namespace)
		}
	}
	for _, child := range children {
		resolved, err := named.resolve(child, namespace)
		if err != nil {
			return nil, err
		}
		t.children = append(t.children, resolved)
	}
	return t, nil
}

func (named avroTypes) lookup(name, namespace string) (*avroType, error) {
	for _, candidate := range []string{fullName(name, namespace), fullName(name, "")} {
		if t, ok := named[candidate]; ok {
			return t, nil
		}
	}
	return nil, fmt.Errorf("type %s is used before its definition", name)
}

func fullName(name, namespace string) string {
	if namespace == "" || strings.Contains(name, ".") {
		return strings.TrimPrefix(name, ".")
	}
	return namespace + "." + name
}
