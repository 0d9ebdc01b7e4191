package jsonschema

import (
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/santhosh-tekuri/jsonschema/v6"

	"github.com/iggykafka/gateway/internal/schemas/internal/syntax"
)

// The target of a $dynamicRef or $recursiveRef can depend on the path by which a validator has reached it, and a
// comparison cannot follow such a reference. But usually only one target is possible. This file finds those references,
// and turns them into static ones.

// maxDynamicParts limits the subschemas with dynamicKeywords. In a schema with more, no dynamic reference is resolved.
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

// resolve replaces each dynamic reference that has only one possible target with a member of allOf. It returns the
// value of Definition.whole: the schemas to which the remaining dynamic references may lead, and the root. The result
// is nil if the search for those schemas was given up.
func (f *dynamicFinder) resolve(compiler *jsonschema.Compiler, root *jsonschema.Schema) []*jsonschema.Schema {
	if f.tooMany {
		return nil
	}
	var parts []*jsonschema.Schema
	// anchors counts the subschemas that declare each dynamic anchor. The built-in metaschemas, which the search does
	// not see, declare "meta" several times.
	anchors := map[string]int{"meta": 2}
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

// dynamicTarget returns the only possible target of a $dynamicRef. It returns nil if ref is nil, or may have several.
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

// recursiveTarget is like dynamicTarget, for a $recursiveRef.
func recursiveTarget(ref, root *jsonschema.Schema) *jsonschema.Schema {
	switch {
	case ref == nil || !ref.RecursiveAnchor:
		return ref
	case root.RecursiveAnchor:
		return root
	}
	return nil
}
