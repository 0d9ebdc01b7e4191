package schemas

import (
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"hash"
	"slices"
	"strconv"
	"strings"

	"github.com/iggykafka/gateway/internal/util/lists"
)

// avroMeaning identifies a valid Avro schema by what Avro's Java and Python libraries both keep of
// it: the types, and their defaults, aliases, documentation and custom attributes. It does not matter
// where a named type is defined, which may be in a reference. The specification's Parsing Canonical
// Form cannot serve, because it drops defaults and logical types.
func avroMeaning(root *avroType, ignoredAttributes ...string) digest {
	h := avroHasher{out: sha256.New(), seen: map[*avroType]int{}, ignored: slices.Concat(avroStructure, ignoredAttributes)}
	h.add(root)
	return digest(h.out.Sum(nil))
}

// avroStructure has the attributes that avroType represents. Libraries drop them from the kinds of
// types to which they do not apply.
var avroStructure = []string{"type", "name", "namespace", "aliases", "fields", "symbols", "items", "values", "size"}

type avroHasher struct {
	out     hash.Hash
	seen    map[*avroType]int // the named types, numbered by their first use
	ignored []string
}

func (h avroHasher) add(t *avroType) {
	if number, ok := h.seen[t.definition]; ok {
		fmt.Fprintf(h.out, "(%d)", number)
		return
	}
	fmt.Fprintf(h.out, "(%s %s", t.kind, appendMembers(nil, h.attributes(t)))
	if t.definition != nil {
		h.seen[t.definition] = len(h.seen)
		fmt.Fprintf(h.out, "%q %q %q", t.written.get("type").text(), t.name, lists.Set(t.otherNames))
	}
	switch t.kind {
	case "fixed":
		fmt.Fprint(h.out, t.size)
	case "enum":
		fmt.Fprintf(h.out, "%q", t.symbols)
	case "record":
		for i, written := range t.written.get("fields").children {
			f := t.fields[i]
			fmt.Fprintf(h.out, "%s %q", appendMembers(nil, fieldAttributes(written, f.kind)), lists.Set(f.aliases))
			h.add(f.avroType)
		}
	}
	for _, child := range t.children {
		h.add(child)
	}
	fmt.Fprint(h.out, ")")
}

func (h avroHasher) attributes(t *avroType) map[string]jsonNode {
	all := t.written.byKey()
	for _, key := range h.ignored {
		delete(all, key)
	}
	if all["doc"].text() == "" || t.kind != "record" && t.kind != "enum" { // Python drops that of a fixed type
		delete(all, "doc")
	}
	if aliases, ok := t.written.lookup("aliases"); ok && aliases.token != jsonArray && t.definition != nil {
		all["aliases"] = aliases // as for a field
	}
	if t.kind == "enum" && t.defaultSymbol == "" {
		delete(all, "default")
	}
	if all["logicalType"].text() == avroDecimal {
		if all["scale"].token == json.Number("0") {
			delete(all, "scale")
		}
		needInteger(all, "precision")
		needInteger(all, "scale")
	}
	return all
}

func fieldAttributes(field jsonNode, kind string) map[string]jsonNode {
	all := field.byKey()
	delete(all, "type")
	if all["aliases"].token == jsonArray { // libraries refuse anything else, so its repair is a change
		delete(all, "aliases")
	}
	if all["doc"].text() == "" {
		delete(all, "doc")
	}
	if order := strings.ToLower(all["order"].text()); order == "ascending" {
		delete(all, "order")
	} else if order != "" {
		all["order"] = jsonNode{token: order}
	}
	switch kind {
	case "int", "long":
		needInteger(all, "default")
	case "float", "double": // Java also reads a number in quotes
		if value, err := strconv.ParseFloat(fmt.Sprint(all["default"].token), 64); all["default"].token != json.Number("-0") && !errors.Is(err, strconv.ErrSyntax) {
			all["default"] = jsonNode{token: json.Number(strconv.FormatFloat(value, 'e', -1, 64))}
		}
	}
	return all
}

// needInteger keeps 2.0 apart from 2 in an attribute for which libraries accept only the latter.
func needInteger(attributes map[string]jsonNode, key string) {
	if number, ok := attributes[key].token.(json.Number); ok && !isInteger(number) {
		attributes[key] = jsonNode{token: "not an integer: " + canonicalNumber(number)}
	}
}
