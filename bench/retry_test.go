package main

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/app/gatewaytest"
	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/plugin"
)

// refusal returns a response that has only an error code, or nil for an API that these tests let through.
func refusal(req kmsg.Request, partitionError *kerr.Error) kmsg.Response {
	resp := req.ResponseKind()
	switch r := resp.(type) {
	case *kmsg.CreateTopicsResponse:
		r.Topics = []kmsg.CreateTopicsResponseTopic{{Topic: req.(*kmsg.CreateTopicsRequest).Topics[0].Topic, ErrorCode: kerr.RequestTimedOut.Code}}
	case *kmsg.ProduceResponse:
		topic := req.(*kmsg.ProduceRequest).Topics[0]
		r.Topics = []kmsg.ProduceResponseTopic{{Topic: topic.Topic}}
		for _, p := range topic.Partitions {
			r.Topics[0].Partitions = append(r.Topics[0].Partitions, kmsg.ProduceResponseTopicPartition{Partition: p.Partition, ErrorCode: partitionError.Code})
		}
	case *kmsg.FetchResponse:
		topic := req.(*kmsg.FetchRequest).Topics[0]
		r.Topics = []kmsg.FetchResponseTopic{{Topic: topic.Topic,
			Partitions: []kmsg.FetchResponseTopicPartition{{Partition: topic.Partitions[0].Partition, ErrorCode: partitionError.Code}}}}
	default:
		return nil
	}
	return resp
}

// startRefusing starts a gateway that refuses the requests that refuse selects.
func startRefusing(t *testing.T, partitionError *kerr.Error, refuse func(kmsg.Request) bool) *target {
	middleware := plugin.AroundAll(func(ctx context.Context, _ handler.Call, req kmsg.Request, next plugin.Next[kmsg.Response]) (kmsg.Response, error) {
		if refuse(req) {
			if resp := refusal(req, partitionError); resp != nil {
				return resp, nil
			}
		}
		return next(ctx)
	})
	return &target{name: "A", addr: gatewaytest.Start(t, plugin.New("refuse", middleware))}
}

// writeAndReadPrepared sends a small load through the prepared client.
func writeAndReadPrepared(t *testing.T, on *target) error {
	w := workload{size: 100, batch: 1000, acks: acksAll}
	_, _, err := writeAndRead(t.Context(), on, options{partition: 2, clients: 1}, preparedClient{}, w, 200)
	return err
}

func TestThroughputRetriesRetriableErrors(t *testing.T) {
	var seen sync.Map
	on := startRefusing(t, kerr.NotLeaderForPartition, func(req kmsg.Request) bool {
		_, again := seen.LoadOrStore(req.Key(), true)
		return !again
	})
	require.NoError(t, writeAndReadPrepared(t, on))
}

func TestPreparedClientReportsOtherErrors(t *testing.T) {
	for _, api := range []kmsg.Key{kmsg.Produce, kmsg.Fetch} {
		on := startRefusing(t, kerr.TopicAuthorizationFailed, func(req kmsg.Request) bool { return req.Key() == api.Int16() })
		require.ErrorIs(t, writeAndReadPrepared(t, on), kerr.TopicAuthorizationFailed)
	}
}

func TestRetryGivesUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		failing := func() error { return kerr.NotCoordinator }
		require.ErrorContains(t, retry(t.Context(), failing), "still failing after 3m0s: NOT_COORDINATOR")
		interrupted, cancel := context.WithCancel(t.Context())
		cancel()
		require.ErrorIs(t, retry(interrupted, failing), context.Canceled)
	})
}
