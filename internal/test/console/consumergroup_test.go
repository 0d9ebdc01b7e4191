package console

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/app/gatewaytest"
)

func TestConsumerGroupPages(t *testing.T) {
	t.Parallel()
	var url string
	client, err := kgo.NewClient(kgo.SeedBrokers(gatewaytest.Start(t, gatewaytest.Admin(&url))))
	require.NoError(t, err)
	t.Cleanup(client.Close)
	admin := kadm.NewClient(client)
	_, err = admin.CreateTopic(t.Context(), 4, 1, nil, "orders")
	require.NoError(t, err)
	var offsets kadm.Offsets
	offsets.AddOffset("orders", 0, 0, -1)
	require.NoError(t, admin.CommitAllOffsets(t.Context(), "readers", offsets))
	var epoch int32
	for _, member := range []string{"a", "b"} {
		resp, err := (&kmsg.ConsumerGroupHeartbeatRequest{
			Group: "readers", MemberID: member, SubscribedTopicRegex: new("orders|<b>"), Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{},
		}).RequestWith(t.Context(), client)
		require.NoError(t, err)
		require.Zero(t, resp.ErrorCode)
		epoch = resp.MemberEpoch
	}

	require.Regexp(t, `Reconciling</span></td>.*<td class="number">2</td><td class="one">consumer<`, page(t, url+"/console/groups?state=Reconciling"))
	group := page(t, url+"/console/group?name=readers")
	for _, want := range []string{
		"<dt>Type</dt><dd>consumer</dd>", fmt.Sprintf("<dt>Group epoch</dt><dd>%d</dd>", epoch), "uniform", "orders|&lt;b&gt;",
		`<span class="number">0–3</span>`, "Target", `<span class="number">2–3</span>`, "a member joined",
	} {
		require.Contains(t, group, want)
	}
	metrics := page(t, url+"/metrics")
	require.Contains(t, metrics, `kafka_gateway_groups{state="Reconciling"} 1`)
	require.Contains(t, metrics, `kafka_gateway_consumer_lag_records{group="readers",partition="0",topic="orders"} 0`)
}
