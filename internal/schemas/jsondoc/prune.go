package jsondoc

import (
	"errors"
	"reflect"
	"slices"

	"github.com/santhosh-tekuri/jsonschema/v6"
	"github.com/santhosh-tekuri/jsonschema/v6/kind"
)

// The library reports a violation as a tree of errors, which can be far larger than the document. Only the first few
// leaves are ever shown, so this file prunes the tree, both during a validation and after it.

// maxViolations is how many violations an error describes.
const maxViolations = 3

// appendViolations appends the innermost causes of e, until found has limit of them.
func appendViolations(found []*jsonschema.ValidationError, e *jsonschema.ValidationError, limit int) []*jsonschema.ValidationError {
	if len(e.Causes) == 0 {
		return append(found, e)
	}
	for _, cause := range e.Causes {
		if len(found) == limit {
			break
		}
		found = appendViolations(found, cause, limit)
	}
	return found
}

// prune replaces the causes of e with its first maxViolations innermost causes, if it has more. Describe shows only
// those.
func prune(e *jsonschema.ValidationError) {
	if found := appendViolations(nil, e, maxViolations+1); len(found) > maxViolations {
		found[maxViolations] = nil // so that the slice does not keep it in memory
		e.Causes = found[:maxViolations]
	}
}

// Shorten keeps only the first violations in an error of the compiler. The text of each violation has its whole path,
// so the text of all of them could be very long.
func Shorten(err error) error {
	if invalid, ok := errors.AsType[*jsonschema.SchemaValidationError](err); ok {
		if violation, ok := errors.AsType[*jsonschema.ValidationError](invalid.Err); ok {
			prune(violation)
		}
	}
	return err
}

// branches is an extension that applies the allOf, anyOf, oneOf and if of a schema, and prunes their
// errors at once. The library would keep the error of every branch for every value, and with recursive
// alternatives those of a hundred bytes of JSON take hundreds of megabytes.
type branches struct {
	instance *instance
	schema   *jsonschema.Schema
}

// moveBranches moves allOf, anyOf, oneOf, if, then and else out of s and into a branches extension, and reports whether
// it did. It does so only if their errors can multiply. The order of checks stays the same, because the library calls
// extensions just where it would apply those keywords.
func (in *instance) moveBranches(s *jsonschema.Schema) bool {
	if !multipliesErrors(s) {
		return false
	}
	// Start from a copy of s, because dynamic references need its unexported fields. Then clear the branch keywords in
	// s, and the other keywords in the copy.
	moved := new(*s)
	for field, value := range reflect.ValueOf(moved).Elem().Fields() {
		switch field.Name {
		case "DraftVersion", "Location":
		case "AllOf", "AnyOf", "OneOf", "If", "Then", "Else":
			reflect.ValueOf(s).Elem().FieldByIndex(field.Index).SetZero()
		default:
			if field.IsExported() {
				value.SetZero()
			}
		}
	}
	s.Extensions = append([]jsonschema.SchemaExt{branches{in, moved}}, s.Extensions...)
	return true
}

// multipliesErrors reports whether a schema has many branches, or several that may descend into a value.
// Others, such as that of a nullable field, are not worth the extension's time.
func multipliesErrors(s *jsonschema.Schema) bool {
	all := slices.Concat(s.AllOf, s.AnyOf, s.OneOf)
	if len(all) > maxViolations {
		return true
	}
	descending := slices.DeleteFunc(append(all, s.Then, s.Else), func(branch *jsonschema.Schema) bool {
		return branch == nil || isScalar(branch.Types)
	})
	return len(descending) > 1
}

func isScalar(types *jsonschema.Types) bool {
	return types != nil && !slices.ContainsFunc(types.ToStrings(), func(name string) bool { return name == "object" || name == "array" })
}

// Validate applies the moved keywords to a value, and reports their violation in pruned form.
func (b branches) Validate(ctx *jsonschema.ValidatorContext, value any) {
	violation, ok := errors.AsType[*jsonschema.ValidationError](ctx.Validate(b.schema, value, nil))
	switch {
	case !ok:
	case b.instance.deferFormats && discardFormats(violation):
		// Only formats were violated. That has to be decided here, because it cannot be seen after pruning.
		ctx.AddError(&kind.Format{})
	default:
		prune(violation)
		ctx.AddErr(violation)
	}
}
