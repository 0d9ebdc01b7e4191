package rehearsal

import (
	"errors"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
)

// refusal returns the Kafka error in err if a client cannot retry it, and otherwise nil.
func refusal(err error) *kerr.Error {
	if code, ok := errors.AsType[*kerr.Error](err); ok && !code.Retriable && code != kerr.ConcurrentTransactions {
		return code
	}
	return nil
}

// denied reports whether err is an authorization failure.
func denied(err error) bool {
	code := refusal(err)
	return code != nil && strings.HasSuffix(code.Message, "_AUTHORIZATION_FAILED")
}

// tooLarge reports whether err is how a broker enforces a topic's max.message.bytes, segment.bytes or
// max.decompressed.message.bytes.
func tooLarge(err error) bool {
	return errors.Is(err, kerr.MessageTooLarge) || errors.Is(err, kerr.RecordListTooLarge) || errors.Is(err, kerr.InvalidRecord)
}

// beyondLimits reports whether the topic's configs can explain err. The records that have waited
// through an outage are older than usual, and form larger batches.
func beyondLimits(err error) bool { return tooLarge(err) || errors.Is(err, kerr.InvalidTimestamp) }

func ignoring(harmless, err error) error {
	if errors.Is(err, harmless) {
		return nil
	}
	return err
}

// explained is a Kafka error with the broker's message in place of the code's generic description.
type explained struct {
	code    error
	message string
}

func (e explained) Error() string {
	name, _, _ := strings.Cut(e.code.Error(), ":")
	return name + ": " + e.message
}

func (e explained) Unwrap() error { return e.code }
