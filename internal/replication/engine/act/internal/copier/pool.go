package copier

import (
	"context"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"
	"golang.org/x/time/rate"

	"github.com/iggykafka/gateway/internal/replication/engine/act/internal/partition"
	"github.com/iggykafka/gateway/internal/replication/engine/monitor"
	"github.com/iggykafka/gateway/internal/replication/engine/observe"
	"github.com/iggykafka/gateway/internal/replication/engine/pair"
	"github.com/iggykafka/gateway/internal/util/backoff"
)

// This file has the Pool, through which package act uses the workers. The pool divides the partitions among them, and
// runs each in a goroutine for the duration of one call.

// workers is the number of workers in a pool. Each has one request in flight at a time.
const workers = 4

// Config describes a Pool.
type Config struct {
	// Following makes the workers go on beyond the jobs' aims.
	Following, SameOffsets bool
	// BatchBytes limits a translated batch. RequestLimit is the size of the largest request that the target accepts.
	BatchBytes, RequestLimit int
	// Rate limits the bytes per second. Zero is no limit.
	Rate int64
	// RetryLimit is how long a worker retries one partition before it turns to the others.
	RetryLimit time.Duration
	Progress   *monitor.Progress // the counters that the user sees
}

// Pool holds the workers of a run. They work only during a call of Copy or CheckTails, so the caller may use the jobs
// between calls. Only one goroutine at a time may use the pool.
type Pool struct {
	workers   [workers]*worker
	following bool
}

// NewPool returns a pool whose workers each have their own clients of both sides. The state topic must exist already.
func NewPool(p *pair.Pair, c Config) (*Pool, error) {
	// roundBytes is not a strict limit, and a request has headers too. So use only half of the target's limit.
	roundBytes := min(maxRoundBytes, c.RequestLimit/2)
	var limiter *rate.Limiter
	if c.Rate > 0 {
		// Keep the rounds small, so that the rate is even. Each of the workers gets an equal share of the bytes that
		// the rate allows in half a second, but at least 1 KiB.
		share := max(c.Rate/(2*workers), 1<<10)
		roundBytes = int(min(int64(roundBytes), share))
		limiter = rate.NewLimiter(rate.Limit(c.Rate), roundBytes)
	}
	pool := &Pool{following: c.Following}
	for i := range pool.workers {
		source, target, err := p.CloneBoth()
		if err != nil {
			return nil, err
		}
		l := &link{
			source: source, target: target, stateLog: p.StateLog, limiter: limiter, progress: c.Progress,
			briefRetries: observe.Comparer{Source: source.WithRetryLimit(c.RetryLimit), Target: target.WithRetryLimit(c.RetryLimit)},
		}
		w := &worker{link: l, following: c.Following, fetcher: fetcher{link: l, roundBytes: roundBytes}}
		if c.SameOffsets {
			w.writer = &importer{link: l, roundBytes: roundBytes, requestLimit: c.RequestLimit}
		} else {
			w.writer = &producer{link: l, batcher: batcher{batchBytes: min(c.BatchBytes, roundBytes), roundBytes: roundBytes, requestLimit: c.RequestLimit}}
		}
		pool.workers[i] = w
	}
	return pool, nil
}

// Copy lets the workers copy the jobs' records for about the duration limit. Unless the run follows the source, it
// returns earlier if all jobs have reached their aims. The snapshot s shows which jobs have a backlog.
func (p *Pool) Copy(ctx context.Context, s *observe.Snapshot, jobs []*Job, limit time.Duration) error {
	deadline := time.Now().Add(limit)
	group, ctx := errgroup.WithContext(ctx)
	for i, share := range deal(s, jobs) {
		group.Go(func() error { return p.workers[i].copy(ctx, tasksOf(share), deadline) })
	}
	if p.following { // take the whole time even if there are no jobs, so that the caller's loop does not spin
		group.Go(func() error { return backoff.Sleep(ctx, limit) })
	}
	return group.Wait()
}

// deal divides the jobs among the workers, as one deals cards. The jobs with a backlog are dealt first, so that each
// worker gets an equal share of them.
func deal(s *observe.Snapshot, jobs []*Job) (shares [workers][]*Job) {
	var behind, idle []*Job
	for _, j := range jobs {
		switch {
		case j.StopErr() != nil: // no worker gets a job that has stopped
		case j.Stored.SourcePosition < s.Partition(j.Name()).SourceBounds.Value.LastStable:
			behind = append(behind, j)
		default:
			idle = append(idle, j)
		}
	}
	for i, j := range slices.Concat(behind, idle) {
		shares[i%workers] = append(shares[i%workers], j)
	}
	for _, share := range shares {
		slices.SortFunc(share, func(a, b *Job) int { return a.Name().Compare(b.Name()) })
	}
	return shares
}

// CheckTails checks whether the source has lost the tail of any job's partition up to now, and stores each loss in the
// state. intact is true only if every partition could be checked, and none has a loss. A run calls it before it copies
// changes that may come from a restored backup of the source.
func (p *Pool) CheckTails(ctx context.Context, jobs []*Job) (intact bool, err error) {
	l := p.workers[0].link
	bounds, failed, err := l.briefRetries.Source.BoundsOrErrors(ctx, namesOf(jobs))
	if err != nil {
		return false, err
	}
	// A machine asks for a new check if these bounds show a new leader epoch, or a log that has become shorter.
	for _, j := range jobs {
		if b, known := bounds[j.Name()]; known {
			j.Handle(partition.SourceListed{Source: b})
		}
	}
	// check examines the partitions whose machines ask for it. It would skip some after its deadline, but here all must
	// be examined, so the deadline is far away.
	farDeadline := time.Now().Add(time.Hour)
	if err := check(ctx, l, tasksOf(jobs), farDeadline); err != nil {
		return false, err
	}
	return len(failed) == 0 && !slices.ContainsFunc(jobs, func(j *Job) bool { return !j.IsChecked() }), nil
}

// Comparer returns the first worker's clients of the source and the target. The caller may use them until it next calls
// Copy or CheckTails.
func (p *Pool) Comparer() observe.Comparer { return p.workers[0].briefRetries }
