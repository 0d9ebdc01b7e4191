package jsondoc

import (
	"context"
	"errors"
	"slices"

	"github.com/santhosh-tekuri/jsonschema/v6"
	"github.com/santhosh-tekuri/jsonschema/v6/kind"
)

// ValidateExceptFormats is like Validate, but accepts a value whose only fault is its "format". Serializers write such
// values, as .NET does with a date-time that has no zone.
//
// It still checks the formats, and discards their violations afterwards. It cannot simply ignore formats: every string
// would then match both branches of a oneOf of a date and a date-time, and so be rejected.
func (s *Schema) ValidateExceptFormats(ctx context.Context, doc any) error {
	err := s.Validate(ctx, doc)
	if _, violated := errors.AsType[*jsonschema.ValidationError](err); !violated {
		return err
	}
	// After a wrong format, the library skips the remaining keywords of that subschema, which may hide other
	// violations. So validate again, this time with the formats checked last.
	err = s.validate(ctx, doc, true)
	if violation, ok := errors.AsType[*jsonschema.ValidationError](err); ok && discardFormats(violation) {
		return nil
	}
	return err
}

// discardFormats removes the violations of formats from the causes of e. It reports whether the value is valid without
// them, so that e itself can be discarded.
func discardFormats(e *jsonschema.ValidationError) bool {
	causes := len(e.Causes)
	e.Causes = slices.DeleteFunc(e.Causes, discardFormats)
	discarded := causes - len(e.Causes)
	switch e.ErrorKind.(type) {
	case *kind.Format:
		return true
	case *kind.AnyOf, *kind.OneOf, *kind.Contains: // each cause is an alternative, and one valid alternative suffices
		return discarded > 0
	default:
		return discarded > 0 && discarded == causes
	}
}

// deferrable makes it possible to check the format of s after its other keywords. It adds a deferredFormat to s, and
// returns a replacement for s.Format, or nil if s has no format. While in.deferFormats is set, the replacement accepts
// every value, and the deferredFormat does the check.
func (in *instance) deferrable(s *jsonschema.Schema) *jsonschema.Format {
	format := s.Format
	if format == nil {
		return nil
	}
	s.Extensions = append(s.Extensions, deferredFormat{in, format})
	return &jsonschema.Format{Name: format.Name, Validate: func(value any) error {
		if in.deferFormats {
			return nil
		}
		return format.Validate(value)
	}}
}

// deferredFormat checks a format while instance.deferFormats is set. It is an extension, because the library calls
// those after a schema's other keywords.
type deferredFormat struct {
	instance *instance
	format   *jsonschema.Format
}

func (d deferredFormat) Validate(ctx *jsonschema.ValidatorContext, value any) {
	if !d.instance.deferFormats {
		return
	}
	if err := d.format.Validate(value); err != nil {
		ctx.AddError(&kind.Format{Got: value, Want: d.format.Name, Err: err})
	}
}
