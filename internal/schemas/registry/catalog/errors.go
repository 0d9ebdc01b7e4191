package catalog

import (
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"
)

// Code is an error code of the API. Its first three digits are the HTTP status.
type Code int

// The error codes of Confluent's API.
const (
	Forbidden             Code = 40301
	SubjectNotFound       Code = 40401
	VersionNotFound       Code = 40402
	SchemaNotFound        Code = 40403
	SubjectSoftDeleted    Code = 40404
	SubjectNotSoftDeleted Code = 40405
	VersionSoftDeleted    Code = 40406
	VersionNotSoftDeleted Code = 40407
	NoConfig              Code = 40408
	NoMode                Code = 40409
	Incompatible          Code = 409
	Unprocessable         Code = 422
	InvalidSchema         Code = 42201
	InvalidVersion        Code = 42202
	InvalidLevel          Code = 42203
	InvalidMode           Code = 42204
	NotPermitted          Code = 42205
	Referenced            Code = 42206
	InvalidSubject        Code = 42208
	TooLarge              Code = 42209
	StorageFailed         Code = 50001
	TimedOut              Code = 50002
)

// UnreadableTopic is the code if a command cannot read the topic as a Kafka client.
const UnreadableTopic Code = 42401

// Error is an error response of the API.
type Error struct {
	Code    Code   `json:"error_code"`
	Message string `json:"message"`
}

// Errorf returns an *Error.
func Errorf(code Code, format string, args ...any) error {
	return &Error{code, fmt.Sprintf("%.4000s", fmt.Sprintf(format, args...))}
}

func (e *Error) Error() string { return e.Message }

// Status returns the HTTP status.
func (e *Error) Status() int {
	if e.Code >= 1000 {
		return int(e.Code) / 100
	}
	return int(e.Code)
}

// Unsupported returns the error for a feature of Confluent's registry that this one lacks.
func Unsupported(feature string) error {
	return Errorf(Unprocessable, "This registry does not support %s.", feature)
}

const maxSubjectBytes = 1000

// inDefaultContext removes the qualifier of the default context.
func inDefaultContext(subject string) string { return strings.TrimPrefix(subject, ":.:") }

// inOtherContext reports whether a subject belongs to a context, which has IDs of its own.
func inOtherContext(subject string) bool { return strings.HasPrefix(inDefaultContext(subject), ":.") }

// ParseSubject checks the name of a subject in a request.
func ParseSubject(subject string) (string, error) {
	switch {
	case inOtherContext(subject):
		return "", Unsupported("contexts")
	case len(subject) > maxSubjectBytes || !utf8.ValidString(subject) || strings.ContainsFunc(subject, unicode.IsControl):
		return "", Errorf(InvalidSubject, "A subject must be UTF-8 of at most %d bytes, without control characters.", maxSubjectBytes)
	}
	return inDefaultContext(subject), nil
}
