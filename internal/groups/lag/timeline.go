package lag

import (
	"math"
	"slices"
	"time"
)

// maxSamples is the length of a timeline. 10,000 full ones take 5 MB.
const maxSamples = 32

// sample is a partition's log end offset at one time.
type sample struct {
	end int64
	at  int64 // milliseconds since the Unix epoch
}

// timeline has the samples of one partition, oldest first. A record has arrived after the last sample that lacks its
// offset, and before the first one that has it. The zero value has no samples.
type timeline []sample

// add returns the timeline with a new sample.
func (t timeline) add(end int64, now time.Time) timeline {
	for len(t) > 0 && t[len(t)-1].end > end { // the log was truncated
		t = t[:len(t)-1]
	}
	switch n := len(t); {
	case n >= 2 && t[n-2].end == end: // an idle period needs only its first and last sample
		t = t[:n-1]
	case n == maxSamples:
		t = t.thin(now)
	}
	return append(t, sample{end, now.UnixMilli()})
}

// thin removes the sample that leaves the smallest gap in proportion to its age.
func (t timeline) thin(now time.Time) timeline {
	victim, smallest := 1, math.Inf(1)
	for i := 1; i < len(t)-1; i++ {
		gap := float64(t[i+1].at - t[i-1].at)
		age := float64(max(now.UnixMilli()-t[i+1].at, 1))
		if gap/age < smallest {
			victim, smallest = i, gap/age
		}
	}
	return slices.Delete(t, victim, victim+1)
}

// bracket returns the period in which an offset has arrived. It is open where no sample limits it.
func (t timeline) bracket(offset int64) (b bracket) {
	for _, s := range t {
		if s.end > offset {
			b.latest = time.UnixMilli(s.at)
			break
		}
		b.earliest = time.UnixMilli(s.at)
	}
	return b
}

// reachedPreviousEnd reports whether an offset is at or beyond the end of the last sample before now, and that sample
// is recent.
func (t timeline) reachedPreviousEnd(offset int64, now time.Time) bool {
	for _, s := range slices.Backward(t) {
		if s.at < now.UnixMilli() {
			return s.end <= offset && now.Sub(time.UnixMilli(s.at)) < recent
		}
	}
	return false
}

func (t timeline) hasSampleSince(since time.Time) bool {
	return len(t) > 0 && t[len(t)-1].at > since.UnixMilli()
}

// bracket is the period in which a record has arrived. A limit that is not known is zero.
type bracket struct{ earliest, latest time.Time }

// within returns the part of the period that lies in another one.
func (b bracket) within(other bracket) bracket {
	if other.earliest.After(b.earliest) {
		b.earliest = other.earliest
	}
	if b.latest.IsZero() || !other.latest.IsZero() && other.latest.Before(b.latest) {
		b.latest = other.latest
	}
	return b
}

// clamp returns the time in the period that is nearest to t.
func (b bracket) clamp(t time.Time) time.Time {
	switch {
	case t.Before(b.earliest):
		return b.earliest
	case t.After(b.latest):
		return b.latest
	}
	return t
}

// arrival is when a record has arrived.
type arrival struct {
	at time.Time
	// vague is set if the record may have arrived long before that.
	vague bool
}

// arrival dates a record by its timestamp, which may be absent, old or in the future.
func (b bracket) arrival(timestamp int64) arrival {
	stamped := time.UnixMilli(timestamp)
	if timestamp < 0 || stamped.Sub(b.latest) > recent {
		return arrival{at: b.latest, vague: b.latest.Sub(b.earliest) > recent}
	}
	return arrival{at: b.clamp(stamped)}
}

// age returns the time since the arrival. That of a vague arrival is only a minimum, so it is unknown at first.
func (a arrival) age(now time.Time) time.Duration {
	age := max(now.Sub(a.at), 0)
	if a.vague && age < tellingAge {
		return UnknownAge
	}
	return age
}
