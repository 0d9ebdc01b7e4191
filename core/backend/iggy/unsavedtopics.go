package iggy

import (
	"context"
	"slices"
	"time"

	"go.uber.org/zap"
)

// Iggy creates, changes or deletes a topic in memory first, and appends the change to its
// state log afterwards. If that write fails, the server keeps the change until it
// restarts, and has lost it then, together with any records in a topic that it created.
// Later entries of the state log cannot be loaded either. So all writes stop until the
// server has restarted.

// diskFailed reports whether the server is known to have failed a write that only its
// restart makes good.
func (s *Store) diskFailed() bool { return s.writesStopped() || s.suspended.count() > 0 }

// writesStopped reports whether that failure concerns every partition.
func (s *Store) writesStopped() bool { return s.topicsUnsaved.Load() || s.opts.ledgerUnsaved.Load() }

// stopWritesUntilRestart handles the error of a topic change that the server could not save.
func (s *Store) stopWritesUntilRestart(topic string, cause error) {
	if s.topicsUnsaved.Swap(true) {
		return
	}
	s.log.Error("the Iggy server failed to write a topic change to its disk; writes fail until you free disk space and restart the Iggy server",
		zap.String("topic", topic), zap.Error(cause))
	connections := s.server.Locals()
	before, _ := s.serverRun(s.life) // without it, new connections are the only sign of a restart
	s.run(func(ctx context.Context) {
		ticker := time.NewTicker(resumeInterval)
		defer ticker.Stop()
		for !s.hasRestarted(ctx, before, connections) {
			select {
			case <-ctx.Done():
				return
			case <-ticker.C:
			}
		}
		s.topicsUnsaved.Store(false)
		s.log.Info("the Iggy server has restarted; writes are accepted again")
	})
}

// hasRestarted reports whether the server is another process than the one with the
// given serverRun and connections.
func (s *Store) hasRestarted(ctx context.Context, before string, connections []string) bool {
	if slices.ContainsFunc(s.server.Locals(), func(a string) bool { return slices.Contains(connections, a) }) {
		return false
	}
	now, err := s.serverRun(ctx)
	return err == nil && (now == "" || now != before)
}
