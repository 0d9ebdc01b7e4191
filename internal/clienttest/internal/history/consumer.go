package history

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const rebalanceTimeout = 10 * time.Second

func groupOptions(group, topic string) []kgo.Opt {
	return []kgo.Opt{
		kgo.ConsumerGroup(group),
		kgo.ConsumeTopics(topic),
		kgo.Balancers(kgo.RangeBalancer()),
		kgo.SessionTimeout(6 * time.Second),
		kgo.RebalanceTimeout(rebalanceTimeout),
		kgo.HeartbeatInterval(200 * time.Millisecond),
	}
}

// consumer is a group member that commits after every poll.
type consumer struct {
	topic    string
	recorder *recorder
	// runs holds the current run of each partition. The client does not call endRuns
	// between a poll and AllowRebalance.
	runs map[int32][]Record
}

func (c *consumer) run(ctx context.Context, newClient func(...kgo.Opt) *kgo.Client) {
	endRuns := func(context.Context, *kgo.Client, map[string][]int32) { c.endRuns() }
	client := newClient(append(groupOptions(c.topic, c.topic),
		kgo.DisableAutoCommit(),
		kgo.BlockRebalanceOnPoll(),
		kgo.OnPartitionsRevoked(endRuns),
		kgo.OnPartitionsLost(endRuns),
	)...)
	defer c.endRuns()
	defer client.CloseAllowingRebalance()

	for c.recorder.rest(ctx, pause) {
		fetches := client.PollFetches(ctx)
		fetches.EachError(c.checkError)
		next := map[int32]kgo.EpochOffset{}
		fetches.EachRecord(func(r *kgo.Record) {
			c.runs[r.Partition] = append(c.runs[r.Partition], c.recorder.addRead(r))
			next[r.Partition] = kgo.EpochOffset{Epoch: r.LeaderEpoch, Offset: r.Offset + 1}
		})
		if len(next) > 0 {
			// Reading first keeps the commit from hiding that an earlier one was lost.
			c.readOffsets(ctx, client)
			c.commit(ctx, client, next)
		}
		client.AllowRebalance()
	}
}

func (c *consumer) endRuns() {
	for _, run := range c.runs {
		c.recorder.addRun(run)
	}
	clear(c.runs)
}

// checkError records the errors that mean that the log went back. The client retries others.
func (c *consumer) checkError(_ string, partition int32, err error) {
	if _, truncated := errors.AsType[*kgo.ErrDataLoss](err); truncated || errors.Is(err, kerr.OffsetOutOfRange) {
		c.recorder.addError(fmt.Errorf("consumer of partition %d: %w", partition, err))
	}
}

func (c *consumer) readOffsets(ctx context.Context, client *kgo.Client) {
	start := c.recorder.now()
	offsets, err := kadm.NewClient(client).FetchOffsets(ctx, c.topic)
	if err != nil || offsets.Error() != nil {
		return
	}
	interval := Interval{Start: start, End: c.recorder.now()}
	for partition := range int32(partitions) {
		position := Position{Partition: partition, Offset: -1}
		if offset, ok := offsets.Lookup(c.topic, partition); ok {
			position.Offset = offset.At
		}
		c.recorder.addOffsetRead(OffsetRead{Position: position, Interval: interval})
	}
}

func (c *consumer) commit(ctx context.Context, client *kgo.Client, next map[int32]kgo.EpochOffset) {
	start := c.recorder.now()
	acknowledged := map[int32]bool{}
	client.CommitOffsetsSync(ctx, map[string]map[int32]kgo.EpochOffset{c.topic: next},
		func(_ *kgo.Client, _ *kmsg.OffsetCommitRequest, response *kmsg.OffsetCommitResponse, err error) {
			if err != nil {
				return
			}
			for _, topic := range response.Topics {
				for _, partition := range topic.Partitions {
					acknowledged[partition.Partition] = partition.ErrorCode == 0
				}
			}
		})
	interval := Interval{Start: start, End: c.recorder.now()}
	for partition, offset := range next {
		c.recorder.addCommit(Commit{Position: Position{Partition: partition, Offset: offset.Offset}, Interval: interval, Acknowledged: acknowledged[partition]})
	}
}
