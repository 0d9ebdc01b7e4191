package control

import (
	"context"
	"errors"
	"time"

	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/control/protocol"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/lease"
	"github.com/iggykafka/gateway/internal/scaleout/peer"
)

const (
	// maxTickInterval is the longest time between two ticks of monitor.
	maxTickInterval = 100 * time.Millisecond
	probeTimeout    = 5 * time.Second
)

// monitor removes the members that have failed. A lease.Monitor makes the decisions for each member. This loop gives
// them the time and the journal's records, and carries out their actions, until ctx ends.
func (c *Controller) monitor(ctx context.Context) {
	ticker := time.NewTicker(min(c.cfg.LeaseTime/20, maxTickInterval))
	defer ticker.Stop()
	for ticked := time.Now(); ; ticked = time.Now() {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		case <-c.probed:
		}
		// If the controller itself has had to wait for Iggy, that may have delayed renewals. Members are not to blame.
		stalled := c.Journal.Current(ctx) != nil || time.Since(ticked) > lease.Grace(c.cfg.LeaseTime)
		content, _ := c.feed.latest()
		members, removable := protocol.ReadMembers(content), false
		for _, m := range members {
			if !m.Promoted {
				c.tick(ctx, m, stalled)
			}
			removable = removable || c.sessions.ended(m.Incarnation)
		}
		if removable {
			_ = c.Journal.Amend(ctx, c.removals) // after a failure, the next tick tries again
		}
		c.markCutOff(ctx, members)
	}
}

// tick advances the lease.Monitor of one member, and carries out the action that it returns. For lease.Remove it only
// logs, because monitor removes all such members in one commit.
func (c *Controller) tick(ctx context.Context, m protocol.Member, stalled bool) {
	var action lease.MonitorAction
	stored := lease.Member{Duration: m.Lease, Grace: m.Grace, Revoked: m.Revoked, Unreachable: m.Unreachable, Election: c.cfg.Election.Longest()}
	s := c.sessions.update(m.Incarnation, func(s *session) {
		if stalled {
			s.Stalled(time.Now())
		}
		action = s.Tick(time.Now(), stored)
		if s.Ended() {
			s.snapshot = nil
		}
	})
	switch node := zap.Int32("node_id", m.Node); action {
	case lease.Probe:
		c.tasks.Go(func(ctx context.Context) { c.check(ctx, m, s.connections) })
	case lease.Revoke:
		if c.update(ctx, m, func(m *protocol.Member) { m.Revoked = true }) == nil {
			c.Log.Warn("a gateway has stopped, or cannot reach the controller or Iggy; revoking its lease",
				node, zap.Duration("silent_for", s.Silence(time.Now())), zap.Error(s.failure))
		}
	case lease.Remove:
		c.Log.Warn("the lease of a gateway has expired; its partitions move", node)
	case lease.MarkUnreachable:
		if c.update(ctx, m, func(m *protocol.Member) { m.Unreachable = true }) == nil {
			c.logUnreachable(m, s.failure)
		}
	case lease.MarkReachable:
		if c.update(ctx, m, func(m *protocol.Member) { m.Unreachable = false }) == nil {
			c.Log.Info("the controller can call a gateway again", node)
		}
	}
}

// check probes a member, and passes the finding to the member's lease.Monitor. It then wakes the loop in
// monitor.
func (c *Controller) check(ctx context.Context, m protocol.Member, connections []string) {
	err := c.probe(ctx, m)
	found := c.diagnose(ctx, err, connections)
	c.sessions.update(m.Incarnation, func(s *session) {
		s.failure = err
		s.Probed(time.Now(), found)
	})
	select {
	case c.probed <- struct{}{}:
	default:
	}
}

// diagnose turns the error of a probe into a finding. A failed connection can come from a crash or from the network, so
// in that case it asks Iggy whether the member's connections to it are still open.
func (c *Controller) diagnose(ctx context.Context, probed error, connections []string) lease.Finding {
	switch {
	case probed == nil:
		return lease.Alive
	case errors.Is(probed, context.DeadlineExceeded):
		return lease.Silent
	case errors.Is(probed, protocol.ErrNotMember), errors.Is(probed, peer.ErrNotServed):
		return lease.Dead
	}
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	switch listed, known := lease.Listed(ctx, c.Clients, connections); {
	case !known:
		return lease.Refused
	case listed:
		return lease.Silent
	}
	return lease.Dead
}

// probe returns nil if a member responds at its address.
func (c *Controller) probe(ctx context.Context, m protocol.Member) error {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	_, err := protocol.Probe.Call(ctx, c.Peers, m.Address, m.Incarnation)
	if err == nil {
		return nil
	}
	return errors.Join(err, ctx.Err())
}

func (c *Controller) logUnreachable(m protocol.Member, cause error) {
	c.Log.Warn(m.UnreachableError().Error(), zap.Error(cause))
}
