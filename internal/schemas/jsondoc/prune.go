package jsondoc

import (
	"errors"
	"reflect"
	"slices"

	"github.com/santhosh-tekuri/jsonschema/v6"
	"github.com/santhosh-tekuri/jsonschema/v6/kind"
)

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

// prune drops the violations that Describe would leave out.
func prune(e *jsonschema.ValidationError) {
	if found := appendViolations(nil, e, maxViolations+1); len(found) > maxViolations {
		found[maxViolations] = nil
		e.Causes = found[:maxViolations]
	}
}

// Shorten keeps only the first violations in an error of the compiler, since the text of each has its whole path.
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

// moveBranches hands those keywords to the extension, and reports whether s needed that. The library calls
// extensions just where it would apply them.
func (in *instance) moveBranches(s *jsonschema.Schema) bool {
	if !multipliesErrors(s) {
		return false
	}
	moved := new(*s) // dynamic references need the unexported fields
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

func (b branches) Validate(ctx *jsonschema.ValidatorContext, value any) {
	violation, ok := errors.AsType[*jsonschema.ValidationError](ctx.Validate(b.schema, value, nil))
	switch {
	case !ok:
	case b.instance.deferFormats && discardFormats(violation): // only all of the causes can tell
		ctx.AddError(&kind.Format{})
	default:
		prune(violation)
		ctx.AddErr(violation)
	}
}
