package codec

import (
	"fmt"

	ierror "github.com/apache/iggy/foreign/go/errors"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/vsr/frame"
)

// This file turns the status of a response into an error. The server reports the status of most writes in the body
// (see Result). driver.EffectOf says what each code proves.

// Transient reports whether a code is only provisional: a repetition of the request may get a different result.
func Transient(code ierror.Code) bool {
	return code == ierror.TransientNotCommittedCode || code == ierror.TransientNotAcceptedCode ||
		code == ierror.NotPrimaryCode || code == ierror.DeferredPollCapacityExceededCode
}

// Known reports whether the SDK knows what a code means.
func Known(code ierror.Code) bool { return ierror.FromCode(code).Code() == code }

// statusError is an ierror.IggyError with a code that the SDK does not know.
type statusError ierror.Code

func (e statusError) Code() ierror.Code { return ierror.Code(e) }

func (e statusError) Error() string { return fmt.Sprintf("unknown Iggy error %d", e.Code()) }

// StatusError returns the ierror.IggyError for a code, or nil for 0.
func StatusError(status uint32) error {
	if status == 0 {
		return nil
	}
	code := ierror.Code(status)
	if Known(code) {
		return ierror.FromCode(code)
	}
	return statusError(code)
}

// MaxResultSize is how many bytes of a body Result needs in order to find the status.
const MaxResultSize = 12

// HasResult reports whether the body of the response to a command has the format that Result decodes.
func HasResult(c frame.Command) bool { return c.Operation != frame.Read && c.Operation != opSend }

// Result splits the body of a response to a write other than a send. The body starts
// with a count of (index, error code) pairs, and the payload follows if there are none.
func Result(body []byte) (status uint32, payload []byte, err error) {
	r := reader{rest: body}
	if r.u32() == 0 {
		return 0, r.rest, r.err
	}
	r.u32()
	if status = r.u32(); status == 0 {
		r.fail("failed result without an error code")
	}
	return status, nil, r.err
}
