package schemas

import (
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/iggykafka/gateway/internal/util/lists"
)

func defineAvro(text string, references []source) (*Definition, error) {
	text = withoutComments(text) // which Avro's Java library accepts
	compact, err := compactSchema(text)
	if err != nil {
		return nil, err
	}
	node, err := parseJSON([]byte(text))
	if err == nil {
		err = checkAvroLimits(node, 0)
	}
	if err != nil {
		return nil, err
	}
	root, err := (&avroParser{keepJSON: true}).parseAll(text, references)
	if err != nil {
		return nil, err
	}
	n := avroNormalizer{text: text, defined: map[string]bool{}}
	normal, err := json.Marshal(n.schema(node, ""))
	return &Definition{Type: sr.TypeAvro, Text: string(compact), Fingerprint: sha256.Sum256(normal), Flaw: n.flaw, InvalidNames: n.invalidNames, avro: root}, err
}

func checkAvroLimits(n jsonNode, depth int) error {
	if depth > maxSchemaDepth {
		return errSchemaTooDeep
	}
	if len(n.get("name").text())+len(n.get("namespace").text()) > maxNameBytes {
		return errLongName
	}
	for _, child := range n.children {
		if err := checkAvroLimits(child, depth+1); err != nil {
			return err
		}
	}
	return nil
}

// avroNormalizer rewrites a schema with full names, and notes its first flaw. Unlike the
// specification's Parsing Canonical Form, it keeps defaults and all other attributes. Like other
// registries, it accepts any default.
type avroNormalizer struct {
	text         string
	defined      map[string]bool
	flaw         error
	invalidNames []InvalidName
}

func (a *avroNormalizer) require(at jsonNode, ok bool, format string, args ...any) {
	if !ok && a.flaw == nil {
		a.flaw = atLine(a.text, at.offset, fmt.Errorf(format, args...))
	}
}

// schema returns a value for json.Marshal, which sorts the attributes.
func (a *avroNormalizer) schema(n jsonNode, namespace string) any {
	switch {
	case n.token == jsonArray:
		return a.union(n, namespace)
	case n.token != jsonObject && slices.Contains(avroPrimitives, n.text()):
		return n.text()
	case n.token != jsonObject:
		return fullName(n.text(), namespace)
	}
	out := n.members(jsonNode.lazy)
	kind := n.get("type").text()
	switch out["type"] = kind; kind {
	case "array":
		out["items"] = a.schema(n.get("items"), namespace)
	case "map":
		out["values"] = a.schema(n.get("values"), namespace)
	case "record", "error", "enum", "fixed":
		a.named(n, namespace, out)
	default:
		a.require(n, kind != "", `the attribute "type" of a schema must be a name`)
		if out["type"] = a.schema(n.get("type"), namespace); len(out) == 1 {
			return out["type"]
		}
	}
	return out
}

func (a *avroNormalizer) union(n jsonNode, namespace string) []any {
	branches, seen := []any{}, map[string]bool{}
	for _, child := range n.children {
		a.require(n, child.token != jsonArray, "a union contains a union")
		branch := a.schema(child, namespace)
		name, _ := branch.(string)
		if object, ok := branch.(map[string]any); ok {
			name, _ = object["type"].(string)
			if own, ok := object["name"].(string); ok && a.defined[own] {
				name = own
			}
		}
		a.require(n, !seen[name], "a union has the type %.100q twice", name)
		branches, seen[name] = append(branches, branch), true
	}
	return branches
}

func (a *avroNormalizer) named(n jsonNode, namespace string, out map[string]any) {
	if own, ok := n.get("namespace").token.(string); ok {
		namespace = own
	}
	kind, name := n.get("type").text(), fullName(n.get("name").text(), namespace)
	a.require(n, n.get("name").text() != "", "a type of kind %s has no name", kind)
	a.require(n, !a.defined[name] && !slices.Contains(avroPrimitives, name), "the type %.100q is defined twice", name)
	a.defined[name], out["name"] = true, name
	delete(out, "namespace")
	a.checkFullName(n.get("name"))
	if !strings.Contains(n.get("name").text(), ".") {
		a.checkFullName(n.get("namespace"))
	}
	switch kind {
	case "fixed":
		a.require(n, n.get("size").token != nil && attribute(n, "size") >= 0, "the fixed type %.100q has no valid size", name)
	case "enum":
		symbols, fallback := n.get("symbols"), n.get("default")
		a.require(n, symbols.token == jsonArray, "the enum %.100q has no list of symbols", name)
		a.distinct(symbols.children, "symbol", name)
		a.require(n, fallback.token == nil || slices.Contains(symbols.texts(), fallback.text()), "the default of the enum %.100q is not one of its symbols", name)
	default:
		a.require(n, n.get("fields").token == jsonArray, "the record %.100q has no list of fields", name)
		fields, labels := []any{}, []jsonNode{}
		for _, f := range n.get("fields").children {
			if f.token == jsonObject {
				field := f.members(jsonNode.lazy)
				field["type"] = a.schema(f.get("type"), namespaceOf(name))
				fields = append(fields, field)
			}
			label := f.get("name")
			label.offset = cmp.Or(label.offset, f.offset)
			labels = append(labels, label)
		}
		a.distinct(labels, "field", name)
		out["fields"] = fields
	}
}

func (a *avroNormalizer) distinct(names []jsonNode, what, owner string) {
	seen := map[string]bool{}
	for _, n := range names {
		name := n.text()
		a.checkName(n, name)
		a.require(n, name != "", "a %s of %.100q has no name", what, owner)
		a.require(n, !seen[name], "%.100q has the %s %.100q twice", owner, what, name)
		seen[name] = true
	}
}

// InvalidName is the name of a type, field or symbol, or a part of a namespace.
type InvalidName struct {
	Name   string
	text   string
	offset int64
}

// Err explains the rule, and has the name's line.
func (n InvalidName) Err() error {
	return atLine(n.text, n.offset, fmt.Errorf("the name %.100q must begin with a letter or _, and have only letters, digits and _", n.Name))
}

// avroName is the rule of Avro's Java library. The specification allows only ASCII.
var avroName = regexp.MustCompile(`^[\pL_][\pL\p{Nd}_]*$`)

func (a *avroNormalizer) checkName(at jsonNode, name string) {
	if !avroName.MatchString(name) {
		a.invalidNames = append(a.invalidNames, InvalidName{name, a.text, at.offset})
	}
}

func (a *avroNormalizer) checkFullName(n jsonNode) {
	if n.text() == "" {
		return
	}
	for _, part := range lists.Set(strings.Split(strings.TrimPrefix(n.text(), "."), ".")) {
		a.checkName(n, part)
	}
}

func namespaceOf(name string) string { return name[:max(strings.LastIndexByte(name, '.'), 0)] }

// members returns the members of an object, each converted by a function.
func (n jsonNode) members(convert func(jsonNode) any) map[string]any {
	members := make(map[string]any, len(n.keys))
	for i, key := range n.keys {
		members[key] = convert(n.children[i])
	}
	return members
}

// lazy leaves a node to MarshalJSON, so that the normalizer does not convert what it replaces.
func (n jsonNode) lazy() any { return n }

// plain returns a value that json.Marshal encodes like the node, with sorted members.
func (n jsonNode) plain() any {
	switch n.token {
	case jsonObject:
		return n.members(jsonNode.plain)
	case jsonArray:
		return append([]any{}, lists.Map(n.children, jsonNode.plain)...)
	}
	return n.token
}

// MarshalJSON implements json.Marshaler.
func (n jsonNode) MarshalJSON() ([]byte, error) { return json.Marshal(n.plain()) }
