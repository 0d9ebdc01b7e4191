package partition

import (
	"context"
	"math"
)

// watchArrivals lets the server announce a topic's native messages, if it can. That only wakes
// readers sooner. The poller's checks still find whatever is not announced.
func (t *topicStats) watchArrivals() (stop func()) {
	arrivals := t.env.caps.Arrivals
	if arrivals == nil || t.env.cfg.SoleWriter {
		return func() {}
	}
	watching, stop := context.WithCancel(context.Background())
	t.env.Tasks.Go(func(ctx context.Context) {
		defer context.AfterFunc(ctx, stop)()
		arrivals.Watch(watching, t.at, t)
	})
	return stop
}

// Ends implements driver.Watcher. It includes the partitions that nobody waits for at this
// moment, because a consumer has no watcher between two fetches.
func (t *topicStats) Ends() map[uint32]uint64 {
	ends := map[uint32]uint64{}
	for _, p := range t.partitions() {
		if s := p.bounds.snapshot(); !s.endAt.IsZero() && s.loss == nil {
			ends[p.index] = uint64(s.end)
		}
	}
	return ends
}

// Arrived implements driver.Watcher. It marks the end, so that the next reader polls for it.
func (t *topicStats) Arrived(partition uint32, end uint64) bool {
	p := find(t.partitions(), int64(partition))
	return p != nil && end <= math.MaxInt64 && p.bounds.noteArrival(int64(end))
}
