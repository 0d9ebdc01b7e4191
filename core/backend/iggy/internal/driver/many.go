package driver

import (
	"context"
	"sync"
	"sync/atomic"

	iggcon "github.com/apache/iggy/foreign/go/contracts"
)

// PartitionSend has the arguments of a send.
type PartitionSend struct {
	Topic     Topic
	Partition uint32
	Runs      []*Run
}

// PartitionPoll has the arguments of a poll.
type PartitionPoll struct {
	Topic     Topic
	Partition uint32
	From      iggcon.PollingStrategy
	Count     uint32
}

// Result is the outcome for one of several partitions.
type Result[T any] struct {
	Value T
	Err   error
}

// maxConcurrent limits the requests of one call. More would only time out in the pool's queues.
const maxConcurrent = 16

// SendEach implements Messages.SendMany with concurrent calls of Send.
func SendEach(ctx context.Context, m Messages, sends []PartitionSend) []Result[Receipt] {
	return each(sends, func(s PartitionSend) (Receipt, error) { return m.Send(ctx, s.Topic, s.Partition, s.Runs...) })
}

// PollEach implements Messages.PollMany with concurrent calls of Poll.
func PollEach(ctx context.Context, m Messages, polls []PartitionPoll) []Result[PolledRun] {
	return each(polls, func(p PartitionPoll) (PolledRun, error) { return m.Poll(ctx, p.Topic, p.Partition, p.From, p.Count) })
}

func each[R, T any](requests []R, do func(R) (T, error)) []Result[T] {
	results := make([]Result[T], len(requests))
	var taken atomic.Int64
	work := func() {
		for i := taken.Add(1) - 1; i < int64(len(requests)); i = taken.Add(1) - 1 {
			results[i].Value, results[i].Err = do(requests[i])
		}
	}
	var others sync.WaitGroup
	for range min(len(requests), maxConcurrent) - 1 {
		others.Go(work)
	}
	work()
	others.Wait()
	return results
}
