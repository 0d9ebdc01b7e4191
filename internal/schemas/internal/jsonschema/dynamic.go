package jsonschema

import (
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/santhosh-tekuri/jsonschema/v6"

	"github.com/iggykafka/gateway/internal/schemas/internal/syntax"
)

// The target of $dynamicRef or $recursiveRef can depend on the path by which a validator has come.
// Usually it does not, and the reference is compared like $ref.

// maxDynamicParts limits the subschemas with dynamicKeywords. With more, none can be compared.
const maxDynamicParts = 500

var (
	dynamicKeywords = []string{"$dynamicRef", "$dynamicAnchor", "$recursiveRef", "$recursiveAnchor"}
	pointerEscapes  = strings.NewReplacer("~", "~0", "/", "~1")
)

func isDynamic(s *jsonschema.Schema) bool { return s.DynamicRef != nil || s.RecursiveRef != nil }

// dynamicFinder notes the locations of the objects with dynamicKeywords in the documents that it loads.
type dynamicFinder struct {
	next      jsonschema.URLLoader
	locations []string
	tooMany   bool
}

func (f *dynamicFinder) Load(location string) (any, error) {
	doc, err := f.next.Load(location)
	f.search(doc, []string{location + "#"})
	return doc, err
}

func (f *dynamicFinder) search(doc any, path []string) {
	if f.tooMany {
		return
	}
	switch doc := doc.(type) {
	case []any:
		for i, item := range doc {
			f.search(item, append(path, strconv.Itoa(i)))
		}
	case map[string]any:
		if slices.ContainsFunc(dynamicKeywords, func(keyword string) bool { return doc[keyword] != nil }) {
			location := strings.Join(path, "/")
			f.locations = append(f.locations, location)
			f.tooMany = len(f.locations) > maxDynamicParts || len(location) > syntax.MaxNameBytes
		}
		for key, member := range doc {
			f.search(member, append(path, url.PathEscape(pointerEscapes.Replace(key))))
		}
	}
}

// resolve turns each dynamic reference that has only one possible target into a member of allOf. It
// returns the root and all schemas to which the others may lead, or nil if it does not know them.
func (f *dynamicFinder) resolve(compiler *jsonschema.Compiler, root *jsonschema.Schema) []*jsonschema.Schema {
	if f.tooMany {
		return nil
	}
	var parts []*jsonschema.Schema
	anchors := map[string]int{"meta": 2} // the metaschemas, which are built in, have several
	for _, location := range slices.Sorted(slices.Values(f.locations)) {
		if s, err := compiler.Compile(location); err == nil { // otherwise the root does not use it
			parts = append(parts, s)
			anchors[s.DynamicAnchor]++
		}
	}
	for _, s := range parts {
		if target := dynamicTarget(s.DynamicRef, root, anchors); target != nil {
			s.AllOf = append(s.AllOf, target)
			s.DynamicRef = nil
		}
		if target := recursiveTarget(s.RecursiveRef, root); target != nil {
			s.AllOf = append(s.AllOf, target)
			s.RecursiveRef = nil
		}
	}
	return append(parts, root)
}

func dynamicTarget(ref *jsonschema.DynamicRef, root *jsonschema.Schema, anchors map[string]int) *jsonschema.Schema {
	switch {
	case ref == nil:
	case ref.Anchor == "" || ref.Ref.DynamicAnchor != ref.Anchor || anchors[ref.Anchor] == 1:
		return ref.Ref
	case root.DynamicAnchor == ref.Anchor: // the outermost anchor wins
		return root
	}
	return nil
}

func recursiveTarget(ref, root *jsonschema.Schema) *jsonschema.Schema {
	switch {
	case ref == nil || !ref.RecursiveAnchor:
		return ref
	case root.RecursiveAnchor:
		return root
	}
	return nil
}
