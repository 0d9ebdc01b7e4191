package vsr

import (
	"context"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sync/semaphore"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/pool"
)

const (
	// probesPerLogin is how many probes justify an on-demand connection, whose login is costly for the server.
	probesPerLogin = 8
	// probesPerRound limits how many partitions one probe waits for, so that a slow server is seen to make progress.
	probesPerRound = 64
)

// prober runs "probes": requests that show whether server 0.9 has built a new partition. The server holds a probe
// back until the partition is built. Probes would therefore block the few admin connections, which lookups need. They
// use the connections for polls instead, but at most three quarters of them.
type prober struct {
	lane    pool.Lane
	limit   int
	permits *semaphore.Weighted // for all topics together
}

func newProber(pollConnections int) prober {
	lane, limit := pool.Poll, pollConnections*3/4
	if limit == 0 { // there is only one connection for polls, and consumers need it
		lane, limit = pool.Admin, 1
	}
	return prober{lane: lane, limit: limit, permits: semaphore.NewWeighted(int64(limit))}
}

// each probes the partitions from first to end-1 concurrently, and returns the first error.
//
// It works in rounds of probesPerRound partitions. Each of the server's shards builds its partitions in ascending
// order, so the last partition of a round is probed first and alone. Only one connection then waits for the server's
// work, and the other probes rarely have to.
func (p prober) each(ctx context.Context, first, end uint32, probe func(ctx context.Context, id uint32) error) error {
	limited := func(ctx context.Context, id uint32) error {
		if err := p.permits.Acquire(ctx, 1); err != nil {
			return err
		}
		defer p.permits.Release(1)
		return probe(ctx, id)
	}
	for from := first; from < end; from += probesPerRound {
		last := min(from+probesPerRound, end) - 1
		if err := limited(ctx, last); err != nil {
			return err
		}
		round, ctx := errgroup.WithContext(ctx)
		// A few partitions use only permanent connections. More get one connection for every probesPerLogin
		// partitions.
		round.SetLimit(min(p.limit, max(pool.Permanent-1, int(end-first)/probesPerLogin)))
		for id := from; id < last; id++ {
			round.Go(func() error { return limited(ctx, id) })
		}
		if err := round.Wait(); err != nil {
			return err
		}
	}
	return nil
}
