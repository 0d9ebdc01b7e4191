package faults

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// These tests cover the rules that fail one partition, or one topic of Metadata.

func (g *gateway) createWithTwoPartitions(t *testing.T, name string) topic {
	created, err := g.admin.CreateTopic(t.Context(), 2, 1, nil, name)
	require.NoError(t, err)
	return topic{name, created.ID}
}

// produceToBoth sends a record to partitions 0 and 1, and returns their error codes.
func (g *gateway) produceToBoth(t *testing.T, version int16, p topic) map[int32]int16 {
	req := produceRequest(version, oneRecord, p)
	req.Topics[0].Partitions = append(req.Topics[0].Partitions, kmsg.ProduceRequestTopicPartition{Partition: 1, Records: oneRecord.Bytes()})
	resp := call[*kmsg.ProduceResponse](t, g.dial(t, "client"), req)
	require.Len(t, resp.Topics, 1)
	require.Len(t, resp.Topics[0].Partitions, 2)
	codes := map[int32]int16{}
	for _, partition := range resp.Topics[0].Partitions {
		codes[partition.Partition] = partition.ErrorCode
	}
	return codes
}

func TestAPartitionRuleFailsOnlyItsPartition(t *testing.T) {
	t.Parallel()
	g := start(t)
	for _, version := range []int16{12, 13} {
		for after, stored := range map[bool][]string{false: nil, true: {"a"}} {
			p := g.createWithTwoPartitions(t, fmt.Sprint(version, "-", after))
			unused := g.Add(t, fault{API: "Produce", Topic: p.name, Partition: new(int32(2)), Close: true})
			g.Add(t, fault{API: "Produce", Topic: p.name, Partition: new(int32(0)), Error: injected, After: after})
			require.Equal(t, map[int32]int16{0: injectedCode, 1: 0}, g.produceToBoth(t, version, p))
			require.Equal(t, stored, g.stored(t, p))
			require.Zero(t, unused.Fired())
		}
	}
}

func TestAPartitionRuleForOffsets(t *testing.T) {
	t.Parallel()
	g := start(t)
	g.createWithTwoPartitions(t, "orders")
	ends, err := g.admin.ListEndOffsets(t.Context(), "orders")
	require.NoError(t, err)
	for _, api := range []string{"ListOffsets", "OffsetCommit"} {
		g.Add(t, fault{API: api, Topic: "orders", Partition: new(int32(1)), Error: "POLICY_VIOLATION"})
	}
	committed, err := g.admin.CommitOffsets(t.Context(), "billing", ends.Offsets())
	require.NoError(t, err)
	require.ErrorIs(t, committed["orders"][1].Err, kerr.PolicyViolation)
	stored, err := g.admin.FetchOffsets(t.Context(), "billing")
	require.NoError(t, err)
	require.Equal(t, []int32{0}, stored.Partitions().Sorted()[0].Partitions)

	ends, err = g.admin.ListEndOffsets(t.Context(), "orders")
	require.NoError(t, err)
	require.Len(t, ends["orders"], 2)
	require.NoError(t, ends["orders"][0].Err)
	require.ErrorIs(t, ends["orders"][1].Err, kerr.PolicyViolation)
}

func TestAPartitionRuleInAFetchSession(t *testing.T) {
	t.Parallel()
	g := start(t)
	for _, version := range []int16{12, 13} {
		p, conn := g.createWithTwoPartitions(t, fmt.Sprint(version)), g.dial(t, "client")
		g.produceToBoth(t, version, p)
		req := fetchRequest(version, p, p)
		req.Topics[1].Partitions[0].Partition = 1
		req.SessionEpoch = 0
		g.Add(t, fault{API: "Fetch", Topic: p.name, Partition: new(int32(1)), Error: injected, Times: 2})
		for _, code := range []int16{injectedCode, injectedCode, 0} {
			resp := call[*kmsg.FetchResponse](t, conn, req)
			require.Len(t, resp.Topics, 1)
			require.Len(t, resp.Topics[0].Partitions, 2)
			for _, partition := range resp.Topics[0].Partitions {
				require.Equal(t, []int16{0, code}[partition.Partition], partition.ErrorCode)
				require.Equal(t, partition.ErrorCode == 0, len(partition.RecordBatches) > 0)
			}
			req.Topics = nil
			req.SessionID = resp.SessionID
			req.SessionEpoch++
		}
	}
}

func TestAnErrorAfterAWriteReplacesOnlyASuccess(t *testing.T) {
	t.Parallel()
	g := start(t)
	p := g.create(t, "orders")
	g.Add(t, fault{API: "Produce", Error: "REQUEST_TIMED_OUT", After: true})
	require.Equal(t, map[int32]int16{0: kerr.RequestTimedOut.Code, 1: kerr.UnknownTopicOrPartition.Code}, g.produceToBoth(t, 13, p))
	require.Equal(t, []string{"a"}, g.stored(t, p))
}

// metadata returns the error code of each topic. Without names, it asks for all.
func (g *gateway) metadata(t *testing.T, version int16, names ...string) map[string]int16 {
	req := &kmsg.MetadataRequest{Version: version, AllowAutoTopicCreation: true}
	for _, name := range names {
		req.Topics = append(req.Topics, kmsg.MetadataRequestTopic{Topic: &name})
	}
	resp := call[*kmsg.MetadataResponse](t, g.dial(t, "client"), req)
	require.Len(t, resp.Brokers, 1)
	require.Zero(t, resp.ErrorCode)
	codes := map[string]int16{}
	for _, listed := range resp.Topics {
		codes[*listed.Topic] = listed.ErrorCode
	}
	require.Len(t, resp.Topics, len(codes))
	return codes
}

func TestAMetadataRuleHidesOnlyItsTopic(t *testing.T) {
	t.Parallel()
	g := start(t)
	secret := g.create(t, "secret")
	g.create(t, "served")
	g.Add(t, fault{API: "Metadata", Topic: "secret", Error: "TOPIC_AUTHORIZATION_FAILED"})
	rule := g.Add(t, fault{API: "Metadata", Topic: "new", Error: "UNKNOWN_TOPIC_OR_PARTITION"})
	denied, unknown := kerr.TopicAuthorizationFailed.Code, kerr.UnknownTopicOrPartition.Code
	for _, version := range []int16{0, 1, 9, 13} {
		require.Equal(t, map[string]int16{"secret": denied, "served": 0}, g.metadata(t, version, "secret", "served", "secret"))
		require.Equal(t, map[string]int16{"secret": denied, "new": unknown}, g.metadata(t, version, "secret", "new"))
		require.Equal(t, map[string]int16{"served": 0}, g.metadata(t, version))
	}
	conn := g.dial(t, "client")
	byID := call[*kmsg.MetadataResponse](t, conn, &kmsg.MetadataRequest{Version: 13, Topics: []kmsg.MetadataRequestTopic{{TopicID: secret.id}}})
	require.Equal(t, secret.id, byID.Topics[0].TopicID)
	require.Equal(t, denied, byID.Topics[0].ErrorCode)
	require.Empty(t, call[*kmsg.MetadataResponse](t, conn, &kmsg.MetadataRequest{Version: 13, Topics: []kmsg.MetadataRequestTopic{}}).Topics)
	rule.Clear()
	require.NotContains(t, g.metadata(t, 13), "new", "no request has created it")
}
