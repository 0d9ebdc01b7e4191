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

// workers is the number of partitions that can be fetched and produced at the same moment.
const workers = 4

// Config describes a Pool.
type Config struct {
	// Follow makes it copy beyond the jobs' goals. Same says that the jobs are mirrors.
	Follow, Same bool
	// BatchBytes is the size of translated batches, and RequestLimit that of the target's largest request.
	BatchBytes, RequestLimit int
	// Rate limits the bytes per second. Zero is no limit.
	Rate int64
	// Retries is how long a worker retries one partition before it turns to the others.
	Retries  time.Duration
	Progress *monitor.Progress
}

// Pool is the workers of a run. They work only during a call, and one goroutine at a time may make one.
type Pool struct {
	workers [workers]*worker
	follow  bool
}

// NewPool returns the workers for a pair that has its state topic.
func NewPool(p *pair.Pair, c Config) (*Pool, error) {
	roundBytes := min(maxRoundBytes, c.RequestLimit/2)
	var limiter *rate.Limiter
	if c.Rate > 0 {
		roundBytes = int(min(int64(roundBytes), max(c.Rate/(2*workers), 1<<10)))
		limiter = rate.NewLimiter(rate.Limit(c.Rate), roundBytes)
	}
	pool := &Pool{follow: c.Follow}
	for i := range pool.workers {
		source, target, err := p.CloneBoth()
		if err != nil {
			return nil, err
		}
		l := &link{
			source: source, target: target, log: p.Log, limiter: limiter, progress: c.Progress,
			brief: observe.Comparer{Source: source.Within(c.Retries), Target: target.Within(c.Retries)},
		}
		w := &worker{link: l, follow: c.Follow, fetcher: fetcher{link: l, roundBytes: roundBytes}}
		if c.Same {
			w.writer = &importer{link: l, roundBytes: roundBytes, requestLimit: c.RequestLimit}
		} else {
			w.writer = &producer{link: l, batcher: batcher{batchBytes: min(c.BatchBytes, roundBytes), roundBytes: roundBytes, requestLimit: c.RequestLimit}}
		}
		pool.workers[i] = w
	}
	return pool, nil
}

// Copy copies records for some time. Unless it follows the source, it returns when the jobs have reached their goals.
func (p *Pool) Copy(ctx context.Context, s *observe.Snapshot, jobs []*Job, limit time.Duration) error {
	deadline := time.Now().Add(limit)
	group, ctx := errgroup.WithContext(ctx)
	for i, share := range deal(s, jobs) {
		group.Go(func() error { return p.workers[i].copy(ctx, tasksOf(share), deadline) })
	}
	if p.follow { // even without jobs
		group.Go(func() error { return backoff.Sleep(ctx, limit) })
	}
	return group.Wait()
}

// deal divides the jobs that go on. Those with a backlog come first, so that the workers get equal shares of them.
func deal(s *observe.Snapshot, jobs []*Job) (shares [workers][]*Job) {
	var behind, idle []*Job
	for _, j := range jobs {
		switch {
		case j.Err() != nil:
		case j.Stored.Next < s.Partition(j.Name()).Source.Value.Stable:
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

// CheckTails finds the tails that the source has lost up to now. It reports whether every job is known to have its own.
func (p *Pool) CheckTails(ctx context.Context, jobs []*Job) (intact bool, err error) {
	l := p.workers[0].link
	bounds, failed, err := l.brief.Source.EachBounds(ctx, namesOf(jobs))
	if err != nil {
		return false, err
	}
	for _, j := range jobs {
		if b, known := bounds[j.Name()]; known {
			j.Handle(partition.SourceListed{Source: b})
		}
	}
	if err := check(ctx, l, tasksOf(jobs), time.Now().Add(time.Hour)); err != nil {
		return false, err
	}
	return len(failed) == 0 && !slices.ContainsFunc(jobs, func(j *Job) bool { return !j.IsChecked() }), nil
}

// Comparer lends a worker's clients until the next call.
func (p *Pool) Comparer() observe.Comparer { return p.workers[0].brief }
