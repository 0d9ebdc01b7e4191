// Package producerid chooses producer IDs that no client holds from another broker.
//
// A running producer keeps its ID when its address begins to lead to another cluster, such as a
// promoted replica or a restored backup. If that cluster gave the same ID to a second producer, it
// would acknowledge the batches of one as duplicates of the other's, and drop them. No stored
// counter can prevent that, so each process counts from a random start:
//
//   - Kafka, and the embedded store up to release 0.5.0, count from 0. On Iggy, those releases stay
//     below 2^62. Every start is above that.
//   - Two processes that assign n IDs in all have one in common with a probability of n / 2^61.
package producerid

import "math/rand/v2"

// Start returns a new random ID to count from. At least 2^61 valid IDs follow it.
func Start() int64 {
	return 1<<62 + rand.Int64N(1<<61) // #nosec G404 -- IDs must differ, and are not secret
}

// FromZero reports whether an ID comes from a count that began at 0, so that other clusters assign
// it too. The limit allows for repairs of the embedded store, each of which skips 2^32 IDs.
func FromZero(id int64) bool { return id < 1<<40 }
