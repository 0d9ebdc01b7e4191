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

const (
	// workerCount is the number of workers in a pool. Each has one request in flight at a time.
	workerCount = 4
	// maxRoundBytes limits a worker's fetch responses and write requests, which take most of a run's memory.
	maxRoundBytes = 3 << 20
)

// Config describes a Pool.
type Config struct {
	Following    bool              // the workers go on after their jobs have caught up
	SameOffsets  bool              // the target partitions are mirrors
	BatchBytes   int               // the size limit of a translated batch
	RequestLimit int               // the size of the largest request that the target accepts
	Rate         int64             // the most bytes per second, or zero for no limit
	RetryLimit   time.Duration     // how long a worker retries one partition before it turns to the others
	Progress     *monitor.Progress // the counters that the user sees
}

// Pool holds the workers of a run. They work only during a call of Copy or CheckTails, so the caller may use the jobs
// between calls. Only one goroutine at a time may use the pool.
type Pool struct {
	workers   [workerCount]*worker
	following bool
}

// NewPool returns a pool whose workers each have their own clients of both clusters. The state topic must exist.
func NewPool(clusters *pair.Pair, config Config) (*Pool, error) {
	roundBytes := config.roundBytes()
	var limiter *rate.Limiter
	if config.Rate > 0 {
		limiter = rate.NewLimiter(rate.Limit(config.Rate), roundBytes)
	}
	pool := &Pool{following: config.Following}
	for i := range pool.workers {
		link, err := newLink(clusters, config, limiter) // the worker's clients, and what all workers share
		if err != nil {
			return nil, err
		}
		pool.workers[i] = newWorker(link, config)
	}
	return pool, nil
}

// roundBytes returns about how many bytes a worker fetches or writes in one request.
func (c Config) roundBytes() int {
	// Use only half of the target's limit, to leave room for headers and for a batch that goes beyond this size.
	size := min(maxRoundBytes, c.RequestLimit/2)
	if c.Rate <= 0 {
		return size
	}
	// Small rounds keep the rate even. Each worker gets its share of what the rate allows in half a second.
	const minShare = 1 << 10
	share := max(c.Rate/2/workerCount, minShare)
	return int(min(int64(size), share))
}

// Copy lets the workers copy the jobs' records for about the given duration. Unless the pool is following, it returns
// earlier if all jobs have caught up.
func (p *Pool) Copy(ctx context.Context, snapshot *observe.Snapshot, jobs []*Job, duration time.Duration) error {
	deadline := time.Now().Add(duration)
	group, ctx := errgroup.WithContext(ctx)
	for i, share := range divide(snapshot, jobs) {
		group.Go(func() error { return p.workers[i].copy(ctx, tasksOf(share), deadline) })
	}
	if p.following { // take the whole time even if there are no jobs, so that the caller's loop does not spin
		group.Go(func() error { return backoff.Sleep(ctx, duration) })
	}
	return group.Wait()
}

// divide assigns the jobs that have not stopped to the workers, round robin. The jobs that have records to copy go
// first, so that each worker gets an equal share of them.
func divide(snapshot *observe.Snapshot, jobs []*Job) (shares [workerCount][]*Job) {
	var behind, idle []*Job
	for _, job := range jobs {
		if job.StopErr() != nil {
			continue
		}
		source := snapshot.Partition(job.Name()).SourceBounds.Value
		if job.Stored.SourcePosition < source.LastStable {
			behind = append(behind, job)
		} else {
			idle = append(idle, job)
		}
	}
	for i, job := range slices.Concat(behind, idle) {
		shares[i%workerCount] = append(shares[i%workerCount], job)
	}
	for _, share := range shares {
		slices.SortFunc(share, func(a, b *Job) int { return a.Name().Compare(b.Name()) })
	}
	return shares
}

// CheckTails looks for a lost tail in the source partition of each job, and stores each loss in the state topic. intact
// is true only if every partition could be checked, and none has a loss.
func (p *Pool) CheckTails(ctx context.Context, jobs []*Job) (intact bool, err error) {
	link, tasks := p.workers[0].link, tasksOf(jobs)
	sourceClient := link.briefRetries.Source
	bounds, listErrs, err := sourceClient.BoundsOrErrors(ctx, partitionsOf(tasks))
	if err != nil {
		return false, err
	}
	// A job asks for a new check if it sees a new leader epoch, or a log that has become shorter.
	for _, job := range jobs {
		if source, listed := bounds[job.Name()]; listed {
			job.Handle(partition.SourceListed{Source: source})
		}
	}
	farDeadline := time.Now().Add(time.Hour) // so that no check is left for later
	if err := checkSources(ctx, link, tasks, farDeadline); err != nil {
		return false, err
	}
	// A job counts as checked if its check has found no loss, or if it has copied nothing that could be lost.
	someUncheckedOrLost := slices.ContainsFunc(jobs, func(job *Job) bool { return !job.IsChecked() })
	return len(listErrs) == 0 && !someUncheckedOrLost, nil
}

// Comparer returns the first worker's clients of the source and the target. The caller may use them until it next calls
// Copy or CheckTails.
func (p *Pool) Comparer() observe.Comparer { return p.workers[0].link.briefRetries }
