package dispatch

import (
	"errors"
	"fmt"

	"github.com/iggykafka/gateway/internal/protocol"
)

// Reason classifies why a request closes its connection. It is used as a metric
// label.
type Reason string

// The reasons that Dispatch returns.
const (
	BadHeader          Reason = "bad_header"
	UnknownKey         Reason = "unknown_key"
	UnsupportedVersion Reason = "unsupported_version"
	BadRequest         Reason = "bad_request"      // malformed, and the API's policy is to close
	OverBudget         Reason = "memory_budget"    // the memory budget cannot cover the request
	HandlerFailed      Reason = "handler_error"    // the handler returned an error
	Refused            Reason = "refused"          // the handler closed it on purpose, with a handler.Refusal
	AnswerTooLarge     Reason = "answer_too_large" // the response, or a field of it, is too large
	Panicked           Reason = "panic"
	LoginRefused       Reason = "login" // the SASL session rejected the request
)

// These are the values of Error.Err that originate in the dispatcher. ErrAnswerTooLarge is for a
// response that is too large.
var (
	ErrUnknownKey         = errors.New("unsupported API key")
	ErrUnsupportedVersion = errors.New("unsupported API version")
	ErrAnswerTooLarge     = errors.New("response exceeds max_frame_size")
	ErrPanic              = errors.New("panic")
	errFieldTooLong       = errors.New("a field of the response is too long for its version")
	errWrongResponse      = errors.New("handler returned a response for another API key")
)

// Error explains why a request closes its connection without a response.
type Error struct {
	Reason   Reason
	Key      int16 // Key, Version and ClientID are zero for BadHeader
	Version  int16
	ClientID string
	Err      error  // never nil
	Stack    []byte // set after a panic
}

// Error names the request and the cause.
func (e *Error) Error() string {
	if e.Reason == BadHeader {
		return e.Err.Error()
	}
	return fmt.Sprintf("%s (key %d) v%d: %v", protocol.APIName(e.Key), e.Key, e.Version, e.Err)
}

// Unwrap returns the cause.
func (e *Error) Unwrap() error { return e.Err }
