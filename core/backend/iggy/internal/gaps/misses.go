package gaps

import "time"

// Misses counts consecutive polls that did not find a message that must exist.
type Misses struct {
	Tries       int
	first, last time.Time
}

// Limit says how many consecutive misses are too many.
type Limit struct {
	Tries int
	// During is the least time from the first miss to the last.
	During time.Duration
	// Apart is the longest time between two misses that count as consecutive.
	Apart time.Duration
}

// Add counts a miss, and reports whether the limit is reached.
func (m *Misses) Add(now time.Time, limit Limit) bool {
	if now.Sub(m.last) > limit.Apart {
		*m = Misses{first: now}
	}
	m.Tries, m.last = m.Tries+1, now
	return m.Tries >= limit.Tries && now.Sub(m.first) >= limit.During
}
