package iggy

import (
	"context"
	"slices"
	"time"

	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
)

// Iggy creates, changes or deletes a topic in memory first, and appends the change to its
// state log afterwards. If that write fails, the server keeps the change until it
// restarts, and has lost it then, together with any records in a topic that it created.
// Later entries of the state log cannot be loaded either. So all writes stop until the
// server has restarted.

// changeUnsaved reports whether the server could not save a topic change.
func (s *Store) changeUnsaved(err error) bool {
	return s.caps.FailedWrites != nil && s.caps.FailedWrites.TopicChangeUnsaved(err)
}

func (s *Store) connections() []string {
	if s.caps.Peers == nil {
		return nil
	}
	return s.caps.Peers.Locals()
}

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
	connections := s.connections()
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
	if slices.ContainsFunc(s.connections(), func(a string) bool { return slices.Contains(connections, a) }) {
		return false
	}
	now, err := s.serverRun(ctx)
	return err == nil && (now == "" || now != before)
}

// internalServer applies the same rule to the topics of the internal stream. Otherwise
// the journal would move to a topic that the server loses, and delete the old one.
type internalServer struct {
	server
	store *Store
}

func (s *Store) internalServer() server { return internalServer{s.server, s} }

func (i internalServer) CreateTopic(ctx context.Context, t driver.Topic, settings driver.TopicSettings) error {
	return i.change(t, func() error { return i.server.CreateTopic(ctx, t, settings) })
}

func (i internalServer) DeleteTopic(ctx context.Context, t driver.Topic) error {
	return i.change(t, func() error { return i.server.DeleteTopic(ctx, t) })
}

func (i internalServer) change(t driver.Topic, request func() error) error {
	if i.store.topicsUnsaved.Load() {
		return errUnsaved
	}
	err := request()
	if i.store.changeUnsaved(err) {
		i.store.stopWritesUntilRestart(t.Name, err)
		return errUnsaved
	}
	return err
}
