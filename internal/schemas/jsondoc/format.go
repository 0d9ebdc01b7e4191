package jsondoc

import (
	"context"
	"errors"
	"slices"

	"github.com/santhosh-tekuri/jsonschema/v6"
	"github.com/santhosh-tekuri/jsonschema/v6/kind"
)

// ValidateExceptFormats is Validate, but a value that only violates its format is no error. Serializers
// write such values, as .NET does with a date-time that has no zone.
//
// It still checks the formats, and then discards their violations. If it ignored them, every string
// would match both branches of a oneOf of a date and a date-time, and so be rejected.
func (s *Schema) ValidateExceptFormats(ctx context.Context, doc any) error {
	err := s.Validate(ctx, doc)
	if _, violated := errors.AsType[*jsonschema.ValidationError](err); !violated {
		return err
	}
	// The library leaves a schema at a wrong format, which may have hidden other violations.
	err = s.validate(ctx, doc, true)
	if violation, ok := errors.AsType[*jsonschema.ValidationError](err); ok && discardFormats(violation) {
		return nil
	}
	return err
}

// discardFormats removes the violations of formats from the causes of e, and reports whether e is
// then no violation any more.
func discardFormats(e *jsonschema.ValidationError) bool {
	causes := len(e.Causes)
	e.Causes = slices.DeleteFunc(e.Causes, discardFormats)
	discarded := causes - len(e.Causes)
	switch e.ErrorKind.(type) {
	case *kind.Format:
		return true
	case *kind.AnyOf, *kind.OneOf, *kind.Contains: // each cause is an alternative
		return discarded > 0
	default:
		return discarded > 0 && discarded == causes
	}
}

// deferrable returns the format of a schema, or nil. While in.deferFormats is set, the result
// accepts every value, and a deferredFormat checks it instead.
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

// deferredFormat is an extension, which the library calls after a schema's other keywords.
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
