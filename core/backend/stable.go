package backend

import (
	"sort"

	"github.com/iggykafka/gateway/core/record"
)

// Committed prepares the result of Logs.Read for a read_committed consumer. It returns the
// leading batches that are below the last stable offset, and the aborted transactions whose
// records the consumer must skip in those batches.
//
// Call [Transactions.Stable] before the read. Otherwise, retention or compaction could
// remove a transaction from Aborted after its records were read.
func (s Stable) Committed(batches []byte) (decided []byte, aborted []AbortedTransaction) {
	find := s.AbortFinder()
	// A consumer skips a producer's batches from the start of an aborted transaction until it sees the abort marker.
	// skipping has the producers that it is skipping at this point, with the offset of that marker.
	var skipping map[int64]int64
	end := 0
	for end < len(batches) {
		b, _, err := record.Parse(batches[end:])
		// An empty batch that covers a gap in the log may reach beyond the last stable offset.
		if err != nil || b.BaseOffset >= s.LastStable || b.Count > 0 && b.LastOffset() >= s.LastStable {
			break
		}
		if b.Transactional() {
			marker, skipped := skipping[b.ProducerID]
			if skipped && b.BaseOffset > marker {
				// The marker is missing from the log. The consumer stops skipping only when
				// it gets a new response.
				break
			}
			if b.Control() {
				if m, ok := b.Marker(); ok && !m.Commit {
					delete(skipping, b.ProducerID)
				}
			} else if a, ok := find(b.ProducerID, b.BaseOffset); ok && !skipped {
				if skipping == nil {
					skipping = map[int64]int64{}
				}
				skipping[b.ProducerID] = a.MarkerOffset
				aborted = append(aborted, a)
			}
		}
		end += len(b.Bytes)
	}
	return batches[:end:end], aborted
}

// AbortFinder returns a function that finds the aborted transaction to which a
// producer's batch belongs. The offsets of successive calls must not decrease.
func (s Stable) AbortFinder() func(producerID, offset int64) (AbortedTransaction, bool) {
	// Aborted is ordered by marker offset, but a batch must be matched by its transaction's first offset. So
	// transactions move from rest to candidates, by producer, until no later one can start at or below the offset.
	var (
		rest       = s.Aborted
		restFrom   int64 // no transaction in rest starts below it
		candidates map[int64][]AbortedTransaction
	)
	return func(producerID, offset int64) (AbortedTransaction, bool) {
		if len(rest) > 0 && rest[0].MarkerOffset < offset {
			rest = rest[sort.Search(len(rest), func(i int) bool { return rest[i].MarkerOffset >= offset }):]
		}
		for ; len(rest) > 0 && restFrom <= offset; rest = rest[1:] {
			if candidates == nil {
				candidates = map[int64][]AbortedTransaction{}
			}
			a := rest[0]
			candidates[a.ProducerID], restFrom = append(candidates[a.ProducerID], a), a.LastStable
		}
		own := candidates[producerID]
		for len(own) > 0 && own[0].MarkerOffset < offset {
			own = own[1:]
			candidates[producerID] = own
		}
		if len(own) == 0 || own[0].FirstOffset > offset {
			return AbortedTransaction{}, false
		}
		return own[0], true
	}
}
