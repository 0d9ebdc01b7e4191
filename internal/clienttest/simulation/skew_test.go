//go:build synctests

package simulation

import (
	"math/rand/v2"
	"time"
)

// drawSkew returns how far Iggy's clock is ahead. A month exceeds the default retention and the
// expiration of producers, so a gateway that ignores it hides records and stores retries again.
func drawSkew(seed uint64) time.Duration {
	const month = 30 * 24 * time.Hour
	return pick(rand.New(rand.NewPCG(seed, 2)), 0, 0, 0, -month, -month, -time.Minute, month)
}
