package main

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/app/gatewaytest"
)

func TestTopicsHaveSixPartitionsOrMore(t *testing.T) {
	client, err := kgo.NewClient(kgo.SeedBrokers(gatewaytest.Start(t, partitions)))
	require.NoError(t, err)
	defer client.Close()

	for topic, c := range map[string]struct{ asked, want int32 }{"small": {1, 6}, "large": {8, 8}} {
		_, err := kadm.NewClient(client).CreateTopic(t.Context(), c.asked, 1, nil, topic)
		require.NoError(t, err)
		req := kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: &topic}}}
		resp, err := req.RequestWith(t.Context(), client)
		require.NoError(t, err)
		require.Len(t, resp.Topics[0].Partitions, int(c.want), topic)
	}
}
