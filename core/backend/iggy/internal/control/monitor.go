package control

import (
	"context"
	"errors"
	"time"

	"github.com/google/uuid"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/control/protocol"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/lease"
	"github.com/iggykafka/gateway/internal/common/peer"
)

const (
	// maxCheckInterval bounds how late the monitor notices anything.
	maxCheckInterval = 100 * time.Millisecond
	probeTimeout     = 5 * time.Second
)

// monitor finds the members that have failed or cannot be called. One goroutine runs it.
type monitor struct {
	*Controller
	// since is when the controller last waited for Iggy. Members are not to blame for the time before.
	since   time.Time
	watched map[uuid.UUID]*watch
	results chan probeResult
}

// watch is what the monitor knows of a member.
type watch struct {
	probed, reached time.Time
	probing         bool
	// failure is the result of the last probe.
	failure error
	// revoked is when the journal was first seen to revoke the member.
	revoked time.Time
}

type probeResult struct {
	of  *watch
	err error
}

func newMonitor(c *Controller) *monitor {
	return &monitor{Controller: c, results: make(chan probeResult)}
}

func (o *monitor) run(ctx context.Context) {
	ticker := time.NewTicker(min(o.cfg.LeaseTime/20, maxCheckInterval))
	defer ticker.Stop()
	for checked := time.Now(); ; checked = time.Now() {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		case r := <-o.results:
			if r.of.probing, r.of.failure = false, r.err; r.err == nil {
				r.of.reached = time.Now()
			}
		}
		if o.Journal.Current(ctx) != nil || time.Since(checked) > lease.Grace(o.cfg.LeaseTime) {
			o.since = time.Now()
		}
		o.checkAll(ctx)
	}
}

// checkAll ignores the errors of the journal, because the next round tries again.
func (o *monitor) checkAll(ctx context.Context) {
	content, _ := o.feed.latest()
	watched, removable := map[uuid.UUID]*watch{}, false
	for _, m := range protocol.ReadMembers(content) {
		if !m.Promoted {
			w := o.watched[m.Incarnation]
			if w == nil {
				w = &watch{reached: time.Now()}
			}
			watched[m.Incarnation] = w
			o.check(ctx, m, w)
		}
		removable = removable || o.sessions.get(m.Incarnation).ended
	}
	if o.watched = watched; removable {
		_ = o.Journal.Amend(ctx, o.removals)
	}
}

func (o *monitor) check(ctx context.Context, m protocol.Member, w *watch) {
	if !m.Revoked {
		w.revoked = time.Time{} // it may have been removed and have joined again since the last check
	} else if w.revoked.IsZero() {
		w.revoked = time.Now()
	}
	if o.sessions.end(m.Incarnation, func(s *session) bool {
		return time.Since(s.granted) >= m.Lease || m.Revoked && m.Grace > 0 && time.Since(w.revoked) >= m.Grace
	}) {
		o.Log.Warn("the lease of a gateway has expired; its partitions move", zap.Int32("node_id", m.Node))
	}
	s := o.sessions.get(m.Incarnation)
	if s.ended || m.Revoked {
		return
	}
	// A member may be silent or unreachable for this long. With its grace, that is less than its
	// iggy.lease_time, which is half of its lease.
	timeout := m.Lease * 2 / 5
	silent := o.elapsed(s.heard)
	overdue := m.Grace > 0 && !m.Unreachable && o.elapsed(s.granted) > m.Grace/2
	refused := w.failure != nil && !errors.Is(w.failure, context.DeadlineExceeded) && w.probed.After(s.granted)
	switch {
	case m.Grace > 0 && silent >= timeout || overdue && refused:
		if o.update(ctx, m, func(m *protocol.Member) { m.Revoked = true }) == nil {
			o.Log.Warn("a gateway has stopped, or cannot reach the controller or Iggy; revoking its lease",
				zap.Int32("node_id", m.Node), zap.Duration("silent_for", silent), zap.Error(w.failure))
		}
	case !m.Unreachable && w.failure != nil && o.elapsed(w.reached) >= timeout && silent < timeout/2:
		if o.update(ctx, m, func(m *protocol.Member) { m.Unreachable = true }) == nil {
			o.logUnreachable(m, w.failure)
		}
	case m.Unreachable && w.failure == nil && !w.probing && !w.probed.IsZero():
		if o.update(ctx, m, func(m *protocol.Member) { m.Unreachable = false }) == nil {
			o.Log.Info("the controller can call a gateway again", zap.Int32("node_id", m.Node))
		}
	case !w.probing && (time.Since(w.probed) >= timeout/4 || overdue && time.Since(w.probed) >= m.Grace/4):
		w.probing, w.probed, w.failure = true, time.Now(), nil
		o.tasks.Go(func(ctx context.Context) {
			select {
			case o.results <- probeResult{w, o.probe(ctx, m)}:
			case <-ctx.Done():
			}
		})
	}
}

// elapsed returns the time since t, or since the controller last waited for Iggy.
func (o *monitor) elapsed(t time.Time) time.Duration { return min(time.Since(t), time.Since(o.since)) }

// probe returns nil if a member responds at its address.
func (c *Controller) probe(ctx context.Context, m protocol.Member) error {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	_, err := protocol.Probe.Call(ctx, c.Peers, m.Address, m.Incarnation)
	if err == nil || m.Grace == 0 && errors.Is(err, peer.ErrNotServed) {
		return nil
	}
	return errors.Join(err, ctx.Err())
}

func (c *Controller) logUnreachable(m protocol.Member, cause error) {
	c.Log.Warn(m.UnreachableError().Error(), zap.Error(cause))
}
