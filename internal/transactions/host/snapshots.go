package host

import (
	"context"
	"time"

	"github.com/iggykafka/gateway/coordinator/transaction"
	"github.com/iggykafka/gateway/internal/util/backoff"
	"github.com/iggykafka/gateway/internal/util/tasks"
)

// Inputs helps a host to decide whether a transaction's input may have been read before a restart that lost the groups.
// Such input may be processed twice; see "Stale offsets" in the package's documentation.
//
// After such a restart, the host takes a snapshot of the ends of all partitions, and another when a consumer learns
// that it has lost its membership. If a group had committed all records of a partition up to that end, its consumers
// cannot hold any old input from that partition, and their offsets need not be refused for it.
type Inputs interface {
	// GroupsSurvived reports whether this run is known to have the groups of the previous one. The host then takes no
	// snapshots.
	GroupsSurvived(ctx context.Context) bool
	// Snapshot notes where all partitions end now, and must return within a few seconds. Its result
	// reports whether a partition had a record at or after an offset then.
	Snapshot(ctx context.Context) func(ctx context.Context, p transaction.Partition, from int64) (bool, error)
	// OnUnknownMember sets the function to call before a consumer is told that its group does not know it.
	OnUnknownMember(func(group string))
}

// UseInputs sets the host's Inputs, and must be called before the host starts. Without it, the host assumes that every
// partition had uncommitted records at the restart; see "Stale offsets" in the package's documentation.
func (h *Host) UseInputs(inputs Inputs) {
	h.inputs = inputs
	inputs.OnUnknownMember(func(group string) {
		if v := h.evidence.Load(); v != nil && time.Since(v.restart) < h.cfg.MaxTimeout {
			v.noteLoss(group)
		}
	})
}

// inputsIfGroupsAreLost returns the source of this run's snapshots, or nil if it takes none.
func (h *Host) inputsIfGroupsAreLost(ctx context.Context) Inputs {
	if h.inputs == nil || h.inputs.GroupsSurvived(ctx) {
		return nil
	}
	return h.inputs
}

const (
	// snapshotWait is how long Start waits for the first snapshot. Records that arrive before a snapshot is complete
	// may count as old input, which can cause a needless refusal.
	snapshotWait = time.Second
	// snapshotInterval is the pause after a snapshot. All requests during it share the next one.
	snapshotInterval = 250 * time.Millisecond
	// maxSnapshots bounds the work and the memory that a restart causes.
	maxSnapshots = 32
)

// snapshot holds the end offsets of all partitions, which are read in the background. A nil *snapshot is valid, and
// means that all ends are unknown.
type snapshot struct {
	// begun is closed just before the first end offset is read, and complete after the last.
	begun, complete chan struct{}
	// The rest is set when complete is closed.
	completed  time.Time
	hadRecords func(context.Context, transaction.Partition, int64) (bool, error)
}

// await reports whether the snapshot is complete before ctx ends.
func (s *snapshot) await(ctx context.Context) bool {
	if s == nil {
		return false
	}
	select {
	case <-s.complete:
		return true
	case <-ctx.Done():
		return false
	}
}

// mayHaveRecords is false only if a partition is known to have had no record at or after an offset.
func (s *snapshot) mayHaveRecords(ctx context.Context, p transaction.Partition, from int64) bool {
	if !s.await(ctx) {
		return true
	}
	had, err := s.hadRecords(ctx, p, from)
	return had || err != nil
}

// snapshots takes one snapshot at a time, in the background. It is not safe for concurrent use.
type snapshots struct {
	inputs Inputs // nil if no snapshots are taken
	tasks  *tasks.Group
	latest *snapshot
	count  int
}

// request returns a snapshot that begins after the call, so that it covers every record that a consumer can have read
// until now. If the latest snapshot has not begun yet, the caller shares it. The result is nil if there are no Inputs,
// if maxSnapshots have been taken, or if the host has stopped.
func (q *snapshots) request() *snapshot {
	previous := q.latest
	if previous != nil {
		select {
		case <-previous.begun:
		default:
			return previous
		}
	}
	if q.inputs == nil || q.count == maxSnapshots {
		return nil
	}
	s := &snapshot{begun: make(chan struct{}), complete: make(chan struct{})}
	if !q.tasks.Go(func(ctx context.Context) { q.take(ctx, s, previous) }) {
		return nil
	}
	q.latest = s
	q.count++
	return s
}

// take fills s, once snapshotInterval has passed since the previous snapshot was complete.
func (q *snapshots) take(ctx context.Context, s, previous *snapshot) {
	if previous.await(ctx) {
		_ = backoff.Sleep(ctx, snapshotInterval-time.Since(previous.completed)) // if ctx has ended, so does the snapshot
	}
	close(s.begun)
	s.hadRecords = q.inputs.Snapshot(ctx)
	s.completed = time.Now()
	close(s.complete)
}
