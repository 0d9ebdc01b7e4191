package doctor

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestLeaders(t *testing.T) {
	t.Parallel()
	brokers := []kmsg.MetadataResponseBroker{{NodeID: 1, Host: "a", Port: 9092}, {NodeID: 2, Host: "b", Port: 9092}}
	check := func(listed int, ids ...int32) Report {
		topic := kmsg.MetadataResponseTopic{Topic: new("orders")}
		for i, id := range ids {
			topic.Partitions = append(topic.Partitions, kmsg.MetadataResponseTopicPartition{Partition: int32(i), Leader: id})
		}
		return leaders(&kmsg.MetadataResponse{Brokers: brokers[:listed], ControllerID: 2, Topics: []kmsg.MetadataResponseTopic{topic}})
	}
	require.Empty(t, check(1, 1, 1))
	require.Equal(t, Report{
		ok("leaders", "every partition has a leader"),
		ok("leaders", "node 1 at a:9092 leads 2 partitions"), ok("leaders", "node 2 at b:9092, the controller, leads 1 partition"),
	}, check(2, 1, 2, 1))
	r := check(1, 1, -1, 2)
	require.False(t, r.Healthy())
	require.Equal(t, "2 partitions have no leader: orders/1, orders/2", r[0].Text)

	require.Empty(t, sharedAddresses(brokers))
	brokers[1].Host = "a"
	require.Equal(t, "nodes 1 and 2 both send clients to a:9092", sharedAddresses(brokers)[0].Text)
}
