package server

import (
	"github.com/iggykafka/gateway/core/security"
)

// OnePort is the former name of [AddressesConflict].
//
// Deprecated: Use [AddressesConflict].
func OnePort(a, b string) bool { return AddressesConflict(a, b) }

// WithTurns is the former name of [WithCPULimiter].
//
// Deprecated: Use [WithCPULimiter].
func WithTurns(t *security.CPULimiter) Option { return WithCPULimiter(t) }
