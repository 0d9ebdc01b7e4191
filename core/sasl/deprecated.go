package sasl

import (
	"github.com/iggykafka/gateway/core/security"
)

// WithSuspects is the former name of [WithThrottledAddresses].
//
// Deprecated: Use [WithThrottledAddresses].
func WithSuspects(throttled *security.ThrottledAddresses) Option {
	return WithThrottledAddresses(throttled)
}
