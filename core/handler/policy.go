package handler

import (
	"reflect"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Policy determines how the gateway handles a request body that cannot be decoded. It
// either closes the connection ([CloseConnection]) or responds with INVALID_REQUEST in the
// requested version ([InvalidRequest]).
//
// Use InvalidRequest only if every supported version of the API has a top-level error code.
// Otherwise, the empty response would look like a success. The zero Policy is invalid, and
// the gateway does not start if a handler has it.
type Policy struct {
	name     string
	response reflect.Type
	set      func(kmsg.Response, int16)
}

// CloseConnection closes the connection without a response, as Kafka does.
var CloseConnection = Policy{name: "close"}

// InvalidRequest returns a policy that sends an error response and keeps the connection
// open. set receives an empty response and must store code (42, INVALID_REQUEST) in it. set
// may also fill in fields whose zero value would be misleading, such as a producer ID of 0.
func InvalidRequest[R kmsg.Response](set func(resp R, code int16)) Policy {
	return Policy{
		name:     "INVALID_REQUEST",
		response: reflect.TypeFor[R](),
		set:      func(resp kmsg.Response, code int16) { set(resp.(R), code) },
	}
}

// String returns "close", "INVALID_REQUEST" or, for the zero Policy, "none".
func (p Policy) String() string {
	if p.name == "" {
		return "none"
	}
	return p.name
}

// Chosen reports whether p is a valid policy rather than the zero value.
func (p Policy) Chosen() bool { return p.name != "" }

// Fits reports whether p can be used for requests of req's type. It returns false for an
// InvalidRequest policy that was written for the response of another API.
func (p Policy) Fits(req kmsg.Request) bool {
	return p.response == nil || p.response == reflect.TypeOf(req.ResponseKind())
}

// Answer returns the response to req, whose body could not be decoded. It returns nil if
// the connection should be closed instead.
func (p Policy) Answer(req kmsg.Request) kmsg.Response {
	if p.set == nil {
		return nil
	}
	resp := req.ResponseKind()
	p.set(resp, kerr.InvalidRequest.Code)
	return resp
}
