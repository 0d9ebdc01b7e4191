package lease

import "time"

// Election returns the longest time that an election in a cluster of Iggy may stop all writes. It returns 0 if no
// election can explain a failed write: Iggy is a single server, or this gateway cannot reach a quorum of its nodes.
type Election func() time.Duration

// Longest calls e, which may be nil.
func (e Election) Longest() time.Duration {
	if e == nil {
		return 0
	}
	return e()
}
