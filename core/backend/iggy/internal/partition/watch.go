package partition

import (
	"context"
	"errors"
	"maps"
	"math"
	"sync"
	"time"

	iggcon "github.com/apache/iggy/foreign/go/contracts"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/watch"
)

const (
	// watchLookupTimeout limits the lookup of the partitions to watch. The caller has
	// usually just read them, so they are cached.
	watchLookupTimeout = time.Second
	// minPollInterval applies to a topic that has just received records.
	minPollInterval = 10 * time.Millisecond
	// describeThreshold is the number of watched partitions from which one request for
	// their topic replaces a poll of each.
	describeThreshold = 3
)

// Watch implements backend.Logs.
func (l *Logs) Watch(ids []backend.Partition) (<-chan struct{}, func()) {
	w := watch.New()
	ctx, cancel := context.WithTimeout(context.Background(), watchLookupTimeout)
	defer cancel()
	watched := make([]*Partition, 0, len(ids))
	for _, id := range ids {
		p, err := l.Get(ctx, id)
		if err != nil {
			continue
		}
		p.watchers.Add(w)
		if p.deleted() { // since the lookup
			w.Wake()
		}
		watched = append(watched, p)
	}
	l.poller.add(watched)
	return w, sync.OnceFunc(func() {
		l.poller.remove(watched)
		for _, p := range watched {
			p.watchers.Remove(w)
		}
	})
}

// poller polls watched partitions for records of native clients. It has one goroutine while
// any partition is watched, and none with Config.SoleWriter.
type poller struct {
	env   *shared
	added chan struct{} // capacity 1

	mu      sync.Mutex
	watched map[*Partition]int // the number of watchers
	running bool
}

func newPoller(env *shared) *poller {
	return &poller{env: env, added: make(chan struct{}, 1), watched: map[*Partition]int{}}
}

func (o *poller) add(partitions []*Partition) {
	if o.env.cfg.SoleWriter || len(partitions) == 0 {
		return
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, p := range partitions {
		o.watched[p]++
	}
	if !o.running {
		generation := o.env.Generation()
		o.running = o.env.Tasks.Go(func(ctx context.Context) { o.run(ctx, generation) })
		return
	}
	select {
	case o.added <- struct{}{}:
	default:
	}
}

func (o *poller) remove(partitions []*Partition) {
	if o.env.cfg.SoleWriter {
		return
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, p := range partitions {
		if o.watched[p]--; o.watched[p] <= 0 {
			delete(o.watched, p)
		}
	}
}

// schedule is when a topic is polled next.
type schedule struct {
	next     time.Time
	interval time.Duration
}

// update polls soon after new records, backs off without any, and waits longest while the
// server is unreachable.
func (s *schedule) update(grew, unreachable bool, longest time.Duration) {
	switch {
	case unreachable:
		s.interval = longest
	case grew:
		s.interval = minPollInterval
	default:
		s.interval = min(s.interval*3/2, longest)
	}
	s.next = time.Now().Add(s.interval)
}

// run polls until no partition is watched or ctx ends. A new generation of the driver wakes
// all watchers, because the server may have restarted between two polls.
func (o *poller) run(ctx context.Context, generation uint64) {
	longest := max(o.env.cfg.PollInterval, minPollInterval)
	schedules := map[driver.Topic]*schedule{}
	timer := time.NewTimer(0)
	defer timer.Stop()
	wasUnreachable := false
	for topics := o.byTopic(); topics != nil; topics = o.byTopic() {
		now := time.Now()
		next := now.Add(longest)
		for at, partitions := range topics {
			s := schedules[at]
			if s == nil {
				s = &schedule{next: now.Add(minPollInterval), interval: minPollInterval}
				schedules[at] = s
			}
			if !now.Before(s.next) {
				grew, err := o.pollTopic(ctx, at, partitions)
				unreachable := errors.Is(err, backend.ErrUnavailable)
				if latest := o.env.Generation(); !unreachable && (wasUnreachable || latest != generation) {
					generation = latest
					o.wakeAll()
				}
				wasUnreachable = unreachable
				s.update(grew, unreachable, longest)
			}
			if s.next.Before(next) {
				next = s.next
			}
		}
		maps.DeleteFunc(schedules, func(at driver.Topic, _ *schedule) bool { return topics[at] == nil })
		timer.Reset(max(time.Until(next), 0))
		select {
		case <-ctx.Done():
			o.mu.Lock()
			o.running = false
			o.mu.Unlock()
			return
		case <-o.added:
		case <-timer.C:
		}
	}
}

// byTopic returns the watched partitions. Without any it returns nil, and run has to end.
func (o *poller) byTopic() map[driver.Topic][]*Partition {
	o.mu.Lock()
	defer o.mu.Unlock()
	if len(o.watched) == 0 {
		o.running = false
		return nil
	}
	topics := map[driver.Topic][]*Partition{}
	for p := range o.watched {
		topics[p.at] = append(topics[p.at], p)
	}
	return topics
}

func (o *poller) wakeAll() {
	o.mu.Lock()
	defer o.mu.Unlock()
	for p := range o.watched {
		p.watchers.Wake()
	}
}

// pollTopic refreshes the end offsets of a topic's partitions, which wakes their watchers.
// It reports whether any has grown.
func (o *poller) pollTopic(ctx context.Context, at driver.Topic, partitions []*Partition) (grew bool, err error) {
	before := make([]int64, len(partitions))
	for i, p := range partitions {
		before[i] = p.minEnd()
	}
	toPoll := partitions
	if len(partitions) >= describeThreshold {
		if toPoll, err = o.maybeChanged(ctx, at, partitions); err != nil {
			return false, err
		}
	}
	for _, p := range toPoll {
		if _, err = p.refreshEnd(ctx); err != nil && !isGone(err) {
			return false, err
		}
		if err != nil {
			p.watchers.Wake()
		}
	}
	for i, p := range partitions {
		grew = grew || p.minEnd() > before[i]
	}
	return grew, err
}

// maybeChanged describes a topic, and returns the partitions that need a poll. The
// description can only confirm a known end. It has zeros for a partition that is still
// loading, and it counts messages that are still being written and that a kill of the
// server would lose. A poll waits for both.
func (o *poller) maybeChanged(ctx context.Context, at driver.Topic, partitions []*Partition) (toPoll []*Partition, err error) {
	before := make([]pollStart, len(partitions))
	for i, p := range partitions {
		before[i] = p.beginPoll()
	}
	details, err := o.env.Server.Topic(ctx, at)
	if driver.Code(err) != 0 {
		return partitions, nil // their polls report the error
	}
	if err != nil {
		return nil, err
	}
	described := make(map[uint32]*iggcon.PartitionContract, len(details.Partitions))
	for i := range details.Partitions {
		described[details.Partitions[i].Id] = &details.Partitions[i]
	}
	for i, p := range partitions {
		d := described[p.index]
		if d == nil || d.SegmentsCount == 0 || d.CurrentOffset >= math.MaxInt64 {
			toPoll = append(toPoll, p)
			continue
		}
		end := int64(d.CurrentOffset) + 1
		if d.CurrentOffset == 0 && d.MessagesCount == 0 {
			end = min(p.minEnd(), 1)
		}
		if end != p.minEnd() {
			toPoll = append(toPoll, p)
			continue
		}
		p.observeEnd(before[i], end, true)
	}
	return toPoll, nil
}
