package jsondoc

import (
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"
)

// A subschema can give itself a URL with "$id". A relative ID or reference is resolved against its base, which is the
// ID of the nearest enclosing schema that has one. The library refuses a document in which two IDs resolve to the same
// URL. This file rewrites three kinds of such IDs, whose meaning is clear nevertheless:
//
//   - IDs that are relative to a URN (resolveUnderURNs).
//   - Anchors that repeat the URL of their schema, as URL#name (shortenAnchors).
//   - IDs that occur several times, but that nothing refers to (separateRepetitions).

// normalizeIDs makes those changes in doc, which was loaded from location.
func normalizeIDs(doc any, location string) {
	base, err := url.Parse(location)
	if err != nil {
		return // the library reports it
	}
	index := idIndex{referenced: map[string]bool{}}
	index.visit(doc, idScope{base: base, applied: base, keyword: "$id"})
	index.resolveUnderURNs()
	index.shortenAnchors()
	index.separateRepetitions()
}

// resolveUnderURNs makes IDs and references absolute if their base is a URN. A URN has no path, so the library would
// resolve each of them to the URN itself.
func (x *idIndex) resolveUnderURNs() {
	for _, use := range x.misread {
		use.schema[use.keyword] = use.id.String()
	}
	declared := map[string]bool{}
	for _, d := range x.declared {
		declared[d.id.String()] = true
	}
	for _, use := range x.underURNs {
		resource := use.id
		resource.Fragment = ""
		if declared[resource.String()] {
			use.schema[use.keyword] = use.id.String()
		}
	}
}

// shortenAnchors turns the ID URL#name into #name, if URL is the ID of the enclosing schema. Later drafts forbid the
// short form, so this is done only if a reference depends on the ID. The others are left to separateRepetitions.
func (x *idIndex) shortenAnchors() {
	for i, d := range x.declared {
		anchored := d.id
		anchored.Fragment = d.anchor
		isPointer := strings.HasPrefix(d.anchor, "/") // a JSON pointer finds its target without any ID
		isNamed := x.referenced[anchored.String()] && !isPointer
		if d.anchor != "" && (isNamed || x.referenced[d.id.String()]) {
			d.schema[d.keyword] = "#" + anchored.EscapedFragment()
			x.declared[i].id = anchored
		}
	}
}

// separateRepetitions changes each repetition of an $id that no reference names. Generators that inline
// a fragment in several places repeat its $id.
//
// A repetition gets a query that makes it unique. To delete the $id would change the meaning of the
// relative references inside its subschema, and of a $schema beside it.
func (x *idIndex) separateRepetitions() {
	seen := map[string]bool{}
	for i, d := range x.declared {
		id := d.id.String()
		switch {
		case !seen[id] || x.referenced[id]:
			seen[id] = true
		case d.id.Fragment != "": // an anchor, as they were written until draft 7
			delete(d.schema, d.keyword)
		default:
			d.id.RawQuery += fmt.Sprintf("&repetition=%d", i)
			d.schema[d.keyword] = d.id.String()
		}
	}
}

// idIndex lists the IDs that a document declares and the targets of its references, all as absolute URLs.
type idIndex struct {
	declared   []declaredID // in a fixed order, with the root's first
	referenced map[string]bool
	// underURNs has the IDs and references whose base is a URN by the rules of any draft. They are rewritten only if
	// they lead to an ID of this document.
	//
	// misread has the references whose base is a URN by the rules that the library applies to this document. They are
	// always rewritten.
	underURNs, misread []idUse
}

// idUse is one occurrence of an ID or a reference: schema[keyword] resolves to id.
type idUse struct {
	id      url.URL
	schema  map[string]any
	keyword string
}

type declaredID struct {
	idUse
	// anchor is set for an ID of the form URL#name whose URL is that of the enclosing schema. It is the name, and id is
	// the URL alone.
	anchor string
}

// idScope is what a subschema inherits from the schemas that enclose it.
type idScope struct {
	base    *url.URL
	keyword string // draft 4 writes $id as id
	// applied is the base as the library computes it. It can differ from base up to draft 7, where an ID is ignored if
	// it has a $ref beside it. refHidesID is set in those drafts.
	applied    *url.URL
	refHidesID bool
	// nested is set below the root, and embedded inside a nested schema that has an ID.
	nested, embedded bool
}

// visit adds the IDs and references in value to the index.
func (x *idIndex) visit(value any, scope idScope) {
	switch value := value.(type) {
	case []any:
		for _, item := range value {
			x.visit(item, scope)
		}
	case map[string]any:
		// Up to draft 7, a $ref ignores the ID beside it, and later it does not. So record its target for both bases.
		x.addReferences(value, scope)
		scope = x.addID(value, scope)
		x.addReferences(value, scope)
		x.addMisread(value, scope.applied)
		scope.nested = true
		for _, keyword := range slices.Sorted(maps.Keys(value)) {
			x.visitKeyword(keyword, value[keyword], scope)
		}
	}
}

func (x *idIndex) visitKeyword(keyword string, value any, scope idScope) {
	switch keyword {
	case "const", "enum", "default", "examples": // these hold data
	case "properties", "patternProperties", "definitions", "$defs", "dependencies", "dependentSchemas":
		byName, _ := value.(map[string]any)
		for _, name := range slices.Sorted(maps.Keys(byName)) {
			x.visit(byName[name], scope)
		}
	default:
		x.visit(value, scope)
	}
}

// addID records the ID that a schema declares, if it has one, and returns the scope inside that schema.
func (x *idIndex) addID(schema map[string]any, scope idScope) idScope {
	if draft, ok := schema["$schema"].(string); ok {
		keyword := "$id"
		if strings.Contains(draft, "/draft-04/") {
			keyword = "id"
		}
		if !scope.nested || schema[keyword] != nil { // otherwise the library ignores $schema
			scope.keyword = keyword
			scope.refHidesID = strings.Contains(draft, "/draft-0")
		}
	}
	text, _ := schema[scope.keyword].(string)
	id, err := scope.base.Parse(text)
	if err != nil || text == "" || text == "#" {
		return scope
	}
	x.noteIfUnderURN(idUse{*id, schema, scope.keyword}, scope)
	anchor := ""
	if !strings.HasPrefix(text, "#") {
		fragment := id.Fragment
		id.Fragment = ""
		if scope.nested && id.String() == scope.base.String() {
			anchor = fragment
		}
		scope.base = id
		scope.embedded = scope.nested
		hidden := scope.refHidesID && schema["$ref"] != nil
		if applied, err := scope.applied.Parse(text); err == nil && !hidden {
			scope.applied = applied
		}
	}
	x.declared = append(x.declared, declaredID{idUse{*id, schema, scope.keyword}, anchor})
	return scope
}

func (x *idIndex) noteIfUnderURN(use idUse, scope idScope) {
	if isRelativeToURN(&use.id, scope.base) {
		x.underURNs = append(x.underURNs, use)
	}
}

func isRelativeToURN(resolved, base *url.URL) bool {
	return base.Opaque != "" && resolved.Opaque == "" && resolved.Scheme == base.Scheme
}

var referenceKeywords = []string{"$ref", "$dynamicRef", "$recursiveRef"}

// addMisread records the schema's references that the library would resolve against a URN. base is the library's base.
func (x *idIndex) addMisread(schema map[string]any, base *url.URL) {
	for _, keyword := range referenceKeywords {
		text, ok := schema[keyword].(string)
		if !ok {
			continue
		}
		if target, err := base.Parse(text); err == nil && isRelativeToURN(target, base) {
			x.misread = append(x.misread, idUse{*target, schema, keyword})
		}
	}
}

// addReferences records the targets of the schema's references.
func (x *idIndex) addReferences(schema map[string]any, scope idScope) {
	for _, keyword := range referenceKeywords {
		text, ok := schema[keyword].(string)
		if !ok {
			continue
		}
		target, err := scope.base.Parse(text)
		if err != nil {
			continue
		}
		x.noteIfUnderURN(idUse{*target, schema, keyword}, scope)
		if target.Fragment != "" {
			x.referenced[target.String()] = true
		}
		// A reference also depends on the ID before its fragment. The exception is "#..." outside of any embedded
		// schema, which leads into the root whatever ID the root has.
		if scope.embedded || !strings.HasPrefix(text, "#") {
			target.Fragment = ""
			x.referenced[target.String()] = true
		}
	}
}
