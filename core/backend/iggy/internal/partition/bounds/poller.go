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

// Native clients and Iggy's retention change logs without the gateway. Iggy announces none of that, except that some
// servers announce new messages (see arrivals.go). To poll every partition would be too expensive, so the poller
// looks for changes in three steps:
//
//  1. One request lists the topics of a stream, with their numbers of messages.
//  2. If the gateway's own writes do not explain a topic's number, its topic statistics are requested.
//  3. A partition whose statistics differ from its known bounds is doubted, and its watchers
//     are woken. Its next reader polls it.
//
// The readers of all other partitions use the known bounds without a request. The counts can conceal a change, such as
// a write and a deletion of equal size. So a slow "sweep" also goes through the topics, requests the statistics of
// each, and renews the bounds that have not been polled for long (see sweep.go).
//
// The more topics a stream has, the more a check costs, so large checks are paced by the bytes of their responses. An
// "urgent" topic, whose end a consumer has reached, gets a far higher rate. The other, "routine" checks can wait,
// because the consumers of those topics still have records to fetch.
//
// Three schedules thus work together. run decides when the next round begins. Within a round, due decides which topics
// of each stream are checked. The sweep marks a topic, whose next check then does more.

const (
	// MinPollInterval is the shortest time between two rounds of checks, which applies after a native client has
	// written.
	MinPollInterval = 10 * time.Millisecond
	// maxPollInterval is the upper limit for Poller.Interval. It is also the interval with SoleWriter, because Iggy's
	// retention moves the start of a log even if no native client writes.
	maxPollInterval = logstart.MinTTL
	// After a native write, the poller pauses for at least pauseFactor times the duration of its last round, unless
	// that exceeds its longest interval.
	pauseFactor = 20
	// Linger is how long a topic without watchers is followed after its last read.
	Linger = 5 * time.Second

	// The sweep takes one topic per sweepStep, and each topic at most once per SweepInterval.
	sweepStep     = 100 * time.Millisecond
	SweepInterval = time.Second

	// requestCost is the cost of a request, and listingCost that of one topic in a stream's listing. The unit is the
	// cost of one partition in the topic statistics.
	requestCost = 50
	listingCost = 5

	// topicBytes is about the size of a topic in a response, without its partitions.
	topicBytes = 350
	// A check of up to freeBytes is made in every round. Larger checks are limited to urgentRate or routineRate bytes
	// a second, but wait at most maxPause. urgentRate allows for 600 urgent topics at the default interval.
	freeBytes               = 8 << 10
	urgentRate, routineRate = 2 << 20, 16 << 10
	maxPause                = 30 * time.Second
)

// Source is where the statistics of topics come from.
type Source struct {
	Server driver.Storage
	// LastConnection is driver.Driver.LastConnection.
	LastConnection func() uint64
	// StaleReads is true if a response can come from a node that lags. SoleWriter promises that no native client
	// writes.
	StaleReads, SoleWriter bool
}

// Poller checks the topics that are being read for changes. Its checks run in one goroutine, while there are such
// topics.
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

// FollowEnd is like Follow, for a consumer that has reached the end of a partition. It makes the topic urgent. Watchers
// alone would not show such a consumer, because its Fetch does not wait while another topic has records for it.
func (t *Stats) FollowEnd() {
	if !t.reached.Load() {
		t.reached.Store(true)
	}
	t.Follow()
}

// follow adds a topic to the followed ones, and starts the poller's goroutine if necessary.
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
			if !slices.ContainsFunc(topics, func(t *Stats) bool { return t.needsCheck(began) }) {
				continue
			}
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

// pace holds the earliest times for a stream's next checks. A routine check covers all its followed topics, and an
// urgent check only the urgent ones.
type pace struct{ routine, urgent time.Time }

// due returns the topics of a stream to check now, and postpones the next such check by what this one costs. For
// example, a routine check of 32 KiB postpones the next one by 2 s. If this check is late, up to slack of that delay
// is deducted, so that the timing of the rounds does not lower the rate.
func (o *Poller) due(p *pace, stream string, topics []*Stats, now time.Time, slack time.Duration) []*Stats {
	var next *time.Time
	var rate int
	switch {
	case !now.Before(p.routine): // a routine check is due, which covers all topics
		next, rate = &p.routine, routineRate
	case !now.Before(p.urgent):
		next, rate = &p.urgent, urgentRate
		topics = slices.DeleteFunc(topics, func(t *Stats) bool { return !t.urgent(now) })
	default:
		return nil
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

// byStream stops following the topics that are no longer used, and returns the others by stream. If none is left, it
// returns nil, and run must return.
//
// A read of a followed topic takes no lock. It only sets the topic's flag used, and at the end of a partition also
// reached. byStream turns those flags into the times usedAt and reachedAt, and clears them.
func (o *Poller) byStream(now time.Time) map[string][]*Stats {
	o.mu.Lock()
	defer o.mu.Unlock()
	streams := map[string][]*Stats{}
	for t, u := range o.followed {
		expired := now.Sub(u.usedAt) >= Linger
		if expired && !t.keepFollowing() {
			u.stopWatching()
			delete(o.followed, t)
			continue
		}
		wasUsed := t.used.Swap(false)
		if wasUsed || expired { // an expired topic that is still followed gets another Linger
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

// sweep sweeps the topic whose last sweep is longest ago, unless that was within SweepInterval.
func (o *Poller) sweep(now time.Time) {
	o.mu.Lock()
	defer o.mu.Unlock()
	t := slices.MinFunc(slices.Collect(maps.Keys(o.followed)), func(a, b *Stats) int {
		return o.followed[a].sweptAt.Compare(o.followed[b].sweptAt)
	})
	if u := o.followed[t]; now.Sub(u.sweptAt) >= SweepInterval {
		u.sweptAt = now
		o.followed[t] = u
		for _, p := range t.sweep(now) {
			o.Tasks.Go(p.renewIfOld)
		}
	}
}

// checkStream checks topics of one stream. It reports whether a native client has written to a
// watched partition.
func (o *Poller) checkStream(ctx context.Context, stream string, topics []*Stats) (native bool) {
	began := time.Now()
	listed, err := o.list(ctx, stream, topics)
	for _, t := range topics {
		// If the server has rejected a request, it may still answer for the next topic. After any other error, the
		// remaining topics fail without a request.
		if err == nil || driver.Code(err) != 0 {
			var grew bool
			grew, err = t.check(ctx, listed[t.At.Name], began)
			native = native || grew
		}
		t.conclude(err == nil)
	}
	return native
}

// plan reports whether one listing of the stream is cheaper than requesting the statistics of each of topics. bytes
// estimates the responses of the cheaper way.
func (o *Poller) plan(stream string, topics []*Stats) (list bool, bytes int) {
	partitions, all := 0, o.TopicCount(stream)
	for _, t := range topics {
		partitions += len(t.partitions())
	}
	ofStatistics := requestCost*len(topics) + partitions
	ofListing := requestCost + listingCost*all
	// The listing counts twice, because the topics that it shows as changed still need their statistics.
	if ofStatistics <= 2*ofListing {
		return false, topicBytes*len(topics) + descriptionBytes*partitions
	}
	return true, topicBytes * all
}

// list returns the stream's topics by name, or nil if it is cheaper to request the statistics of each followed topic.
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
		if !topics[i].PartialCounts { // with partial counts, a listing can miss a write
			listed[topics[i].Name] = &topics[i].Topic
		}
	}
	return listed, nil
}
