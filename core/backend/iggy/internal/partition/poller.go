package partition

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	iggcon "github.com/apache/iggy/foreign/go/contracts"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
)

// Iggy announces at most new messages (see arrivals.go), so the poller looks for changes, in
// three steps:
//
//  1. One request lists the topics of a stream, with their numbers of messages.
//  2. A topic is described if the gateway's own writes do not explain its number.
//  3. A partition whose description differs from its known bounds is marked, and its watchers
//     are woken. Its next reader polls it.
//
// The readers of all other partitions use the known bounds without a request. Counters can hide
// a change, for example a write and a deletion of equal size, so a slow sweep checks everything.

const (
	// minPollInterval applies after a native client has written.
	minPollInterval = 10 * time.Millisecond
	// maxPollInterval limits Config.PollInterval, and applies with Config.SoleWriter. The
	// server's cleaner moves log start offsets in any case.
	maxPollInterval = startTTL
	// pauseFactor is the least ratio of a shortened interval to the duration of a round.
	pauseFactor = 20
	// linger is how long a topic without watchers is followed after its last read.
	linger = 5 * time.Second

	// The sweep takes one topic per sweepStep, and each topic at most once per sweepInterval.
	sweepStep     = 100 * time.Millisecond
	sweepInterval = time.Second

	// The costs of a request and of a listed topic, in described partitions.
	requestCost = 50
	listingCost = 5
)

// poller follows the topics that are being read. It has one goroutine while there are any.
type poller struct {
	env *shared

	mu       sync.Mutex
	followed map[*topicStats]usage
	running  bool
}

// usage is when a followed topic was last used and last swept.
type usage struct {
	usedAt, sweptAt time.Time
	stopWatching    func()
}

func newPoller(env *shared) *poller { return &poller{env: env, followed: map[*topicStats]usage{}} }

// follow makes the poller check a topic while it has watchers, and for a while after this call.
func (o *poller) follow(t *topicStats) {
	if !t.used.Load() {
		t.used.Store(true)
	}
	if t.followed.Load() {
		return
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	now := time.Now()
	u, ok := o.followed[t]
	if !ok {
		u.stopWatching = t.watchArrivals()
	}
	u.usedAt, u.sweptAt = now, now
	o.followed[t] = u
	t.followed.Store(true)
	if !o.running {
		o.running = o.env.Tasks.Go(o.run)
	}
}

// run checks the followed topics until there are none or ctx ends. It checks again soon after
// a native write, and backs off without one.
func (o *poller) run(ctx context.Context) {
	longest := min(max(o.env.cfg.PollInterval, minPollInterval), maxPollInterval)
	interval := minPollInterval
	if o.env.cfg.SoleWriter {
		interval, longest = maxPollInterval, maxPollInterval
	}
	timer := time.NewTimer(interval)
	defer timer.Stop()
	var sweptAt time.Time
	for {
		select {
		case <-ctx.Done():
			return
		case <-timer.C:
		}
		began := time.Now()
		streams := o.byStream(began)
		if streams == nil {
			return
		}
		if began.Sub(sweptAt) >= sweepStep {
			sweptAt = began
			o.sweep(began)
		}
		native := false
		for stream, topics := range streams {
			native = o.checkStream(ctx, stream, topics) || native
		}
		if interval = interval * 3 / 2; native && !o.env.cfg.SoleWriter {
			interval = max(minPollInterval, pauseFactor*time.Since(began))
		}
		interval = min(interval, longest)
		timer.Reset(interval)
	}
}

// byStream drops the unused topics, and returns the others. Without any it returns nil, and
// run has to end.
func (o *poller) byStream(now time.Time) map[string][]*topicStats {
	o.mu.Lock()
	defer o.mu.Unlock()
	streams := map[string][]*topicStats{}
	for t, u := range o.followed {
		if expired := now.Sub(u.usedAt) >= linger; expired && !t.keepFollowing() {
			u.stopWatching()
			delete(o.followed, t)
			continue
		} else if t.used.Swap(false) || expired {
			u.usedAt = now
			o.followed[t] = u
		}
		streams[t.at.Stream] = append(streams[t.at.Stream], t)
	}
	if o.running = len(streams) > 0; !o.running {
		return nil
	}
	return streams
}

// sweep makes the next round check the topic that has waited longest.
func (o *poller) sweep(now time.Time) {
	o.mu.Lock()
	defer o.mu.Unlock()
	t := slices.MinFunc(slices.Collect(maps.Keys(o.followed)), func(a, b *topicStats) int {
		return o.followed[a].sweptAt.Compare(o.followed[b].sweptAt)
	})
	if u := o.followed[t]; now.Sub(u.sweptAt) >= sweepInterval {
		u.sweptAt = now
		o.followed[t] = u
		t.sweep(now)
	}
}

// checkStream checks topics of one stream. It reports whether a native client has written to a
// watched partition.
func (o *poller) checkStream(ctx context.Context, stream string, topics []*topicStats) (native bool) {
	began := time.Now()
	listed, err := o.list(ctx, stream, topics)
	for _, t := range topics {
		// After a rejection the next topic may fare better, but not after any other error.
		if err == nil || driver.Code(err) != 0 {
			var grew bool
			grew, err = t.check(ctx, listed[t.at.Name], began)
			native = native || grew
		}
		t.conclude(err == nil)
	}
	return native
}

// list returns the topics of a stream by name, or nil if describing the followed ones is cheaper.
func (o *poller) list(ctx context.Context, stream string, followed []*topicStats) (map[string]*iggcon.Topic, error) {
	describing := 0
	for _, t := range followed {
		describing += requestCost + len(t.partitions())
	}
	// Twice the cost, because the topics that have changed are described as well.
	if describing <= 2*(requestCost+listingCost*o.env.Catalog.TopicCount(stream)) {
		return nil, nil
	}
	topics, err := o.env.Server.Topics(ctx, stream)
	if err != nil {
		return nil, err
	}
	listed := make(map[string]*iggcon.Topic, len(topics))
	for i := range topics {
		if !topics[i].PartialCounts { // otherwise only a description shows every write
			listed[topics[i].Name] = &topics[i].Topic
		}
	}
	return listed, nil
}
