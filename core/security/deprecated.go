package security

import (
	"time"
)

// Places is the former name of [Semaphore].
//
// Deprecated: Use [Semaphore].
type Places = Semaphore

// Turns is the former name of [CPULimiter].
//
// Deprecated: Use [CPULimiter].
type Turns = CPULimiter

// Suspects is the former name of [ThrottledAddresses].
//
// Deprecated: Use [ThrottledAddresses].
type Suspects = ThrottledAddresses

// NewTurns is the former name of [NewCPULimiter].
//
// Deprecated: Use [NewCPULimiter].
func NewTurns() *CPULimiter { return NewCPULimiter() }

// TurnsOf is the former name of [NewCPULimiterWithSlots].
//
// Deprecated: Use [NewCPULimiterWithSlots].
func TurnsOf(slots int) *CPULimiter { return NewCPULimiterWithSlots(slots) }

// Most is the former name of [CPULimiter.Slots].
//
// Deprecated: Use [CPULimiter.Slots].
func (t *CPULimiter) Most() int { return t.Slots() }

// SuspectRest is the former name of [ThrottleDelay].
//
// Deprecated: Use [ThrottleDelay].
func SuspectRest(used time.Duration) time.Duration { return ThrottleDelay(used) }
