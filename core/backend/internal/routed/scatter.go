package routed

import (
	"context"
	"slices"
	"sync"

	"github.com/iggykafka/gateway/core/backend"
)

// scatter is a write of several items, each to its own partition and with its own result.
type scatter[Item, Result any] struct {
	partition func(Item) backend.Partition
	err       func(Result) error
	local     func(context.Context, []Item) []Result
	remote    func(ctx context.Context, node int32, items []Item) []Result
}

// run writes the items of different leaders in parallel, and retries those that were refused.
func (s scatter[Item, Result]) run(ctx context.Context, b *Backend, items []Item) []Result {
	// The connection's next append must not begin while a retry is possible.
	ctx = backend.WithQueued(ctx, func() {})
	results := make([]Result, len(items))
	pending := make([]int, len(items))
	for i := range pending {
		pending[i] = i
	}
	var retry backoff
	for {
		var writers sync.WaitGroup
		for node, indexes := range s.byLeader(b, items, pending) {
			writers.Go(func() {
				part := make([]Item, len(indexes))
				for at, i := range indexes {
					part[at] = items[i]
				}
				for at, result := range s.write(ctx, b, node, part) {
					results[indexes[at]] = result
				}
			})
		}
		writers.Wait()
		if pending = s.retriable(items, results, pending); len(pending) == 0 || !retry.wait(ctx) {
			return results
		}
	}
}

func (s scatter[Item, Result]) write(ctx context.Context, b *Backend, node int32, items []Item) []Result {
	if b.isRemote(node) {
		return s.remote(ctx, node, items)
	}
	return s.local(ctx, items) // without a leader, the store knows the reason
}

// byLeader groups the indexes of items. Those of one partition stay together and in order, even
// if its leader changes meanwhile.
func (s scatter[Item, Result]) byLeader(b *Backend, items []Item, indexes []int) map[int32][]int {
	leaders, groups := map[backend.Partition]int32{}, map[int32][]int{}
	for _, i := range indexes {
		p := s.partition(items[i])
		if _, known := leaders[p]; !known {
			leaders[p] = b.Leader(p).ID
		}
		groups[leaders[p]] = append(groups[leaders[p]], i)
	}
	return groups
}

// retriable returns the refused items that no later item of their partition has overtaken.
func (s scatter[Item, Result]) retriable(items []Item, results []Result, tried []int) (again []int) {
	overtaken := map[backend.Partition]bool{}
	for _, i := range slices.Backward(tried) {
		if p := s.partition(items[i]); !refused(s.err(results[i])) {
			overtaken[p] = true
		} else if !overtaken[p] {
			again = append(again, i)
		}
	}
	slices.Reverse(again)
	return again
}
