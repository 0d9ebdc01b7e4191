//go:build synctests

package deploymenttest

import (
	"context"
	"errors"
	"io"
	"reflect"
	"regexp"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"github.com/iggykafka/gateway/app"
	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
	"github.com/iggykafka/gateway/core/guard"
	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/core/security"
	"github.com/iggykafka/gateway/internal/test/sim"
	"github.com/iggykafka/gateway/plugin"
)

// deletions is the middleware of DeleteTopics on one gateway.
type deletions struct {
	handled atomic.Int32
	// before, if set, is called ahead of the handler.
	before func(context.Context, handler.Call) error
}

func (d *deletions) module() sim.Module {
	return plugin.New("deletions", plugin.Around(func(
		ctx context.Context, call handler.Call, _ *kmsg.DeleteTopicsRequest, next plugin.Next[*kmsg.DeleteTopicsResponse],
	) (*kmsg.DeleteTopicsResponse, error) {
		if d.handled.Add(1); d.before != nil {
			if err := d.before(ctx, call); err != nil {
				return nil, err
			}
		}
		return next(ctx)
	}))
}

func deleteTopics(names ...string) *kmsg.DeleteTopicsRequest {
	return &kmsg.DeleteTopicsRequest{Version: 5, TopicNames: names, TimeoutMillis: 60_000}
}

func (n *node) deleteTopic(name string) error {
	n.t.Helper()
	return kerr.ErrorForCode(ask[*kmsg.DeleteTopicsResponse](n, deleteTopics(name)).Topics[0].ErrorCode)
}

func TestControllerHandlesTheRequestOfTheClient(t *testing.T) {
	simulate(t, func(t *testing.T, c *cluster) {
		calls := make(chan handler.Call, 2)
		onMember, onController := new(deletions), &deletions{before: func(_ context.Context, call handler.Call) error {
			calls <- call
			return nil
		}}
		a, b := c.add(onController.module()), c.add(onMember.module())
		p := a.create("t", 1)[0]
		a.create("other", 1)
		c.intercept(b, "control.Fetch", func(ctx context.Context, call *sim.Call) error {
			defer time.Sleep(100 * time.Millisecond)
			return call.Deliver(ctx)
		})
		require.NoError(t, a.set("ends the waiting fetch", "v"))
		client := c.Client(kgo.ClientID("admin"), kgo.SoftwareNameAndVersion("tool", "1"), kgo.SASL(plain.Auth{User: iggytest.Username, Pass: iggytest.Password}.AsMechanism()))
		defer client.Close()
		deleteThrough := func(n *node, name string) {
			request := deleteTopics(name)
			request.Topics = []kmsg.DeleteTopicsRequestTopic{{Topic: &name}}
			response, err := request.RequestWith(t.Context(), client.Broker(int(n.ID)))
			require.NoError(t, err)
			require.Zero(t, response.Topics[0].ErrorCode)
		}
		deleteThrough(b, "t")
		require.Equal(t, backend.NoGateway, b.leader(p).ID, "the gateway has the change when it responds")
		call := receive(t, calls)
		require.Equal(t, []any{"admin", "/" + sim.ClientIP.String(), security.User(iggytest.Username), b.IP.String(), "SASL_PLAINTEXT", "tool"},
			[]any{call.ClientID, call.Host, call.Principal, call.Listener.Host, call.Listener.Protocol, call.Peer.SoftwareName})
		require.NotZero(t, call.Peer.Port)

		deleteThrough(a, "other")
		require.Equal(t, []int32{2, 0}, []int32{onController.handled.Load(), onMember.handled.Load()})
	}, configure(func(c *app.Config) { c.Server.Protocol, c.SASL.Plain.Passwords = "SASL_PLAINTEXT", "iggy" }))
}

func TestQuotasApplyOnTheGatewayOfTheClient(t *testing.T) {
	simulate(t, func(t *testing.T, c *cluster) {
		a, b := c.add(), c.add()
		for _, name := range []string{"a", "b", "c"} {
			a.create(name, 20) // more than the quota's burst
		}
		altered := ask[*kmsg.AlterClientQuotasResponse](b, &kmsg.AlterClientQuotasRequest{Entries: []kmsg.AlterClientQuotasRequestEntry{{
			Entity: []kmsg.AlterClientQuotasRequestEntryEntity{{Type: "client-id", Name: new("sim")}},
			Ops:    []kmsg.AlterClientQuotasRequestEntryOp{{Key: "controller_mutation_rate", Value: 1}},
		}}})
		require.Zero(t, altered.Entries[0].ErrorCode)
		time.Sleep(propagation)
		response := ask[*kmsg.DeleteTopicsResponse](b, deleteTopics("a", "b"))
		require.Equal(t, []int16{kerr.ThrottlingQuotaExceeded.Code}, codes(reflect.ValueOf(*response)))
		require.Positive(t, response.ThrottleMillis)
		require.NoError(t, a.deleteTopic("c"), "the controller's own quota is unused")
	})
}

func TestWithoutAControllerNothingIsHandled(t *testing.T) {
	simulate(t, func(t *testing.T, c *cluster) {
		anywhere := new(deletions)
		_, member, promote := c.withoutController(anywhere.module())
		require.ErrorIs(t, member.deleteTopic("t"), kerr.NotController)
		promote()
		c.fail(member, "scaleout.Forward", sim.ErrRefused)
		require.ErrorIs(t, member.deleteTopic("t"), kerr.NotController)
		require.Zero(t, anywhere.handled.Load())
	})
}

func TestMemberRefusesAForwardedRequest(t *testing.T) {
	simulate(t, func(t *testing.T, c *cluster) {
		anywhere := new(deletions)
		a, b := c.add(anywhere.module()), c.add(anywhere.module())
		delayed := c.take(b, "scaleout.Forward", sim.ErrLost)
		require.ErrorIs(t, b.deleteTopic("t"), kerr.RequestTimedOut, "a lost response is a timeout")
		a.Stop()
		c.controllerIs(b)
		a.start()
		require.ErrorIs(t, receive(t, delayed).Replay(t.Context()), backend.ErrNotController)
		require.Zero(t, anywhere.handled.Load())
	})
}

// A request in flight keeps the controller in its shutdown, where it takes no other.
func TestRequestWaitsForTheNextController(t *testing.T) {
	simulate(t, func(t *testing.T, c *cluster) {
		onNext, onStopping := new(deletions), &deletions{before: func(ctx context.Context, _ handler.Call) error {
			<-ctx.Done()
			return ctx.Err()
		}}
		a, next, member := c.add(onStopping.module()), c.add(onNext.module()), c.add()
		a.create("t", 1)
		inFlight := async(func() error { _, err := member.Call(t.Context(), deleteTopics("other")); return err })
		c.Await("the request", func() bool { return onStopping.handled.Load() == 1 })
		a.Terminate()
		time.Sleep(time.Second)
		defer c.favor(next)()
		require.NoError(t, member.deleteTopic("t"))
		require.Equal(t, []int32{1, 1}, []int32{onStopping.handled.Load(), onNext.handled.Load()})
		_ = receive(t, inFlight) // it is abandoned
	})
}

func TestFailuresOnTheControllerCloseTheConnection(t *testing.T) {
	simulate(t, func(t *testing.T, c *cluster) {
		onController := new(deletions)
		module, budget := provided[*guard.Budget]()
		_, member := c.add(onController.module(), module), c.add()
		for want, before := range map[string]func(context.Context, handler.Call) error{
			"broken":                  func(context.Context, handler.Call) error { return errors.New("broken") },
			"panic: .*bug":            func(context.Context, handler.Call) error { panic("bug") },
			"memory budget exhausted": func(ctx context.Context, call handler.Call) error { return call.Reserve(ctx, 1<<50) },
		} {
			onController.before = before
			_, err := member.Call(t.Context(), deleteTopics("t"))
			require.ErrorIs(t, err, io.EOF)
			time.Sleep(time.Minute) // the log has a rate limit
			require.Regexp(t, "on the controller: .*"+want, member.Warnings())
			require.Zero(t, budget().Stats().Used)
		}
	}, func(s *sim.Spec) { s.Panics = true })
}

func TestClientsChooseLeaders(t *testing.T) {
	simulate(t, func(t *testing.T, c *cluster) {
		_, b, name := c.add(), c.add(), "orders"
		call := func(req kmsg.Request) kmsg.Response { return ask[kmsg.Response](b, req) }
		leaders := func() (ids []int32) {
			for _, p := range call(&kmsg.MetadataRequest{Version: 12, Topics: []kmsg.MetadataRequestTopic{{Topic: &name}}}).(*kmsg.MetadataResponse).Topics[0].Partitions {
				ids = append(ids, p.Leader)
			}
			return ids
		}
		call(&kmsg.CreateTopicsRequest{Version: 7, TimeoutMillis: 60_000, Topics: []kmsg.CreateTopicsRequestTopic{{
			Topic: name, NumPartitions: -1, ReplicationFactor: -1,
			ReplicaAssignment: []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Partition: 1, Replicas: []int32{2}}, {Replicas: []int32{2}}},
		}}})
		require.Equal(t, []int32{2, 2}, leaders())
		call(&kmsg.CreatePartitionsRequest{Version: 3, TimeoutMillis: 60_000, Topics: []kmsg.CreatePartitionsRequestTopic{{
			Topic: name, Count: 4, Assignment: []kmsg.CreatePartitionsRequestTopicAssignment{{Replicas: []int32{1}}, {Replicas: []int32{2}}},
		}}})
		require.Equal(t, []int32{2, 2, 1, 2}, leaders())
		throttled := call(&kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
			ResourceType: kmsg.ConfigResourceTypeBroker, ResourceName: "2",
			Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "leader.replication.throttled.rate", Value: new("1000")}},
		}}}).(*kmsg.IncrementalAlterConfigsResponse)
		require.Zero(t, throttled.Resources[0].ErrorCode, "kafka-reassign-partitions --throttle")
		moved := call(&kmsg.AlterPartitionAssignmentsRequest{TimeoutMillis: 60_000, Topics: []kmsg.AlterPartitionAssignmentsRequestTopic{{
			Topic: name, Partitions: []kmsg.AlterPartitionAssignmentsRequestTopicPartition{
				{Replicas: []int32{1}}, {Partition: 1, Replicas: []int32{1, 2}}, {Partition: 2, Replicas: []int32{2}}, {Partition: 3, Replicas: []int32{3}},
			},
		}}}).(*kmsg.AlterPartitionAssignmentsResponse)
		for i, code := range []int16{0, kerr.InvalidReplicaAssignment.Code, 0, kerr.InvalidReplicaAssignment.Code} {
			require.Equal(t, code, moved.Topics[0].Partitions[i].ErrorCode)
		}
		require.Equal(t, []int32{1, 2, 2, 2}, leaders())
	})
}

// Summed over two gateways, the metrics count everything once. Each console shows all records.
func TestMetricsAndConsolesOfTwoGateways(t *testing.T) {
	simulate(t, func(t *testing.T, c *cluster) {
		a, b, _, _ := c.pair()
		client := c.Client(kgo.TransactionalID("open"), kgo.TransactionTimeout(10*time.Minute), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.DefaultProduceTopic("t"))
		defer client.Close()
		require.NoError(t, client.BeginTransaction())
		require.NoError(t, client.ProduceSync(t.Context(), &kgo.Record{Value: []byte("value-0")}, &kgo.Record{Partition: 1, Value: []byte("value-1")}).FirstErr())
		var offsets kadm.Offsets
		offsets.AddOffset("t", 0, 0, -1)
		offsets.AddOffset("t", 1, 0, -1)
		require.NoError(t, kadm.NewClient(client).CommitAllOffsets(t.Context(), "billing", offsets))

		want := map[string][2]float64{
			"scale_out_controller": {1, 0}, "scale_out_gateways": {2, 0}, "scale_out_led_partitions": {1, 1}, "partitions": {2, 0},
			"consumer_lag_records": {2, 0}, "transactions_open": {1, 0}, "last_stable_offset_lag": {1, 1},
		}
		time.Sleep(time.Minute)
		for i, n := range []*node{a, b} {
			n.page("/metrics") // it begins to measure the lag
			time.Sleep(slack)
			scraped := n.page("/metrics")
			for name, values := range want {
				sum := 0.0
				for _, sample := range regexp.MustCompile(`(?m)^kafka_gateway_`+name+`(?:\{.*\})? (\d+)$`).FindAllStringSubmatch(scraped, -1) {
					value, _ := strconv.ParseFloat(sample[1], 64)
					sum += value
				}
				require.Equal(t, values[i], sum, "%s of %v", name, n)
			}
			require.Equal(t, []float64{1, 0}, []float64{n.metric("role", "active"), n.metric("role", "standby")})
			page := n.page("/console/messages?name=t")
			require.Contains(t, page, "value-0")
			require.Contains(t, page, "value-1")
		}
	}, withAdmin)
}
