package share

import (
	"slices"

	"github.com/iggykafka/gateway/core/backend"
)

// Taking turns
//
// A member fetches several partitions, and one with a backlog could fill every response. So the partitions take turns.
// A fetch tries them in a circle, and the first one with a backlog may fill the response. The session's next fetch
// begins after that partition. If the start advanced by only one partition per fetch, a partition with a backlog would
// also get the turns of all empty partitions before it.
//
// The circle never moves past a partition that had records and delivered none, for example because its
// batch did not fit behind those of others. The next fetch begins there. Where partitions are read at
// once, a slow read could lose to faster ones every time, so that fetch reads its first partition alone.
// If even that delivers nothing, the partition has had its turn. A partition is thus served within two
// responses for each partition that has records.

// turn says where a session's next fetch begins. With the zero value, it keeps the order of its request.
type turn struct {
	first backend.Partition
	// overtaken is set if a later partition was served in place of first.
	overtaken bool
}

// order returns the results of a fetch that has not tried any partition yet.
func (t turn) order(ids []backend.Partition) []Fetched {
	first := max(slices.Index(ids, t.first), 0)
	results := make([]Fetched, len(ids))
	for i := range results {
		results[i] = Fetched{Partition: ids[(first+i)%len(ids)], backlog: true}
	}
	return results
}

// nextTurn returns the turn that follows the results of a fetch, of which there is at least one.
func nextTurn(results []Fetched) turn {
	i := slices.IndexFunc(results, func(r Fetched) bool { return r.backlog && r.Err == nil })
	switch {
	case i < 0:
		return turn{first: results[0].Partition}
	case results[i].served():
		return turn{first: results[(i+1)%len(results)].Partition}
	}
	return turn{first: results[i].Partition, overtaken: slices.ContainsFunc(results[i:], Fetched.served)}
}
