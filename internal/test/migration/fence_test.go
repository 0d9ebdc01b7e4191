package migration

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/app/gatewaytest"
	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/internal/replication/migrate/migratetest"
	"github.com/iggykafka/gateway/plugin"
)

// delay holds back one request, once it is armed.
type delay struct {
	armed             atomic.Bool
	arrived, released chan struct{}
}

func newDelay() *delay {
	return &delay{arrived: make(chan struct{}), released: make(chan struct{})}
}

func holdBack[Req kmsg.Request, Resp kmsg.Response](d *delay) func(context.Context, handler.Call, Req, plugin.Next[Resp]) (Resp, error) {
	return func(ctx context.Context, _ handler.Call, _ Req, next plugin.Next[Resp]) (Resp, error) {
		if d.armed.Swap(false) {
			close(d.arrived)
			<-d.released
		}
		return next(ctx)
	}
}

// promoteDuring promotes while a run's request is held back, and returns once that run has ended.
func (p *pair) promoteDuring(d *delay) {
	var run sync.WaitGroup
	defer run.Wait()
	defer close(d.released)
	d.armed.Store(true)
	run.Go(func() { _, _ = p.try() })
	<-d.arrived
	p.mustPromote()
}

func TestPromotionFencesNewPartitions(t *testing.T) {
	t.Parallel()
	d := newDelay()
	target := startTarget(t, plugin.New("delay", plugin.Around(holdBack[*kmsg.CreatePartitionsRequest, *kmsg.CreatePartitionsResponse](d))))
	p := ordersBetween(t, start(t), target).same()
	grow := func(side *migratetest.Side, total int) {
		grown, err := side.Admin.UpdatePartitions(t.Context(), total, "orders")
		require.NoError(t, errors.Join(err, grown.Error()))
	}
	p.run()
	grow(p.source, 2)
	p.run()
	grow(p.source, 3)
	p.promoteDuring(d)
	require.Len(t, target.Read(t, "orders"), 2)
	grow(target, 3)
}

func TestPromotionFencesShareGroups(t *testing.T) {
	t.Parallel()
	d := newDelay()
	target := startTarget(t, plugin.New("delay", plugin.Around(holdBack[*kmsg.AlterShareGroupOffsetsRequest, *kmsg.AlterShareGroupOffsetsResponse](d))))
	p := ordersBetween(t, start(t), target).same()
	moveShareGroup(t, p.source, 3)
	p.run()
	moveShareGroup(t, p.source, 6)
	p.promoteDuring(d)
	require.EqualValues(t, 3, shareGroupStart(t, target))
	setting := kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: "workers",
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "share.auto.offset.reset", Value: new("latest")}},
	}}}
	_, err := setting.RequestWith(t.Context(), p.source.Client)
	require.NoError(t, err)
	_, _ = p.try() // it fails, because the source has a late commit
	describe := kmsg.DescribeConfigsRequest{Resources: []kmsg.DescribeConfigsRequestResource{
		{ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: "workers", ConfigNames: []string{"share.auto.offset.reset"}},
	}}
	configs, err := describe.RequestWith(t.Context(), target.Client)
	require.NoError(t, err)
	require.Equal(t, "unread", *configs.Resources[0].Configs[0].Value)
	moveShareGroup(t, target, 7)
}

func TestPromotionFencesTheDeletionOfAShareGroupsOffsets(t *testing.T) {
	t.Parallel()
	deletions := make(chan kmsg.DeleteShareGroupOffsetsRequest, 1)
	target := startTarget(t, editing("tap", func(req *kmsg.DeleteShareGroupOffsetsRequest, _ *kmsg.DeleteShareGroupOffsetsResponse) {
		var copied kmsg.DeleteShareGroupOffsetsRequest
		assert.NoError(t, copied.ReadFrom(req.AppendTo(nil)))
		select {
		case deletions <- copied:
		default:
		}
	}))
	p := ordersBetween(t, start(t), target).same().inside()
	moveShareGroup(t, p.source, 3)
	stop := p.following()
	migratetest.Await(t, "the copy", func() bool { return shareGroupStart(t, target) == 3 })
	deletion := kmsg.DeleteShareGroupOffsetsRequest{GroupID: "workers", Topics: []kmsg.DeleteShareGroupOffsetsRequestTopic{{Topic: "orders"}}}
	_, err := deletion.RequestWith(t.Context(), p.source.Client)
	require.NoError(t, err)
	migratetest.Await(t, "the deletion", func() bool { return shareGroupStart(t, target) != 3 })
	stop()

	p.mustPromote()
	moveShareGroup(t, target, 7)
	late := <-deletions
	resp, err := late.RequestWith(t.Context(), target.Client)
	require.NoError(t, err)
	require.Equal(t, kerr.InvalidTopicException.Code, resp.Topics[0].ErrorCode)
	require.EqualValues(t, 7, shareGroupStart(t, target))
}

func moveShareGroup(t *testing.T, side *migratetest.Side, offset int64) {
	altered, err := side.Admin.AlterShareGroupOffsets(t.Context(), "workers", kadm.Offsets{"orders": {0: {Topic: "orders", At: offset}}})
	require.NoError(t, errors.Join(err, altered.Error()))
}

func shareGroupStart(t *testing.T, side *migratetest.Side) int64 {
	described, err := side.Admin.DescribeShareGroupOffsets(t.Context(), "workers")
	require.NoError(t, err)
	return described["workers"].Offsets["orders"][0].StartOffset
}

// raisingEpochs makes a gateway's metadata show later leader epochs, as after a restart.
func raisingEpochs(by *atomic.Int32) gatewaytest.Option {
	return plugin.New("epochs", plugin.Around(func(ctx context.Context, _ handler.Call, _ *kmsg.MetadataRequest,
		next plugin.Next[*kmsg.MetadataResponse],
	) (*kmsg.MetadataResponse, error) {
		resp, err := next(ctx)
		if err != nil {
			return nil, err
		}
		for _, topic := range resp.Topics {
			for i := range topic.Partitions {
				topic.Partitions[i].LeaderEpoch += by.Load()
			}
		}
		return resp, nil
	}))
}

func TestConsumerWithALaterEpochOfTheSource(t *testing.T) {
	t.Parallel()
	var by atomic.Int32
	p := ordersBetween(t, start(t, raisingEpochs(&by)), startTarget(t)).same()
	epochOn := func(side *migratetest.Side) int32 {
		resp, err := kmsg.NewPtrMetadataRequest().RequestWith(t.Context(), side.Client.SeedBrokers()[0])
		require.NoError(t, err)
		for _, topic := range resp.Topics {
			if *topic.Topic == "orders" {
				return topic.Partitions[0].LeaderEpoch
			}
		}
		return -1
	}
	p.run()
	// Only the surveys see the later epoch, because the log does not have it.
	raise := func(to int32) {
		by.Store(to - epochOn(p.source) + by.Load())
		require.Empty(t, p.run().Findings)
	}
	epoch := epochOn(p.target) + 1800
	raise(epoch)
	raised := epochOn(p.target)
	require.Greater(t, raised, epoch, "Java ignores metadata with an earlier epoch")
	raise(epoch)
	require.Equal(t, raised, epochOn(p.target), "each new epoch interrupts the consumers")

	resume := func() {
		at := map[string]map[int32]kgo.Offset{"orders": {0: kgo.NewOffset().At(7).WithEpoch(epoch)}}
		fetches := p.target.NewClient(t, kgo.ConsumePartitions(at)).PollFetches(t.Context())
		require.NoError(t, fetches.Err())
		require.EqualValues(t, 7, fetches.Records()[0].Offset)
	}
	resume()

	by.Add(1 << 20)
	require.Contains(t, text(p.run().Findings), "clock")
	require.Equal(t, raised, epochOn(p.target))
	p.mustPromote()
	resume()
}
