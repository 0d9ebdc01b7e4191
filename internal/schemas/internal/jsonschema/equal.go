package jsonschema

import (
	"math/big"
	"reflect"
	"slices"

	"github.com/santhosh-tekuri/jsonschema/v6"

	"github.com/iggykafka/gateway/internal/schemas/internal/compat"
)

// jsonEquality decides whether two subschemas differ at most in their annotations, such as their descriptions. Such
// subschemas accept the same documents, even if they have keywords that the comparison cannot reason about.
//
// It reads the fields of the library's Schema by reflection, so that it also covers keywords that the library adds
// later. It has a budget of its own. Once that is exhausted, it finds no more equal pairs, and the comparison goes on
// keyword by keyword.
type jsonEquality struct {
	compat.Budget
	// whole is set to compare two entire schemas, including their IDs, anchors and locations. Only then do equal
	// dynamic references lead to equal subschemas. Without whole, a subschema with a dynamic reference is unequal.
	whole bool
	pairs compat.Verdicts[[2]*jsonschema.Schema]
}

var (
	jsonAnnotations = []string{"Title", "Description", "Default", "Comment", "ReadOnly", "WriteOnly", "Examples", "Deprecated"}
	jsonLocators    = []string{"Location", "ID", "Anchor", "DynamicAnchor", "RecursiveAnchor"}
	jsonFields      = slices.DeleteFunc(reflect.VisibleFields(reflect.TypeFor[jsonschema.Schema]()), func(f reflect.StructField) bool {
		return !f.IsExported() || slices.Contains(jsonAnnotations, f.Name)
	})
	errUnequal = compat.Conflictf("the schemas differ")
)

func (e *jsonEquality) equal(a, b *jsonschema.Schema) bool {
	defer e.Leave()
	if !e.Enter() || a == nil || b == nil {
		return a == b
	}
	return e.pairs.Of([2]*jsonschema.Schema{a, b}, func() *compat.Conflict {
		if !e.Spend(len(jsonFields)) || !e.whole && isDynamic(a) {
			return errUnequal
		}
		x, y := reflect.ValueOf(a).Elem(), reflect.ValueOf(b).Elem()
		for _, f := range jsonFields {
			if (e.whole || !slices.Contains(jsonLocators, f.Name)) && !e.values(x.FieldByIndex(f.Index), y.FieldByIndex(f.Index)) {
				return errUnequal
			}
		}
		return nil
	}) == nil
}

// values compares two values of a keyword.
func (e *jsonEquality) values(x, y reflect.Value) bool {
	switch {
	case !x.IsValid() || !y.IsValid() || x.Type() != y.Type():
		return false
	case x.IsZero() || y.IsZero():
		return x.IsZero() == y.IsZero()
	case !e.Spend(1):
		return false
	case x.Kind() == reflect.Interface:
		return e.values(x.Elem(), y.Elem())
	}
	switch a := x.Interface().(type) {
	case *jsonschema.Schema:
		return e.equal(a, y.Interface().(*jsonschema.Schema))
	case *big.Rat:
		return a.Cmp(y.Interface().(*big.Rat)) == 0
	case jsonschema.Regexp:
		return a.String() == y.Interface().(jsonschema.Regexp).String()
	case map[jsonschema.Regexp]*jsonschema.Schema:
		b := y.Interface().(map[jsonschema.Regexp]*jsonschema.Schema)
		return e.Spend(len(a)+len(b)) && e.values(reflect.ValueOf(byPattern(a)), reflect.ValueOf(byPattern(b)))
	}
	return e.elements(x, y)
}

// elements compares two values of the same type by their elements or exported fields.
func (e *jsonEquality) elements(x, y reflect.Value) bool {
	same := true
	switch x.Kind() {
	case reflect.Func: // only a format has a function, and its name is compared instead
	case reflect.Pointer:
		same = e.values(x.Elem(), y.Elem())
	case reflect.Struct:
		for i := 0; same && i < x.NumField(); i++ {
			same = !x.Field(i).CanInterface() || e.values(x.Field(i), y.Field(i))
		}
	case reflect.Slice:
		same = x.Len() == y.Len() && e.Spend(x.Len())
		for i := 0; same && i < x.Len(); i++ {
			same = e.values(x.Index(i), y.Index(i))
		}
	case reflect.Map:
		same = x.Len() == y.Len() && e.Spend(x.Len())
		for entry := x.MapRange(); same && entry.Next(); {
			same = e.values(entry.Value(), y.MapIndex(entry.Key()))
		}
	default:
		same = x.Equal(y)
	}
	return same
}

func byPattern(schemas map[jsonschema.Regexp]*jsonschema.Schema) map[string]*jsonschema.Schema {
	found := make(map[string]*jsonschema.Schema, len(schemas))
	for p, s := range schemas {
		found[p.String()] = s
	}
	return found
}

// evaluateAlike reports whether two schemas evaluate the same properties and items, apart from those that they list
// directly. What a schema does not evaluate is subject to its unevaluatedProperties or unevaluatedItems.
func (e *jsonEquality) evaluateAlike(a, b *jsonschema.Schema) bool {
	evaluating := func(s *jsonschema.Schema) *jsonschema.Schema {
		return &jsonschema.Schema{
			DraftVersion: s.DraftVersion, Ref: s.Ref, DynamicRef: s.DynamicRef, RecursiveRef: s.RecursiveRef,
			AllOf: s.AllOf, AnyOf: s.AnyOf, OneOf: s.OneOf, If: s.If, Then: s.Then, Else: s.Else,
			Dependencies: s.Dependencies, DependentSchemas: s.DependentSchemas,
			PatternProperties: s.PatternProperties, AdditionalProperties: s.AdditionalProperties, Contains: s.Contains,
		}
	}
	return e.equal(evaluating(a), evaluating(b))
}
