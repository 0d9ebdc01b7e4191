package handler

import (
	"math"
	"time"
)

// Account applies the quotas of one caller.
type Account interface {
	// Change charges the creation or deletion of partitions to the quota. If strict is true
	// and the quota is exceeded, it charges nothing and returns false.
	Change(partitions int, strict bool) (ok bool)
	// MaxBytes returns the size of the largest single response that the caller's quota
	// allows.
	MaxBytes() int
	// InStore returns the request's total time in the store, to which a [StoreWait] adds. It is nil if the
	// account charges no time.
	InStore() *time.Duration
}

// ChargePartitions charges partitions that are about to be created or deleted to the caller's quota
// (KIP-599). If it returns false, the handler must not make the change.
//
// Set strict if the request's version supports THROTTLING_QUOTA_EXCEEDED. It then
// returns false when the caller is over its quota. Without strict, it always returns true,
// and the caller is throttled instead.
func (c Call) ChargePartitions(partitions int, strict bool) (ok bool) {
	return c.Account == nil || c.Account.Change(partitions, strict)
}

// MaxBytes returns the maximum number of record bytes that a response may contain under the
// caller's quota. A larger response would never fit into the quota window, and would be
// throttled on every retry. Without a quota, MaxBytes returns math.MaxInt.
func (c Call) MaxBytes() int {
	if c.Account == nil {
		return math.MaxInt
	}
	return c.Account.MaxBytes()
}
