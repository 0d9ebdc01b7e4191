package errcode

import "github.com/iggykafka/gateway/core/security"

// Refusal returns the error code and the error message for a failed operation on ACLs, SCRAM credentials or
// quotas. If err is or wraps a [*security.Refusal] or a *kerr.Error, it is meant for the client, which gets
// its code and its text. Any other error gets the code of [ForTopics] and a nil message, so that internal
// details do not reach the client. For a nil error, Refusal returns 0 and nil.
func Refusal(err error) (code int16, message *string) {
	if code, text, ok := security.Refused(err); ok {
		return code, &text
	}
	return ForTopics(err), nil
}
