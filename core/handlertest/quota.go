package handlertest

import (
	"time"
)

// Account is a fake quota for the field Account of a [handler.Call]. It limits how many partitions the caller
// may create or delete (KIP-599). As in Kafka, a change may overdraw the quota, and only later changes are
// refused. The quota never refills.
type Account struct {
	Left    int // the remaining quota in partitions, which is negative once it is overdrawn
	Changed int // the total number of partitions that were charged
	Most    int // the size of the largest response that the quota allows, in bytes
}

// Change implements [handler.Account]. If strict is set and Left is negative, it charges nothing and returns
// false. Otherwise it subtracts partitions from Left, adds them to Changed and returns true.
func (a *Account) Change(partitions int, strict bool) bool {
	if strict && a.Left < 0 {
		return false
	}
	a.Left -= partitions
	a.Changed += partitions
	return true
}

// MaxBytes implements [handler.Account]. It returns a.Most.
func (a *Account) MaxBytes() int { return a.Most }

// InStore returns nil, because the account charges no time.
func (*Account) InStore() *time.Duration { return nil }
