package cleaner

import "slices"

// maxHorizons bounds the horizons of a partition, and with them the passes that run
// only to expire tombstones.
const maxHorizons = 16

// horizon says that the tombstones before an offset expire at a time, in ms since the
// epoch. Kafka stores that time in each batch; a message in Iggy cannot be changed.
type horizon struct{ before, at int64 }

// horizons ascend by offset and by time.
type horizons []horizon

// expire returns the offset before which tombstones have expired, and the horizons
// that remain.
func (h horizons) expire(now int64) (before int64, rest horizons) {
	for len(h) > 0 && h[0].at <= now {
		before, h = h[0].before, h[1:]
	}
	return before, h
}

// add returns the horizons with one more. If there are too many, the two that are
// closest in time are merged into the later one. A tombstone may thus stay longer than
// delete.retention.ms, but never expires early.
func (h horizons) add(z horizon) horizons {
	if len(h) > 0 {
		z.at = max(z.at, h[len(h)-1].at)
	}
	h = append(slices.Clone(h), z)
	if len(h) <= maxHorizons {
		return h
	}
	closest := 0
	for i := range len(h) - 1 {
		if h[i+1].at-h[i].at < h[closest+1].at-h[closest].at {
			closest = i
		}
	}
	return slices.Delete(h, closest, closest+1)
}
