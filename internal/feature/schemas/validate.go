package schemas

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/sr"
)

// ErrUnavailable marks an error of Registry.Validator that says nothing about the record.
var ErrUnavailable = errors.New("the schema could not be looked up")

var errNotInSubject = refusal{errors.New("not a version of the subject")}

// A Validator checks one key or value whose schema has been found.
type Validator func() error

// Validator finds the schema of a key or value, and fails unless that is a version of the subject.
// header is as for Decode. The result checks the data without waiting for the registry.
func (r *Registry) Validator(ctx context.Context, subject string, data, header []byte) (Validator, error) {
	id, payload, err := unframe(data, header)
	switch {
	case err != nil:
		return nil, err
	case id == schemaID{}:
		return nil, errors.New("it has no schema ID; write it with a schema registry's serializer")
	case len(data) > maxInput:
		return nil, errInputTooLarge
	}
	var c compiled
	if _, err = r.members.get(ctx, schemaID{id.number, id.guid, subject}); err == nil {
		c, err = r.cache.get(ctx, id)
	}
	switch {
	case errors.Is(err, errNotInSubject):
		return nil, fmt.Errorf("%v is not a version of subject %s", id, subject)
	case errors.As(err, new(refusal)):
		return nil, fmt.Errorf("%v: %w", id, err)
	case err != nil:
		return nil, fmt.Errorf("%w: %v: %w", ErrUnavailable, id, err)
	}
	return func() error {
		if err := c.validate(c.withIndexes(payload, header)); err != nil {
			return fmt.Errorf("%s, %v: %w", formatNames[c.format], id, err)
		}
		return nil
	}, nil
}

// checkMember also accepts soft-deleted versions: running producers still use them, and
// consumers can still read them.
func (r *Registry) checkMember(ctx context.Context, id schemaID) (_ compiled, err error) {
	ctx = sr.WithParams(ctx, sr.ShowDeleted)
	if id.guid != "" {
		var found sr.SubjectSchema
		if found, err = r.client.SchemaByGUID(ctx, id.guid); err == nil {
			_, err = r.client.LookupSchema(ctx, id.subject, found.Schema)
		}
	} else {
		var versions []sr.SubjectVersion
		versions, err = r.client.SchemaVersionsByID(ctx, id.number)
		if err == nil && !slices.ContainsFunc(versions, func(v sr.SubjectVersion) bool { return v.Subject == id.subject }) {
			return compiled{}, errNotInSubject
		}
	}
	response, _ := errors.AsType[*sr.ResponseError](err)
	switch {
	case err == nil:
		return compiled{}, nil
	case response != nil && (response.ErrorCode == sr.ErrSchemaNotFound.Code || response.ErrorCode == sr.ErrSubjectNotFound.Code):
		return compiled{}, errNotInSubject
	}
	return compiled{}, explain(err)
}
