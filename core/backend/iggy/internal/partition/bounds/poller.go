package bounds

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	iggcon "github.com/apache/iggy/foreign/go/contracts"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/logstart"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/part"
	"github.com/iggykafka/gateway/internal/util/tasks"
)

// Iggy announces at most new messages (see watchArrivals), so the poller looks for changes, in
// three steps:
//
//  1. One request lists the topics of a stream, with their numbers of messages.
//  2. A topic is described if the gateway's own writes do not explain its number.
//  3. A partition whose description differs from its known bounds is doubted, and its watchers
//     are woken. Its next reader polls it.
//
// The readers of all other partitions use the known bounds without a request. Counters can hide
// a change, for example a write and a deletion of equal size, so a slow sweep checks everything.
//
// The checks of a stream cost more with every topic, so they are paced by their bytes. Topics whose end a
// consumer has reached get far more than the others, whose readers have records to fetch anyway.

const (
	// MinPollInterval applies after a native client has written.
	MinPollInterval = 10 * time.Millisecond
	// maxPollInterval limits Poller.Interval, and applies with SoleWriter. The
	// server's cleaner moves log start offsets in any case.
	maxPollInterval = logstart.MinTTL
	// pauseFactor is the least ratio of a shortened interval to the duration of a round.
	pauseFactor = 20
	// Linger is how long a topic without watchers is followed after its last read.
	Linger = 5 * time.Second

	// The sweep takes one topic per sweepStep, and each topic at most once per SweepInterval.
	sweepStep     = 100 * time.Millisecond
	SweepInterval = time.Second

	// The costs of a request and of a listed topic, in described partitions.
	requestCost = 50
	listingCost = 5

	// topicBytes is about the size of a topic in a response, without its partitions.
	topicBytes = 350
	// A check of up to freeBytes is made in every round. Larger ones may take so many bytes a second, which
	// allows for 600 urgent topics at the default interval. None waits longer than maxPause.
	freeBytes               = 8 << 10
	urgentRate, routineRate = 2 << 20, 16 << 10
	maxPause                = 30 * time.Second
)

// Source is where the statistics of topics come from.
type Source struct {
	Server driver.Storage
	// Generation is driver.Driver.Generation.
	Generation func() uint64
	// StaleReads is the server's capability. SoleWriter promises that no native client writes.
	StaleReads, SoleWriter bool
}

// Poller follows the topics that are being read. It has one goroutine while there are any.
type Poller struct {
	Source
	Arrivals   driver.Arrivals
	TopicCount func(stream string) int
	Tasks      *tasks.Group
	// Interval is the longest time between two checks.
	Interval time.Duration

	mu       sync.Mutex
	followed map[*Stats]usage
	running  bool
}

// usage is when a followed topic was last used and last swept.
type usage struct {
	usedAt, sweptAt time.Time
	stopWatching    func()
}

// NewStats returns the statistics of a topic, which has no partitions yet.
func (o *Poller) NewStats(at driver.Topic) *Stats {
	t := &Stats{Source: o.Source, At: at, poller: o, mu: part.NewMutex(), seeding: part.NewMutex()}
	t.SetPartitions(nil)
	return t
}

// Follow makes the poller check the topic while it has watchers, and for a while after this call.
func (t *Stats) Follow() {
	if !t.used.Load() {
		t.used.Store(true)
	}
	if !t.followed.Load() {
		t.poller.follow(t)
	}
}

// FollowEnd is Follow for a reader that has reached the end of a partition. Such a reader need not be a
// watcher: its fetches do not wait while another topic has records.
func (t *Stats) FollowEnd() {
	if !t.reached.Load() {
		t.reached.Store(true)
	}
	t.Follow()
}

func (o *Poller) follow(t *Stats) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.followed == nil {
		o.followed = map[*Stats]usage{}
	}
	now := time.Now()
	u, ok := o.followed[t]
	if !ok {
		u.stopWatching = o.watchArrivals(t)
	}
	u.usedAt, u.sweptAt = now, now
	o.followed[t] = u
	t.followed.Store(true)
	if !o.running {
		o.running = o.Tasks.Go(o.run)
	}
}

// run checks the followed topics until there are none or ctx ends. It checks again soon after
// a native write, and backs off without one.
func (o *Poller) run(ctx context.Context) {
	ctx = driver.WithCause(ctx, driver.CauseStatistics)
	longest := min(max(o.Interval, MinPollInterval), maxPollInterval)
	interval := MinPollInterval
	if o.SoleWriter {
		interval, longest = maxPollInterval, maxPollInterval
	}
	timer := time.NewTimer(interval)
	defer timer.Stop()
	var sweptAt time.Time
	paces := map[string]pace{}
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
			p := paces[stream]
			native = o.checkStream(ctx, stream, o.due(&p, stream, topics, began, longest)) || native
			paces[stream] = p
		}
		interval = interval * 3 / 2
		if native && !o.SoleWriter {
			interval = max(MinPollInterval, pauseFactor*time.Since(began))
		}
		interval = min(interval, longest)
		timer.Reset(interval)
	}
}

// pace is when the next checks of a stream are due: that of all its followed topics, and that of the urgent ones.
type pace struct{ routine, urgent time.Time }

// due returns the topics to check now, and charges for them. Time of up to slack that a check was late is made up for.
func (o *Poller) due(p *pace, stream string, topics []*Stats, now time.Time, slack time.Duration) []*Stats {
	next, rate := &p.routine, routineRate
	if now.Before(p.routine) {
		next, rate = &p.urgent, urgentRate
		topics = slices.DeleteFunc(topics, func(t *Stats) bool { return now.Before(p.urgent) || !t.urgent(now) })
	}
	_, bytes := o.plan(stream, topics)
	if bytes <= freeBytes {
		return topics
	}
	if earliest := now.Add(-slack); next.Before(earliest) {
		*next = earliest
	}
	*next = next.Add(min(time.Duration(bytes)*time.Second/time.Duration(rate), maxPause))
	return topics
}

// byStream drops the unused topics, and returns the others. Without any it returns nil, and
// run has to end.
func (o *Poller) byStream(now time.Time) map[string][]*Stats {
	o.mu.Lock()
	defer o.mu.Unlock()
	streams := map[string][]*Stats{}
	for t, u := range o.followed {
		if expired := now.Sub(u.usedAt) >= Linger; expired && !t.keepFollowing() {
			u.stopWatching()
			delete(o.followed, t)
			continue
		} else if t.used.Swap(false) || expired {
			u.usedAt = now
			o.followed[t] = u
		}
		if t.reached.Swap(false) {
			t.reachedAt = now
		}
		streams[t.At.Stream] = append(streams[t.At.Stream], t)
	}
	o.running = len(streams) > 0
	if !o.running {
		return nil
	}
	return streams
}

// sweep makes the next round check the topic that has waited longest.
func (o *Poller) sweep(now time.Time) {
	o.mu.Lock()
	defer o.mu.Unlock()
	t := slices.MinFunc(slices.Collect(maps.Keys(o.followed)), func(a, b *Stats) int {
		return o.followed[a].sweptAt.Compare(o.followed[b].sweptAt)
	})
	if u := o.followed[t]; now.Sub(u.sweptAt) >= SweepInterval {
		u.sweptAt = now
		o.followed[t] = u
		t.sweep(now)
	}
}

// checkStream checks topics of one stream. It reports whether a native client has written to a
// watched partition.
func (o *Poller) checkStream(ctx context.Context, stream string, topics []*Stats) (native bool) {
	began := time.Now()
	listed, err := o.list(ctx, stream, topics)
	for _, t := range topics {
		// After a rejection the next topic may fare better, but not after any other error.
		if err == nil || driver.Code(err) != 0 {
			var grew bool
			grew, err = t.check(ctx, listed[t.At.Name], began)
			native = native || grew
		}
		t.conclude(err == nil)
	}
	return native
}

// plan reports whether listing a stream is cheaper than describing some of its topics, and the bytes of the cheaper way.
func (o *Poller) plan(stream string, topics []*Stats) (list bool, bytes int) {
	partitions, all := 0, o.TopicCount(stream)
	for _, t := range topics {
		partitions += len(t.partitions())
	}
	// Twice the cost, because the topics that have changed are described as well.
	if requestCost*len(topics)+partitions <= 2*(requestCost+listingCost*all) {
		return false, topicBytes*len(topics) + descriptionBytes*partitions
	}
	return true, topicBytes * all
}

// list returns the topics of a stream by name, or nil if describing the followed ones is cheaper.
func (o *Poller) list(ctx context.Context, stream string, followed []*Stats) (map[string]*iggcon.Topic, error) {
	if list, _ := o.plan(stream, followed); !list {
		return nil, nil
	}
	topics, err := o.Server.Topics(ctx, stream)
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

// watchArrivals lets the server announce a topic's native messages, if it can. That only wakes
// readers sooner. The poller's checks still find whatever is not announced.
func (o *Poller) watchArrivals(t *Stats) (stop func()) {
	if o.SoleWriter {
		return func() {}
	}
	watching, stop := context.WithCancel(context.Background())
	o.Tasks.Go(func(ctx context.Context) {
		defer context.AfterFunc(ctx, stop)()
		o.Arrivals.Watch(watching, t.At, t)
	})
	return stop
}
