package leaderepoch

import "github.com/iggykafka/gateway/core/record"

// Stamp sets the epoch of each of some whole batches to what epochOf returns for it.
func Stamp(batches []byte, epochOf func(record.Batch) int32) {
	for len(batches) > 0 {
		b, rest, err := record.Parse(batches)
		if err != nil {
			return
		}
		if epoch := epochOf(b); epoch != b.LeaderEpoch {
			b.SetLeaderEpoch(epoch)
		}
		batches = rest
	}
}
