package copier

import "time"

const (
	// minRoundBytes is the size of a worker's first fetch, and of its fetches over a very slow link.
	minRoundBytes = 128 << 10
	// roundTime is how long a round should take at most. It is far above the latency of a disk or a plugin, which smaller
	// requests would not shorten.
	roundTime = 8 * time.Second
)

// roundSize adapts the size of a worker's fetches, and so of its writes, to the link. At 1 Mbit/s, rounds of the full
// size would take 100 seconds, during which the run would copy no commit or ACL, and could not tell an upload from a
// silent target. On a fast link, the second round has the full size.
type roundSize struct{ bytes, maxBytes int }

func newRoundSize(maxBytes int) roundSize {
	return roundSize{bytes: min(minRoundBytes, maxBytes), maxBytes: maxBytes}
}

// adapt takes the bytes that a round has fetched, and the time in which it has fetched and written them.
func (s *roundSize) adapt(fetchedBytes int, took time.Duration) {
	fitting := float64(fetchedBytes) * float64(roundTime) / float64(max(took, time.Millisecond))
	next := int(min(max(fitting, minRoundBytes), float64(s.maxBytes)))
	// A quick round with few records does not show that the link is slow.
	if next > s.bytes || took > roundTime {
		s.bytes = next
	}
}
