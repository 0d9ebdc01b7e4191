package peer

import (
	"errors"
	"slices"

	"github.com/iggykafka/gateway/core/backend"
)

// Error is an error on its way to another gateway. There it has the same text, matches the same
// sentinel errors, and holds the same *backend.ConfigError. Use it for errors within a response.
// gob rejects a nil pointer in a slice, so put it into a struct first.
type Error struct {
	// Causes has the text of the error and of all that it wraps.
	Causes []string
	Config *backend.ConfigError
}

// matchedByMethod has the sentinels that errors match with an Is method, without wrapping them.
var matchedByMethod = []error{backend.ErrUnavailable, backend.ErrOutcomeUnknown, backend.ErrUnreadable, backend.ErrStorage}

// NewError returns the travelling form of an error, or nil for nil.
func NewError(err error) *Error {
	if err == nil {
		return nil
	}
	e := &Error{Causes: appendCauses(nil, err)}
	for _, sentinel := range matchedByMethod {
		if errors.Is(err, sentinel) {
			e.Causes = append(e.Causes, sentinel.Error())
		}
	}
	errors.As(err, &e.Config)
	return e
}

func appendCauses(causes []string, err error) []string {
	if err == nil {
		return causes
	}
	causes = append(causes, err.Error())
	switch wrapper := err.(type) {
	case *Error:
		return append(causes, wrapper.Causes...)
	case interface{ Unwrap() []error }:
		for _, inner := range wrapper.Unwrap() {
			causes = appendCauses(causes, inner)
		}
		return causes
	}
	return appendCauses(causes, errors.Unwrap(err))
}

// Err returns e as an error, which is nil if e is.
func (e *Error) Err() error {
	if e == nil {
		return nil
	}
	return e
}

func (e *Error) Error() string { return e.Causes[0] }

// Is compares texts, because a sentinel has no other identity between processes.
func (e *Error) Is(target error) bool { return slices.Contains(e.Causes, target.Error()) }

// Unwrap returns the *backend.ConfigError, if there is one.
func (e *Error) Unwrap() error {
	if e.Config == nil {
		return nil
	}
	return e.Config
}
