package journal

import (
	"context"
	"time"

	"go.uber.org/zap"

	"github.com/iggykafka/gateway/internal/util/backoff"
)

// This file is how Open waits for the lease in the modes Untimed and Timed. Such a gateway expects to be the only
// one. If the journal has an owner, that is usually its own earlier process, which has crashed.

const (
	// ownerPollInterval is the time between polls of the log, while await waits for the owner.
	ownerPollInterval = 250 * time.Millisecond
	// logWaitAfter is how long await waits before it logs the reason.
	logWaitAfter = time.Second
	// disconnectedPolls is how many times in a row the server must list none of the owner's connections.
	disconnectedPolls = 2
)

// await returns nil once the owner has released the lease, has disconnected, or has been silent until its lease
// expired. It returns *OwnedError if an owner that is still connected writes, and errMoved if the topic is sealed.
func (a *acquirer) await(ctx context.Context, l *topicLog) error {
	s := l.state
	start := time.Now()
	gone := 0 // consecutive polls for which the server has listed none of the owner's connections
	logged := false
	// Wait while the log has an owner that has not released the lease, and may still hold it.
	for s.last != none && !s.released && time.Since(start) < a.expiry(s.lease) {
		// An untimed lease names the owner's connections. A timed one names none, and departed is false for an empty
		// list. Its owner names them in its terms instead, but may act until its grace is over, so they count only then.
		addresses := s.lease.addresses
		if t, ok := s.terms(); ok && t.Grace > 0 && time.Since(start) >= t.Grace {
			addresses = t.Connections
		}
		if departed(ctx, a.stream.caps.Peers, addresses) {
			gone++
		} else {
			gone = 0
		}
		if gone == disconnectedPolls {
			a.opts.Log.Info("the journal's previous owner has disconnected", zap.String("host", s.lease.Host), zap.Int("pid", s.lease.PID))
			return nil
		}
		if !logged && time.Since(start) >= logWaitAfter {
			logged = true
			a.opts.Log.Info("waiting for the journal's previous owner to disconnect or time out", zap.String("host", s.lease.Host),
				zap.Int("pid", s.lease.PID), zap.Duration("at_most", a.expiry(s.lease)))
		}
		if err := backoff.Sleep(ctx, ownerPollInterval); err != nil {
			return err
		}
		before := s.last
		if err := l.catchUp(ctx, nil, false); err != nil {
			return err
		}
		switch {
		case s.successor != 0: // the owner has begun a new generation
			return errMoved
		case s.last != before && !s.released && !departed(ctx, a.stream.caps.Peers, s.lease.addresses):
			// A killed owner's in-flight write does not prove that it is alive. But with a timed lease any record counts,
			// because it begins a new grace. So this check uses the connections of the lease, and never those of the terms.
			return &OwnedError{a.opts.Stream, s.lease}
		}
	}
	return nil
}
