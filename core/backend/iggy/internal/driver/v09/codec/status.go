package codec

import (
	"fmt"

	ierror "github.com/apache/iggy/foreign/go/errors"
)

// Error codes that the SDK does not know.
const (
	// NotCommitted means that the request may or may not take effect.
	NotCommitted ierror.Code = 57
	// NotAccepted means that the request had no effect, and can be sent again to any node.
	NotAccepted ierror.Code = 58
)

var newCodes = map[ierror.Code]string{
	NotCommitted: "request not committed yet",
	NotAccepted:  "request not accepted at the moment",
	2021:         "too many topics",
	4041:         "unsupported topic option",
	4042:         "invalid value of a topic option",
}

// statusError is an ierror.IggyError with a code that the SDK does not know.
type statusError ierror.Code

func (e statusError) Code() ierror.Code { return ierror.Code(e) }

func (e statusError) Error() string {
	if text, ok := newCodes[e.Code()]; ok {
		return fmt.Sprintf("%s (Iggy error %d)", text, e.Code())
	}
	return fmt.Sprintf("unknown Iggy error %d", e.Code())
}

// StatusError returns the ierror.IggyError for a code, or nil for 0.
func StatusError(status uint32) error {
	if status == 0 {
		return nil
	}
	code := ierror.Code(status)
	if known := ierror.FromCode(code); known.Code() == code {
		return known
	}
	return statusError(code)
}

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
