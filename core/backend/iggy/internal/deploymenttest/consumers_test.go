//go:build synctests

package deploymenttest

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
)

const (
	jobPartitions = 6
	pause         = 100 * time.Millisecond
)

// Two members of a share group consume while the controller stops and another gateway joins. The
// coordinator is durable, because a member that the next controller does not know drops its
// records, which then stay locked.
func TestConsumersFollowPartitionsBetweenGateways(t *testing.T) {
	eachOf(t, []iggytest.Version{iggytest.DefaultVersion()}, func(t *testing.T, c *cluster) {
		controller, _, _, joining := c.add(), c.add(), c.add(), c.prepare()
		w := startWorkload(t, c)

		w.runUntilLedBy(1, 2, 3)
		w.during(controller.Stop)
		w.runUntilLedBy(2, 3)
		w.during(func() { joining.start() })
		w.runUntilLedBy(2, 3, 4)
		w.finish()

		w.Await("the deletion of the group", func() bool {
			deleted, _ := w.admin.DeleteGroups(t.Context(), "g")
			return deleted["g"].Group != "" && (deleted["g"].Err == nil || errors.Is(deleted["g"].Err, kerr.GroupIDNotFound))
		})
		offsets, ok := w.describe()
		require.True(t, ok)
		require.Empty(t, offsets)
	}, durable)
}

// workload produces numbered records, which two members of the group "g" accept.
type workload struct {
	*cluster
	client      *kgo.Client
	admin       *kadm.Client
	produced    int
	stopMembers func()

	mu sync.Mutex
	// delivered and confirmed count by record. An acceptance is confirmed by a response without error.
	delivered, confirmed map[string]int
}

func startWorkload(t *testing.T, c *cluster) *workload {
	w := &workload{cluster: c, delivered: map[string]int{}, confirmed: map[string]int{}}
	w.client = c.Client(kgo.DefaultProduceTopic("jobs"), kgo.RecordPartitioner(kgo.RoundRobinPartitioner()), kgo.MetadataMinAge(pause))
	t.Cleanup(w.client.Close)
	w.admin = kadm.NewClient(w.client)
	_, err := w.admin.CreateTopic(t.Context(), jobPartitions, 1, nil, "jobs")
	require.NoError(t, err)
	reset := kmsg.AlterShareGroupOffsetsRequest{GroupID: "g", Topics: []kmsg.AlterShareGroupOffsetsRequestTopic{{Topic: "jobs"}}}
	for index := range int32(jobPartitions) {
		reset.Topics[0].Partitions = append(reset.Topics[0].Partitions, kmsg.AlterShareGroupOffsetsRequestTopicPartition{Partition: index})
	}
	w.Await("the start offsets", func() bool {
		altered, err := reset.RequestWith(t.Context(), w.client)
		return err == nil && altered.ErrorCode == 0 && altered.Topics[0].Partitions[0].ErrorCode == 0
	})

	ctx, cancel := context.WithCancel(t.Context())
	var members sync.WaitGroup
	for range 2 {
		members.Go(func() { w.consume(ctx) })
	}
	w.stopMembers = func() {
		cancel()
		members.Wait()
	}
	t.Cleanup(w.stopMembers)
	return w
}

func (w *workload) consume(ctx context.Context) {
	var accepted sync.Map // by partition, whether the last acknowledgements succeeded
	client := w.Client(kgo.ShareGroup("g"), kgo.ConsumeTopics("jobs"), kgo.FetchMaxWait(pause), kgo.MetadataMinAge(pause),
		kgo.ShareAckCallback(func(_ *kgo.Client, results kgo.ShareAckResults) {
			for _, r := range results {
				if _, seen := accepted.LoadOrStore(r.Partition, r.Err == nil); seen && r.Err != nil {
					accepted.Store(r.Partition, false)
				}
			}
		}))
	defer client.Close()
	for ctx.Err() == nil {
		records := client.PollFetches(ctx).Records()
		accepted.Clear()
		for _, r := range records {
			r.Ack(kgo.AckAccept)
		}
		flushed := client.FlushAcks(ctx) == nil
		w.mu.Lock()
		for _, r := range records {
			w.delivered[string(r.Value)]++
			if ok, _ := accepted.Load(r.Partition); flushed && ok == true {
				w.confirmed[string(r.Value)]++
			}
		}
		w.mu.Unlock()
	}
}

func (w *workload) produceSome() {
	records := make([]*kgo.Record, 2*jobPartitions)
	for i := range records {
		records[i] = kgo.StringRecord(strconv.Itoa(w.produced))
		w.produced++
	}
	ctx, cancel := context.WithTimeout(w.t.Context(), time.Minute)
	defer cancel()
	assert.NoError(w.t, w.client.ProduceSync(ctx, records...).FirstErr())
}

// during produces while change runs.
func (w *workload) during(change func()) {
	var producer sync.WaitGroup
	defer producer.Wait()
	changed := make(chan struct{})
	defer close(changed)
	producer.Go(func() {
		for {
			w.produceSome()
			select {
			case <-changed:
				return
			case <-time.After(pause):
			}
		}
	})
	change()
}

// runUntilLedBy produces until exactly the given gateways lead the partitions, and then waits
// until every record is delivered and accepted.
func (w *workload) runUntilLedBy(gateways ...int32) {
	w.during(func() {
		w.Await("the leaders", func() bool {
			request := kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: new("jobs")}}}
			metadata, err := request.RequestWith(w.t.Context(), w.client)
			if err != nil {
				return false
			}
			var leaders []int32
			for _, p := range metadata.Topics[0].Partitions {
				leaders = append(leaders, p.Leader)
			}
			slices.Sort(leaders)
			return slices.Equal(gateways, slices.Compact(leaders))
		})
	})
	w.produceSome()
	w.Await("a lag of 0", func() bool {
		offsets, _ := w.describe()
		done := int64(0)
		for _, p := range offsets {
			done += p.StartOffset
		}
		return len(offsets) == jobPartitions && done == int64(w.produced)
	})
}

// describe returns the group's offsets, unless there is an error.
func (w *workload) describe() (offsets []kmsg.DescribeShareGroupOffsetsResponseGroupTopicPartition, ok bool) {
	request := kmsg.DescribeShareGroupOffsetsRequest{Groups: []kmsg.DescribeShareGroupOffsetsRequestGroup{{GroupID: "g"}}}
	described, err := request.RequestWith(w.t.Context(), w.client)
	if err != nil || described.Groups[0].ErrorCode != 0 {
		w.client.ForceMetadataRefresh() // or franz-go keeps dialing a coordinator that has stopped
		return nil, false
	}
	for _, topic := range described.Groups[0].Topics {
		offsets = append(offsets, topic.Partitions...)
	}
	return offsets, true
}

// finish checks that no record was lost, and that none came back after its acceptance.
func (w *workload) finish() {
	w.stopMembers()
	require.Len(w.t, w.delivered, w.produced)
	require.NotEmpty(w.t, w.confirmed)
	for record, times := range w.confirmed {
		require.Equal(w.t, 1, times, "confirmed acceptances of record %s", record)
	}
}
