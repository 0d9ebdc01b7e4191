package journal

import (
	"context"
	"errors"
	"time"
)

// errExpired ends the journal of an owner that has standbys.
var errExpired = errors.New("the lease expired before the gateway could renew it")

// Current confirms that this gateway owned the journal a moment ago. It is free
// while the last write proves that. After a pause of the process or machine that is
// long enough for a takeover, it checks by writing to the log; with
// Options.Standby, the journal is lost instead. Errors are those of Commit.
func (j *Journal) Current(ctx context.Context) error {
	if j.leaseValid() {
		return j.Err()
	}
	return j.submit(ctx, &commit{entry: newEntry(record{kind: kindChanges, changes: appendChanges(nil, nil)}), done: make(chan struct{})})
}

// leaseValid reports whether no other gateway can have waited out the lease yet. A timed
// lease ends a tenth earlier for its owner, because clocks run at different rates.
func (j *Journal) leaseValid() bool {
	valid := j.opts.TTL
	if j.opts.LeaseTime > 0 {
		valid = j.opts.LeaseTime - j.opts.LeaseTime/10
	}
	confirmed := j.confirmed.Load()
	return confirmed != nil && !longAgo(*confirmed, valid)
}

// expired reports whether an open journal with Options.Standby has outlived its lease, and
// ends the journal then. An owner that cannot reach the server cannot learn of its successor,
// so it has to assume one.
func (j *Journal) expired() bool {
	if !j.opts.Standby || !j.opened || j.leaseValid() {
		return false
	}
	j.lose(errExpired)
	j.drop()
	return true
}

// watchExpiry notices an expired lease while the loop waits for the server.
func (j *Journal) watchExpiry() {
	ticker := time.NewTicker(j.opts.Renew / 5)
	defer ticker.Stop()
	for !j.expired() {
		select {
		case <-j.done:
			return
		case <-ticker.C:
		}
	}
}

// longAgo checks both clocks: the monotonic clock stops while a machine sleeps, and
// the wall clock may be set back.
func longAgo(t time.Time, d time.Duration) bool {
	now := time.Now()
	return now.Sub(t) >= d || now.Round(0).Sub(t.Round(0)) >= d
}
