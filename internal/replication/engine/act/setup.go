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
	// Follow keeps the run going until its context ends.
	Follow bool
	// Finishing is true if the command finish has started the run.
	Finishing bool
	// Removes makes the run delete the commits that the source has deleted. A replica inside a gateway always does.
	Removes bool
	// Rate limits the bytes per second; with translated offsets, before compression. Zero is no limit.
	Rate int64
	// CompareRate limits the bytes per second that the comparison of records reads, from both sides together.
	// Zero is 2 MiB, or half of Rate if that is less.
	CompareRate int64
	// Interval is the time between checks for new topics, partitions and committed offsets (default 2s).
	Interval time.Duration
	// Progress, unless nil, is kept up to date.
	Progress *monitor.Progress
	// Found, unless nil, gets each finding when it is made.
	Found func(assess.Finding)
}

const (
	// MaxBatchBytes is the size of the largest translated batch, unless one record is larger.
	MaxBatchBytes = copier.MaxBatchBytes
	// RequestOverhead is more than a produce request for one partition takes beside the batch.
	RequestOverhead = copier.RequestOverhead

	// objectRetries is how long a run retries one partition or group before it turns to the others.
	objectRetries = 50 * time.Millisecond
	// settingsEvery is the number of intervals between comparisons of configs, ACLs and quotas.
	settingsEvery = 5
)

// setup is what the parts of a run are handed. Its fields never change.
type setup struct {
	Options
	pair     *pair.Pair
	scope    pair.Scope
	observer *observe.Observer
	target   provision.Target
	profile  *provision.Profile
	findings *assess.Findings
}

// replicates reports whether the run keeps a replica, inside a gateway or not. It then reports every setting that differs.
func (u *setup) replicates() bool { return u.Follow && u.pair.Same() }

// targetIsIndependent reports whether every live mirror has been promoted. A source that has come back is then out of date.
func (u *setup) targetIsIndependent(s *observe.Snapshot) bool {
	if !s.Same || u.Finishing {
		return false
	}
	promoted := slices.ContainsFunc(slices.Collect(maps.Values(s.State.Topics)), func(t *state.Topic) bool { return t.Applied })
	return promoted && u.pair.NothingToFollow(s.Target)
}

// Ends reports whether an error ends the operation, rather than the work on one topic.
func Ends(ctx context.Context, err error) bool {
	return cluster.Fatal(ctx, err) || errors.Is(err, state.ErrSuperseded)
}

// isLiveCopy reports whether a topic has a copy that can still follow its source.
func isLiveCopy(t *observe.Topic) bool { return t.State != nil && !t.Promoted() && assess.Copyable(t) }
