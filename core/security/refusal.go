package security

import (
	"errors"
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
)

// Refusal is an error that is meant to be returned to a client: a Kafka error code and a message.
type Refusal struct {
	Code *kerr.Error
	Text string
}

// Refuse returns a Refusal with the given code and a message formatted by [Text].
func Refuse(code *kerr.Error, format string, args ...any) *Refusal {
	return &Refusal{code, Text(format, args...)}
}

// MaxText is the maximum length of a Refusal's message, in bytes. A limit is needed because
// messages quote client input, and a protocol string with a 16-bit length holds at most 32767
// bytes.
const MaxText = 4 << 10

// Text formats the message of a Refusal. A message longer than MaxText is truncated at a character
// boundary and ends with an ellipsis.
func Text(format string, args ...any) string {
	text := fmt.Sprintf(format, args...)
	if len(text) <= MaxText {
		return text
	}
	const more = "…"
	return strings.ToValidUTF8(text[:MaxText-len(more)], "") + more
}

// Error returns the text.
func (r *Refusal) Error() string { return r.Text }

// Unwrap returns the code.
func (r *Refusal) Unwrap() error { return r.Code }

// Refused returns the Kafka error code and the message to send to a client, if err is or wraps a
// *Refusal or a *kerr.Error. For a *kerr.Error, the message is the standard description of the
// code. For any other error, ok is false.
func Refused(err error) (code int16, text string, ok bool) {
	var refusal *Refusal
	var kafka *kerr.Error
	switch {
	case errors.As(err, &refusal):
		return refusal.Code.Code, refusal.Text, true
	case errors.As(err, &kafka):
		return kafka.Code, kafka.Description, true
	}
	return 0, "", false
}
