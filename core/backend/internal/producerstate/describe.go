package producerstate

import (
	"cmp"
	"slices"

	"github.com/iggykafka/gateway/core/backend"
)

// Describe returns the state of the producers that have not expired, sorted by ID. now is in Unix ms, and expiration in
// ms.
func (t *Table) Describe(now, expiration int64) []backend.ProducerState {
	var all []backend.ProducerState
	for _, p := range t.byID {
		if !t.expired(p, now, expiration) {
			all = append(all, backend.ProducerState{
				ID: p.ID, Epoch: p.Epoch, LastSequence: p.latest().Last, LastTimestamp: p.Seen,
			})
		}
	}
	slices.SortFunc(all, func(a, b backend.ProducerState) int { return cmp.Compare(a.ID, b.ID) })
	return all
}
