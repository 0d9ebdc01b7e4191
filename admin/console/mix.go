package console

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/iggykafka/gateway/core/dispatch"
	"github.com/iggykafka/gateway/internal/util/tasks"
)

const (
	// SampleEvery is the interval between samples of the counters.
	SampleEvery = 5 * time.Second
	// mixSamples is how many samples are kept: five minutes, plus one as a baseline.
	mixSamples = int(5*time.Minute/SampleEvery) + 1
)

// Counter counts requests per API. [dispatch.Dispatcher] implements it.
type Counter interface{ Counts() []dispatch.Count }

// Mix keeps the request counts of each API for the last five minutes, from which the console computes request rates.
// Its memory is bounded by the number of APIs.
type Mix struct {
	counter Counter
	now     func() time.Time

	mu      sync.Mutex
	samples []sample // oldest first
}

// sample is a snapshot of the counters.
type sample struct {
	at     time.Time
	counts map[int16]dispatch.Count
}

// NewMix returns a Mix with its first sample. A nil now means time.Now.
func NewMix(counter Counter, now func() time.Time) *Mix {
	if now == nil {
		now = time.Now
	}
	m := &Mix{counter: counter, now: now}
	m.Sample()
	return m
}

// Run takes a sample every SampleEvery until ctx ends.
func (m *Mix) Run(ctx context.Context) {
	tasks.Every(ctx, SampleEvery, func() bool { m.Sample(); return true })
}

// Sample takes a sample of the counters.
func (m *Mix) Sample() {
	s := m.look()
	m.mu.Lock()
	defer m.mu.Unlock()
	m.samples = append(m.samples, s)
	if len(m.samples) > mixSamples {
		m.samples = slices.Delete(m.samples, 0, 1)
	}
}

func (m *Mix) look() sample {
	s := sample{at: m.now(), counts: map[int16]dispatch.Count{}}
	for _, c := range m.counter.Counts() {
		s.counts[c.Key] = c
	}
	return s
}

// rate holds the request statistics of one API.
type rate struct {
	Key   int16
	Name  string
	Now   float64 // requests per second in the latest interval
	One   float64 // over the last minute
	Five  float64 // over all samples
	Share float64 // of Five, 0 to 1
	// Mean is the mean processing time over the last minute; negative without
	// requests.
	Mean   time.Duration
	Errors uint64 // over all samples
	Total  uint64 // since the start
	// Line has the rate of each interval, oldest first.
	Line []float64
}

// mix holds the recent request rates.
type mix struct {
	Since time.Time // time of the oldest sample
	At    time.Time
	Rates []rate // by Five, the highest first
	// Now, One and Five are the sums of those of the Rates.
	Now  float64
	One  float64
	Five float64
	Line []float64 // total of all APIs
}

// recent returns the rates until now.
func (m *Mix) recent() mix {
	m.mu.Lock()
	samples := slices.Clone(m.samples)
	m.mu.Unlock()
	// Include the current counts. If the last interval is too short for a rate,
	// merge it into the previous one.
	s := m.look()
	if n := len(samples) - 1; n > 0 && s.at.Sub(samples[n].at) < time.Second {
		samples = samples[:n]
	}
	samples = append(samples, s)
	first, last := samples[0], samples[len(samples)-1]
	out := mix{Since: first.at, At: last.at, Line: make([]float64, len(samples)-1)}
	minute := slices.IndexFunc(samples, func(s sample) bool { return last.at.Sub(s.at) <= time.Minute })
	before := max(len(samples)-2, 0)
	for key, c := range last.counts {
		r := rate{Key: key, Name: c.Name, Total: c.Requests, Mean: -1}
		r.Now, r.One, r.Five = perSecond(samples[before], last, key), perSecond(samples[minute], last, key), perSecond(first, last, key)
		r.Errors = c.Errors - first.counts[key].Errors
		if n := c.Requests - samples[minute].counts[key].Requests; n > 0 {
			r.Mean = (c.Processing - samples[minute].counts[key].Processing) / time.Duration(n)
		}
		r.Line = make([]float64, len(samples)-1)
		for i := range r.Line {
			r.Line[i] = perSecond(samples[i], samples[i+1], key)
			out.Line[i] += r.Line[i]
		}
		out.Now += r.Now
		out.One += r.One
		out.Five += r.Five
		out.Rates = append(out.Rates, r)
	}
	for i := range out.Rates {
		if out.Five > 0 {
			out.Rates[i].Share = out.Rates[i].Five / out.Five
		}
	}
	slices.SortFunc(out.Rates, func(a, b rate) int {
		return cmp.Or(cmp.Compare(b.Five, a.Five), cmp.Compare(b.Total, a.Total), cmp.Compare(a.Key, b.Key))
	})
	return out
}

// perSecond returns an API's request rate between two samples.
func perSecond(from, to sample, key int16) float64 {
	seconds := to.at.Sub(from.at).Seconds()
	if seconds <= 0 {
		return 0
	}
	return float64(to.counts[key].Requests-from.counts[key].Requests) / seconds
}
