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

// Options apply to a run.
type Options struct {
	// Purpose says whether the run copies once, follows the source until its context ends, or belongs to finish.
	Purpose assess.Purpose
	// RemovesCommits makes the run delete the commits that the source has deleted. A replica always does.
	RemovesCommits bool
	// Rate limits the bytes that are copied per second. With translated offsets, it counts them before compression.
	// Zero is no limit.
	Rate int64
	// CompareRate limits the bytes per second that a mirroring run reads, from both sides together, to verify its mirrors in
	// the background. Zero is 2 MiB, or half of Rate if that is less.
	CompareRate int64
	// Interval is the time between checks for new topics, partitions and committed offsets (default 2s).
	Interval time.Duration
	// Progress, unless nil, gets the run's counters and its latest verdict, for progress lines and metrics.
	Progress *monitor.Progress
	// OnFinding, unless nil, is called with each new finding, so that the caller can print it at once.
	OnFinding func(assess.Finding)
	// OnResolved, unless nil, is called with a message when the run has settled a doubt that verdicts warn of. The
	// only such message says that a partition's keys have been compared, and are equal on both sides.
	OnResolved func(message string)
}

// settingsInterval returns the time between comparisons of configs, ACLs and quotas.
func (o Options) settingsInterval() time.Duration { return 5 * o.Interval }

const (
	// MaxBatchBytes is the size of the largest translated batch, unless one record is larger.
	MaxBatchBytes = copier.MaxBatchBytes
	// RequestOverhead is an upper bound of the bytes that a produce request for one partition needs beside the batch.
	RequestOverhead = copier.RequestOverhead
	// briefRetryLimit is how long a run retries one partition or group before it turns to the others.
	briefRetryLimit = 50 * time.Millisecond
)

// environment holds the options and dependencies that all parts of a run share. Its fields never change.
type environment struct {
	Options
	kind        kind
	pair        *pair.Pair         // the clients of both sides, and the state
	scope       pair.Scope         // the topics and groups that the operator has selected
	observer    *observe.Observer  // reads both sides
	provisioner provision.Target   // changes the target's topics and access
	profile     *provision.Profile // the target's limits and default configs
	findings    *assess.Findings
}

// hasFailedOver reports whether a topic has been promoted, and no mirror is left to follow. If the source comes
// back after that, its access is out of date, and must not be copied.
//
// It is false for a finishing run, which has to copy the last changes, and for a run without mirrors.
// It is also false after a drill, which NothingToFollow checks. A drill is a promotion that the operator has
// marked as a test, so that the run goes on even if no mirror is left.
func (e *environment) hasFailedOver(snapshot *observe.Snapshot) bool {
	if !e.kind.is(mirrorOnce | mirroring) {
		return false
	}
	copies := slices.Collect(maps.Values(snapshot.State.Topics))
	anyPromoted := slices.ContainsFunc(copies, func(t *state.Topic) bool { return t.FullyFinished })
	return anyPromoted && e.pair.NothingToFollow(snapshot.TargetMetadata)
}

// EndsRun reports whether an error ends the whole run or command. Any other error ends only the work on one topic.
func EndsRun(ctx context.Context, err error) bool {
	return cluster.IsFatal(ctx, err) || errors.Is(err, state.ErrSuperseded)
}
