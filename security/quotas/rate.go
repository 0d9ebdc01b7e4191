package quotas

import (
	"math"
	"time"
)

// windows is the number and length of the windows over which usage is summed.
type windows struct {
	count int
	size  time.Duration
}

// total returns the total length of the windows.
func (w windows) total() time.Duration { return time.Duration(w.count) * w.size }

// rate sums usage over windows, like Kafka's SampledStat and Rate. A window
// begins with the first use after the previous one has ended. Times are
// relative to an arbitrary fixed point.
type rate struct {
	samples []sample // a ring buffer
	current int      // index of the newest sample
}

// sample is the usage in one window.
type sample struct {
	start, last time.Duration // when the window began, and its latest use
	sum         float64
}

// add records usage.
func (r *rate) add(now time.Duration, w windows, amount float64) {
	if len(r.samples) == 0 {
		r.samples = append(make([]sample, 0, 2), sample{start: now})
	}
	s := &r.samples[r.current]
	if now-s.start >= w.size {
		s = r.advance(now, w)
	}
	s.sum += amount
	s.last = now
}

// advance begins a window, and reuses the oldest sample if all are taken. It
// keeps one extra sample, because the oldest may still overlap the measured
// period.
func (r *rate) advance(now time.Duration, w windows) *sample {
	r.current = (r.current + 1) % (w.count + 1)
	if r.current == len(r.samples) {
		r.samples = append(r.samples, sample{})
	}
	r.samples[r.current] = sample{start: now, last: now}
	return &r.samples[r.current]
}

// measure returns the usage and the time span that it covers. The span is padded
// to at least w.count-1 windows, so a new client may use the quota for that much
// time in one burst. Expired samples are reset.
func (r *rate) measure(now time.Duration, w windows) (sum float64, span time.Duration) {
	oldest := now
	for i := range r.samples {
		s := &r.samples[i]
		if now-s.last >= w.total() {
			*s = sample{start: now, last: now}
		}
		sum += s.sum
		oldest = min(oldest, s.start)
	}
	span = now - oldest
	if fullWindows := int(span / w.size); fullWindows < w.count-1 {
		span += time.Duration(w.count-1-fullWindows) * w.size
	}
	return sum, max(span, time.Millisecond)
}

// throttleTime returns how long it takes, without further use, for the rate to fall to
// the quota, which is an amount per second. It returns zero if the rate is within the quota.
func (r *rate) throttleTime(now time.Duration, w windows, quota float64) time.Duration {
	sum, span := r.measure(now, w)
	if sum/span.Seconds() <= quota {
		return 0
	}
	return roundToMillis(sum/quota - span.Seconds())
}

// idle reports whether all usage has left the windows.
func (r *rate) idle(now time.Duration, w windows) bool {
	for i := range r.samples {
		if now-r.samples[i].last < w.total() {
			return false
		}
	}
	return true
}

// bucket is a token bucket like Kafka's TokenBucket. It refills at the rate of
// the quota, and usage may take it below zero.
type bucket struct {
	tokens  float64
	filled  time.Duration // when fill was last called
	started bool
}

// fill adds the tokens that have accrued since the last call. A new bucket
// starts full.
func (b *bucket) fill(now time.Duration, w windows, quota float64) {
	capacity := quota * w.total().Seconds()
	if !b.started {
		b.started, b.tokens = true, capacity
	}
	b.tokens = min(capacity, b.tokens+quota*(now-b.filled).Seconds())
	b.filled = now
}

// add takes tokens for usage. The caller has just called fill.
func (b *bucket) add(w windows, quota, amount float64) {
	b.tokens = min(quota*w.total().Seconds(), b.tokens-amount)
}

// throttleTime returns how long it takes until the bucket is back at zero.
func (b *bucket) throttleTime(quota float64) time.Duration {
	if b.tokens >= 0 {
		return 0
	}
	return roundToMillis(-b.tokens / quota)
}

// idle reports whether the bucket has had time to refill completely, even from
// below zero.
func (b *bucket) idle(now time.Duration, w windows, quota float64) bool {
	return !b.started || b.tokens+quota*(now-b.filled).Seconds() >= quota*w.total().Seconds()
}

// maxThrottle is the largest throttle time that a response can carry.
const maxThrottle = math.MaxInt32 * time.Millisecond

// roundToMillis rounds seconds to whole milliseconds, as Kafka does, within the
// bounds of the protocol.
func roundToMillis(seconds float64) time.Duration {
	if seconds >= maxThrottle.Seconds() {
		return maxThrottle
	}
	return time.Duration(math.Round(seconds*1000)) * time.Millisecond
}
