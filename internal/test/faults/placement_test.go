package faults

import (
	"context"
	"io"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/plugin"
)

// These tests cover where an error goes. internal/clienttest/fixtures compares that with Kafka's library.

var refuseAll = plugin.New("refuse", plugin.AroundAll(
	func(ctx context.Context, call handler.Call, req kmsg.Request, _ plugin.Next[kmsg.Response]) (kmsg.Response, error) {
		return plugin.ErrorResponse[kmsg.Response](ctx, call, req, kerr.NotLeaderForPartition, "")
	}))

func TestAFailedMetadataRequestListsTheBrokers(t *testing.T) {
	t.Parallel()
	byRule := start(t)
	byRule.Add(t, fault{API: "Metadata", Error: injected})
	for _, g := range []*gateway{byRule, start(t, refuseAll)} {
		for _, version := range []int16{0, 12, 13} {
			require.Equal(t, map[string]int16{"a": injectedCode, "b": injectedCode}, g.metadata(t, version, "a", "b"))
		}
	}
}

func TestARequestWithoutAPlaceForItsErrorIsDisconnected(t *testing.T) {
	t.Parallel()
	byRule, byPlugin := start(t), start(t, refuseAll)
	for req, asksForNothing := range map[kmsg.Request]bool{
		&kmsg.MetadataRequest{Version: 0}:        false,
		&kmsg.MetadataRequest{Version: 13}:       false,
		&kmsg.DescribeTopicPartitionsRequest{}:   false,
		&kmsg.DescribeLogDirsRequest{Version: 2}: false,
		&kmsg.ElectLeadersRequest{Version: 0}:    false,
		&kmsg.ShareFetchRequest{Version: 1}:      false,
		&kmsg.DescribeGroupsRequest{}:            true,
		&kmsg.OffsetCommitRequest{Version: 9}:    true,
	} {
		byRule.Add(t, fault{API: kmsg.NameForKey(req.Key()), Error: injected})
		_, err := byRule.dial(t, "client").Call(req)
		require.ErrorIs(t, err, io.EOF, "%T", req)

		_, err = byPlugin.dial(t, "client").Call(req)
		if asksForNothing {
			require.NoError(t, err, "outside a test, the empty response to a %T is true", req)
		} else {
			require.ErrorIs(t, err, io.EOF, "%T", req)
		}
	}
}

func TestAShareSessionOutlastsErrorsThatApplyNothing(t *testing.T) {
	t.Parallel()
	g := start(t)
	jobs, conn := g.create(t, "jobs"), g.dial(t, "client")
	epoch := int32(-1)
	fetch := func(listed ...kmsg.ShareFetchRequestTopicPartition) kmsg.ShareFetchResponseTopicPartition {
		epoch++
		req := &kmsg.ShareFetchRequest{Version: 1, GroupID: new("g"), MemberID: new("m"), ShareSessionEpoch: epoch, MaxBytes: 1 << 20, MaxRecords: 10}
		if len(listed) > 0 {
			req.Topics = []kmsg.ShareFetchRequestTopic{{TopicID: jobs.id, Partitions: listed}}
		}
		resp := call[*kmsg.ShareFetchResponse](t, conn, req)
		require.Zero(t, resp.ErrorCode)
		require.Len(t, resp.Topics, 1)
		return resp.Topics[0].Partitions[0]
	}
	failOnce := func(api string) { g.Add(t, fault{API: api, Error: injected, Times: 1}) }
	require.Zero(t, fetch(kmsg.ShareFetchRequestTopicPartition{}).ErrorCode)
	call[kmsg.Response](t, conn, produceRequest(13, oneRecord, jobs))

	failOnce("ShareFetch")
	failed := fetch()
	require.Equal(t, injectedCode, failed.ErrorCode)
	require.EqualValues(t, -1, failed.CurrentLeader.LeaderID)
	require.Equal(t, []kmsg.ShareFetchResponseTopicPartitionAcquiredRecord{{DeliveryCount: 1}}, fetch().AcquiredRecords)

	failOnce("ShareFetch")
	accept := kmsg.ShareFetchRequestTopicPartition{AcknowledgementBatches: []kmsg.ShareFetchRequestTopicPartitionAcknowledgementBatch{{AcknowledgeTypes: []int8{1}}}}
	require.Equal(t, injectedCode, fetch(accept).AcknowledgeErrorCode)

	failOnce("ShareAcknowledge")
	epoch++
	batches := []kmsg.ShareAcknowledgeRequestTopicPartitionAcknowledgementBatch{{AcknowledgeTypes: []int8{1}}}
	resp := call[*kmsg.ShareAcknowledgeResponse](t, conn, &kmsg.ShareAcknowledgeRequest{
		Version: 1, GroupID: new("g"), MemberID: new("m"), ShareSessionEpoch: epoch,
		Topics: []kmsg.ShareAcknowledgeRequestTopic{{TopicID: jobs.id, Partitions: []kmsg.ShareAcknowledgeRequestTopicPartition{{AcknowledgementBatches: batches}}}},
	})
	require.Equal(t, injectedCode, resp.Topics[0].Partitions[0].ErrorCode)

	release := kmsg.ShareFetchRequestTopicPartition{AcknowledgementBatches: []kmsg.ShareFetchRequestTopicPartitionAcknowledgementBatch{{AcknowledgeTypes: []int8{2}}}}
	again := fetch(release).AcquiredRecords
	if len(again) == 0 { // the release was still being stored
		again = fetch().AcquiredRecords
	}
	require.Equal(t, []kmsg.ShareFetchResponseTopicPartitionAcquiredRecord{{DeliveryCount: 2}}, again, "the record was never accepted")
}
