package journal

import (
	"cmp"
	"context"
	"errors"
)

// errExpired ends the journal of an owner whose lease has run out while a standby may have taken over.
var errExpired = errors.New("the lease expired before the gateway could renew it")

// Current confirms that this gateway owned the journal a moment ago. Errors are those of Commit.
//
// Usually the last write is so recent that no other gateway can have taken over, and Current returns
// without a request. Otherwise, as after a pause of the process or the machine, it writes to the log
// to find out. With Options.Standby, it instead waits for the next renewal once Options.Grace has
// passed, and the journal is lost once the lease time has passed.
func (j *Journal) Current(ctx context.Context) error {
	switch {
	case j.opts.Standby && !j.expired(), j.opts.Grace > 0 && j.holder.held.Lasts():
		unconfirmed := j.holder.held.Await(ctx, j.done)
		return cmp.Or(j.Err(), unconfirmed)
	case j.holder.held.Lasts():
		return j.Err()
	}
	return j.submit(ctx, &commit{}, appendChanges(nil, nil)) // a commit without changes
}

// Confirmed reports whether Current would return nil at once.
func (j *Journal) Confirmed() bool { return j.holder.held.Confirmed() && j.Err() == nil }

// Awaitable reports whether Current would return nil or wait for a renewal.
func (j *Journal) Awaitable() bool { return j.holder.held.Awaitable() && j.Err() == nil }

// Lapsed returns an error if the lease has run out and the write that would renew it is still waiting
// for the server. Current then fails at once. Lapsed sends no request.
func (j *Journal) Lapsed() error {
	if j.holder.held.Lasts() {
		return nil
	}
	return j.queue.stall()
}

// expired reports whether an open journal with Options.Standby has outlived its lease, and
// ends the journal then. An owner that cannot reach the server cannot learn of its successor,
// so it has to assume one.
func (j *Journal) expired() bool {
	if !j.opts.Standby || j.holder.held.Lasts() {
		return false
	}
	j.queue.lose(errExpired)
	j.drop()
	return true
}
