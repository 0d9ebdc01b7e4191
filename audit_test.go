package gateway_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway"
	"github.com/iggykafka/gateway/internal/common/apikey"
)

// notAudited lists the APIs whose requests the dispatcher does not audit, by reason.
var notAudited = map[string]string{
	"only reads": `Fetch ListOffsets OffsetFetch FindCoordinator DescribeGroups ListGroups ApiVersions OffsetForLeaderEpoch
		DescribeACLs DescribeConfigs DescribeLogDirs ListPartitionReassignments DescribeClientQuotas DescribeUserSCRAMCredentials
		DescribeQuorum DescribeCluster DescribeProducers DescribeTransactions ListTransactions ConsumerGroupDescribe
		ListConfigResources DescribeTopicPartitions ShareGroupDescribe StreamsGroupDescribe DescribeShareGroupOffsets`,
	"is the ordinary traffic of clients": `Produce OffsetCommit JoinGroup Heartbeat LeaveGroup SyncGroup SASLHandshake SASLAuthenticate
		InitProducerID AddPartitionsToTxn AddOffsetsToTxn EndTxn TxnOffsetCommit ConsumerGroupHeartbeat GetTelemetrySubscriptions
		PushTelemetry ShareGroupHeartbeat ShareFetch ShareAcknowledge`,
	"changes nothing in a gateway": "AlterReplicaLogDirs UpdateFeatures UnregisterBroker",
	"is audited by its handler":    "Metadata StreamsGroupHeartbeat ImportRecords",
}

func TestEveryAPIIsAuditedOrExempt(t *testing.T) {
	table, _, err := compose(t, gateway.Plugins())
	require.NoError(t, err)
	var exempt, unaudited []string
	for _, names := range notAudited {
		exempt = slices.AppendSeq(exempt, strings.FieldsSeq(names))
	}
	for _, spec := range table.Specs() {
		if !table.Audits(spec.Key) {
			unaudited = append(unaudited, apikey.Name(spec.Key))
		}
	}
	assert.ElementsMatch(t, exempt, unaudited, "describe a new API's changes in core/dispatch/internal/changes, or list it in notAudited")
}
