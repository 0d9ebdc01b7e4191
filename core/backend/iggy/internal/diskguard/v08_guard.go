package diskguard

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/internal/util/tasks"
)

// CheckInterval is the time between two checks whether writes can resume.
const CheckInterval = 250 * time.Millisecond

// ErrUnsaved is the error of a write that the guard rejects.
var ErrUnsaved = fmt.Errorf("%w: the Iggy server failed to write to its disk; free disk space and restart the Iggy server", backend.ErrStorage)

// Guard knows which writes the server has failed to save. It is safe for concurrent use.
type Guard struct {
	// JournalUnsaved is true while the server has failed to save the journal; see journal.Options.Unsaved.
	JournalUnsaved atomic.Bool
	// ControllerUnsaved is used with several active gateways. It is true while the controller reports TopicsUnsaved.
	ControllerUnsaved atomic.Bool

	log           *zap.Logger
	tasks         *tasks.Group
	topicsUnsaved atomic.Bool // the server has failed to save a topic change, and has not restarted since

	mu        sync.Mutex
	suspended map[backend.Partition]bool
}

// New returns a guard that allows all writes.
func New(log *zap.Logger, tasks *tasks.Group) *Guard {
	return &Guard{log: log, tasks: tasks, suspended: map[backend.Partition]bool{}}
}

// Failed reports whether any failure waits for the server's restart.
func (g *Guard) Failed() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.allStopped() || len(g.suspended) > 0
}

// TopicsUnsaved reports whether the server has failed to save a topic change.
func (g *Guard) TopicsUnsaved() bool { return g.topicsUnsaved.Load() }

// allStopped reports whether a failure stops the writes to all partitions.
func (g *Guard) allStopped() bool {
	return g.topicsUnsaved.Load() || g.JournalUnsaved.Load() || g.ControllerUnsaved.Load()
}

// Rejects reports whether nothing may be sent to a partition.
func (g *Guard) Rejects(p backend.Partition) bool { return g.allStopped() || g.Suspended(p) }

// Suspended reports whether a partition is suspended.
func (g *Guard) Suspended(p backend.Partition) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.suspended[p]
}

// Suspend stops writes to a partition.
func (g *Guard) Suspend(p backend.Partition) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.suspended[p] = true
}

// Resume undoes Suspend.
func (g *Guard) Resume(p backend.Partition) {
	g.mu.Lock()
	defer g.mu.Unlock()
	delete(g.suspended, p)
}

// ChangeFailed reports whether err means that the server could not save a topic change.
// If so, it stops all writes until the server has restarted.
func (g *Guard) ChangeFailed(server driver.Driver, topic string, err error) bool {
	if faults := server.Capabilities().FailedWrites; faults == nil || !faults.TopicChangeUnsaved(err) {
		return false
	}
	if g.topicsUnsaved.Swap(true) {
		return true
	}
	g.log.Error("the Iggy server failed to write a topic change to its disk; writes fail until you free disk space and restart the Iggy server",
		zap.String("topic", topic), zap.Error(err))
	old := connections(server)
	run, _ := driver.RunID(g.tasks.Context(), server) // without it, new connections are the only sign of a restart
	g.tasks.Go(func(ctx context.Context) {
		tasks.Every(ctx, CheckInterval, func() bool {
			if !restarted(ctx, server, run, old) {
				return true
			}
			g.topicsUnsaved.Store(false)
			g.log.Info("the Iggy server has restarted; writes are accepted again")
			return false
		})
	})
	return true
}

// restarted reports whether the server has restarted since it had the run ID run and we had the connections old.
// It has not if any of those connections is still open.
func restarted(ctx context.Context, server driver.Driver, run string, old []string) bool {
	if slices.ContainsFunc(connections(server), func(a string) bool { return slices.Contains(old, a) }) {
		return false
	}
	now, err := driver.RunID(ctx, server)
	// If the server reports no run ID, the closed connections are the only evidence, and have to do.
	return err == nil && (now == "" || now != run)
}

func connections(server driver.Driver) []string {
	if peers := server.Capabilities().Peers; peers != nil {
		return peers.Locals()
	}
	return nil
}

// Protect applies the guard to the topics that are created and deleted through the result.
// Without it, the journal would move to a topic that the server loses, and delete the old one.
func (g *Guard) Protect(server driver.Driver) driver.Driver { return protected{server, g} }

type protected struct {
	driver.Driver
	guard *Guard
}

func (p protected) CreateTopic(ctx context.Context, t driver.Topic, settings driver.TopicSettings) error {
	return p.change(t, func() error { return p.Driver.CreateTopic(ctx, t, settings) })
}

func (p protected) DeleteTopic(ctx context.Context, t driver.Topic) error {
	return p.change(t, func() error { return p.Driver.DeleteTopic(ctx, t) })
}

func (p protected) change(t driver.Topic, request func() error) error {
	if p.guard.TopicsUnsaved() {
		return ErrUnsaved
	}
	err := request()
	if p.guard.ChangeFailed(p.Driver, t.Name, err) {
		return ErrUnsaved
	}
	return err
}
