package sizelimit

// MaxReserve is the Reserve of a large volume.
const MaxReserve = 2 * maxHeadroom

// Reserve returns the space that a backup or a restore should leave free on a volume of the given size. A store on that
// volume may delete live records to keep its headroom free, so the reserve is twice the largest such headroom.
func Reserve(total int64) int64 { return min(2*(total/slackDivisor), MaxReserve) }
