package act

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/iggykafka/gateway/internal/replication/engine/act/internal/copier"
	"github.com/iggykafka/gateway/internal/replication/engine/assess"
	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
	"github.com/iggykafka/gateway/internal/replication/engine/monitor"
	"github.com/iggykafka/gateway/internal/replication/engine/observe"
	"github.com/iggykafka/gateway/internal/replication/engine/pair"
	"github.com/iggykafka/gateway/internal/replication/engine/provision"
	"github.com/iggykafka/gateway/internal/replication/engine/state"
)

// This file has the options of a run, and the setup that all of its parts share.

// Options apply to a run.
type Options struct {
	// Following keeps the run going until its context ends.
	Following bool
	// Finishing is true if the command finish has started the run, to copy the last records.
	Finishing bool
	// RemovesCommits makes the run delete the commits that the source has deleted. An in-gateway replica always does.
	RemovesCommits bool
	// Rate limits the bytes that are copied per second. With translated offsets, it counts them before compression.
	// Zero is no limit.
	Rate int64
	// CompareRate limits the bytes per second that the comparison of records reads, from both sides together.
	// Zero is 2 MiB, or half of Rate if that is less.
	CompareRate int64
	// Interval is the time between checks for new topics, partitions and committed offsets (default 2s).
	Interval time.Duration
	// Progress, unless nil, gets the run's counters and its latest verdict, for progress lines and metrics.
	Progress *monitor.Progress
	// Found, unless nil, is called with each new finding, so that the caller can print it at once.
	OnFinding func(assess.Finding)
}

const (
	// MaxBatchBytes is the size of the largest translated batch, unless one record is larger.
	MaxBatchBytes = copier.MaxBatchBytes
	// RequestOverhead is an upper bound of the bytes that a produce request for one partition needs beside the batch.
	RequestOverhead = copier.RequestOverhead

	// briefRetryLimit is how long a run retries one partition or group before it turns to the others.
	briefRetryLimit = 50 * time.Millisecond
	// intervalsPerComparison is the number of intervals between comparisons of configs, ACLs and quotas.
	intervalsPerComparison = 5
)

// setup holds the options and dependencies of a run. The parts of the run embed it, and its fields never change.
type setup struct {
	Options
	pair     *pair.Pair
	scope    pair.Scope
	observer *observe.Observer  // reads both sides
	target   provision.Target   // changes the target's topics and access
	profile  *provision.Profile // the target's limits and default configs
	findings *assess.Findings   // the run's warnings and errors
}

// isReplica reports whether the run is a replica, standalone or in-gateway: it follows the source, and keeps the
// offsets. Such a run reports every setting that differs between the sides.
func (u *setup) isReplica() bool { return u.Following && u.pair.SameOffsets() }

// targetIsIndependent reports whether the target has taken over from the source: a topic has been promoted, and no
// mirror is left to follow. If the source comes back after that, its ACLs, quotas and users are out of date, and must
// not be copied.
func (u *setup) targetIsIndependent(s *observe.Snapshot) bool {
	if !s.SameOffsets || u.Finishing {
		return false
	}
	promoted := slices.ContainsFunc(slices.Collect(maps.Values(s.State.Topics)), func(t *state.Topic) bool { return t.FullyFinished })
	// NothingToFollow is true if no mirror is left, unless the promotion was a drill. A drill only rehearses a
	// failover, so the source is still in use after it.
	return promoted && u.pair.NothingToFollow(s.TargetMetadata)
}

// EndsRun reports whether an error ends the whole run or command. Any other error ends only the work on one topic.
func EndsRun(ctx context.Context, err error) bool {
	return cluster.IsFatal(ctx, err) || errors.Is(err, state.ErrSuperseded)
}

// isLiveCopy reports whether a topic has a copy that can still follow its source.
func isLiveCopy(t *observe.Topic) bool { return t.Stored != nil && !t.Promoted() && assess.Copyable(t) }
