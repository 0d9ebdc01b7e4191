package lag

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/iggykafka/gateway/core/backend"
)

// This file measures ages. A group's age in a partition is the time since its first waiting record arrived, or 0 if none
// waits. Transaction markers, aborted records and those beyond the last stable offset do not wait.
//
// A producer can give a record any timestamp, or none. So every measurement samples the partition's log end offset, as appends
// do (arrivals.go), and the timestamp is clamped between the two samples around the record's arrival. Interpolating between
// samples would need no read, but is wrong by hours after a burst that follows an idle period.
//
// Reads are rare, because a search holds until its group moves beyond it. Each measurement has a budget for reads, and
// spends it on the positions that have waited longest for a search.

const (
	// recent is how long a sample is new enough to date a record without its timestamp.
	recent = 2 * time.Minute
	// forgetAfter is how long a search is kept that no measurement has used, and maxTracked is how many are kept.
	forgetAfter = 15 * time.Minute
	maxTracked  = 100_000
	// searchesAtOnce bounds the memory of concurrent measurements, each of which holds a batch.
	searchesAtOnce = 4
	// readTimeout is how long a read may outlast the budget.
	readTimeout = time.Second
)

// Effort says how much a measurement may read.
type Effort struct {
	time  time.Duration
	bytes int
	// readsRecent asks for the exact age of records that have arrived since the previous measurement, instead of 0.
	readsRecent bool
}

var (
	// Periodic is for scrapes, each of which continues the work of the last.
	Periodic = Effort{time: 200 * time.Millisecond, bytes: 16 << 20}
	// Interactive is for commands and pages, whose first response should be complete.
	Interactive = Effort{time: time.Second, bytes: 256 << 20, readsRecent: true}
)

// Log is the part of a backend that [Ages] reads.
type Log interface {
	AllTopics(context.Context) ([]backend.Topic, error)
	Stable(context.Context, backend.Partition) (backend.Stable, error)
	Read(context.Context, backend.Read) ([]byte, backend.Bounds, error)
}

// Position is where a group continues in a partition, with the bounds that the caller has just read.
type Position struct {
	Group     string
	Partition backend.Partition
	// Offset is the committed offset, or a share group's first waiting job. If it is negative, the age is unknown,
	// and the bounds are ignored.
	Offset int64
	backend.Bounds
}

func (p Position) from() int64 { return max(p.Offset, p.Start) }

// Ages measures ages. It is safe for concurrent use.
type Ages struct {
	log       Log
	searching *semaphore.Weighted
	arrivals  arrivals

	mu      sync.Mutex
	history history
	tracked map[reader]progress
}

// reader is a group in one partition.
type reader struct {
	group     string
	partition backend.Partition
}

// progress is what the measurements know about a reader.
type progress struct {
	search search
	// arrival belongs to the record that was found last, which was at the offset foundAt. It is zero if none was.
	arrival arrival
	foundAt int64
	// searched is when the search last ran, and used is when a measurement last needed it.
	searched, used time.Time
}

// NewAges returns an Ages for the partitions of a log. Call [Ages.Refresh] every few seconds.
func NewAges(log Log) *Ages {
	return &Ages{
		log: log, searching: semaphore.NewWeighted(searchesAtOnce), arrivals: arrivals{timelines: map[backend.Partition]timeline{}},
		history: history{timelines: map[backend.Partition]timeline{}}, tracked: map[reader]progress{},
	}
}

// Refresh notices new topics, and forgets deleted topics and unused searches. It opens no partition.
func (a *Ages) Refresh(ctx context.Context) {
	now := time.Now()
	topics, err := a.log.AllTopics(ctx)
	if err == nil {
		a.arrivals.keepOnly(topics, now)
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	if err == nil {
		a.history.list(topics, now)
	}
	maps.DeleteFunc(a.tracked, func(_ reader, p progress) bool { return now.Sub(p.used) > forgetAfter })
}

// pending is a position whose age needs a search.
type pending struct {
	Position
	progress
	index int // among the measurement's positions
	// current is set if the group has reached the end that the previous measurement saw.
	current bool
	// err is what has ended the search, and appended is when the record that it has found was appended.
	err      error
	appended bracket
}

// origin is what the result of a search depends on. Many groups can have the same, as abandoned ones have at the log's
// start. They share one search, so that they do not use up the budget of the others.
type origin struct {
	partition   backend.Partition
	offset, end int64
}

// Measure returns the age at each position, or [UnknownAge]. A nil Ages knows none.
func (a *Ages) Measure(ctx context.Context, effort Effort, positions []Position) []time.Duration {
	ages := slices.Repeat([]time.Duration{UnknownAge}, len(positions))
	if a == nil {
		return ages
	}
	now := time.Now()
	undated := a.recall(positions, ages, now)
	a.searchAll(ctx, effort, undated, now)
	a.lookUpAppends(ctx, undated)
	for _, p := range undated {
		ages[p.index] = a.conclude(p, now)
	}
	return ages
}

// searchAll searches for the first waiting record of each position, until the effort is spent.
func (a *Ages) searchAll(ctx context.Context, effort Effort, positions []pending, now time.Time) {
	left := budget{until: now.Add(effort.time), bytes: effort.bytes}
	ctx, cancel := context.WithDeadline(ctx, left.until.Add(readTimeout))
	defer cancel()
	results := map[origin]search{}
	for i := range positions {
		p := &positions[i]
		from := origin{p.Partition, p.search.next, p.End}
		result, searched := results[from]
		switch {
		case searched:
			result.start = p.search.start
			p.search, p.searched = result, now
		case effort.readsRecent || !p.current:
			p.err = a.search(ctx, p, &left)
		default:
			p.err = errBudgetSpent
		}
		if p.err == nil {
			results[from] = p.search
		}
	}
}

// lookUpAppends sets pending.appended for the positions whose search has found a record.
func (a *Ages) lookUpAppends(ctx context.Context, positions []pending) {
	var found []*pending
	var records []recordAt
	for i := range positions {
		if p := &positions[i]; p.err == nil && p.search.found {
			found = append(found, p)
			records = append(records, recordAt{p.Partition, p.search.next})
		}
	}
	for i, b := range a.arrivals.brackets(ctx, records) {
		found[i].appended = b
	}
}

// recall samples the ends, and fills in the ages that need no search. It returns the other positions, in the order in
// which to search them.
func (a *Ages) recall(positions []Position, ages []time.Duration, now time.Time) []pending {
	a.mu.Lock()
	defer a.mu.Unlock()
	ends := map[backend.Partition]int64{}
	for _, p := range positions {
		if p.Offset >= 0 {
			ends[p.Partition] = max(ends[p.Partition], p.End)
		}
	}
	for p, end := range ends {
		a.history.sample(p, end, now)
	}
	var behind, current []pending
	for i, p := range positions {
		if p.Offset < 0 {
			continue
		}
		if p.from() >= p.End {
			ages[i] = 0
			delete(a.tracked, reader{p.Group, p.Partition})
			continue
		}
		known := a.resume(p, now)
		switch {
		case known.search.found:
			ages[i] = known.arrival.age(now)
		case known.search.next == p.End:
			ages[i] = 0
		case a.history.timelines[p.Partition].reachedPreviousEnd(known.search.next, now):
			current = append(current, pending{Position: p, progress: known, index: i, current: true})
		default:
			behind = append(behind, pending{Position: p, progress: known, index: i})
		}
	}
	slices.SortStableFunc(behind, func(a, b pending) int { return a.searched.Compare(b.searched) })
	return append(behind, current...)
}

// resume returns a reader's progress, with a new search unless the last one still holds. The caller holds mu.
func (a *Ages) resume(p Position, now time.Time) progress {
	known := a.tracked[reader{p.Group, p.Partition}]
	if !known.search.covers(p.from(), p.End) {
		known.search = search{start: p.from(), next: p.from()}
	}
	known.used = now
	a.track(p, known)
	return known
}

// track stores a reader's progress, if there is capacity. The caller holds mu.
func (a *Ages) track(p Position, known progress) {
	key := reader{p.Group, p.Partition}
	if _, has := a.tracked[key]; has || len(a.tracked) < maxTracked {
		a.tracked[key] = known
	}
}

func (a *Ages) search(ctx context.Context, p *pending, left *budget) error {
	if left.spent() || a.searching.Acquire(ctx, 1) != nil {
		return errBudgetSpent
	}
	defer a.searching.Release(1)
	p.searched = time.Now()
	return p.search.run(ctx, a.log, p.Partition, p.End, left)
}

// conclude stores the result of a search, and returns the age.
func (a *Ages) conclude(p pending, now time.Time) time.Duration {
	a.mu.Lock()
	defer a.mu.Unlock()
	period := a.history.bracket(p.Partition, p.search.next, now).within(p.appended)
	age := UnknownAge
	switch {
	case p.err == nil && p.search.found:
		p.arrival, p.foundAt = period.arrival(p.search.timestamp), p.search.next
		age = p.arrival.age(now)
	case p.err == nil:
		p.arrival = arrival{}
		age = 0
	case !errors.Is(p.err, errBudgetSpent):
	case p.current:
		age = 0
	case !p.arrival.at.IsZero() && p.foundAt <= p.search.next: // a later record has not arrived before the last one found
		age = arrival{period.clamp(p.arrival.at), p.arrival.vague}.age(now)
	}
	a.track(p.Position, p.progress)
	return age
}
