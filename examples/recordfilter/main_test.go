package main

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/iggykafka/gateway/app/gatewaytest"
)

func TestEmailIsMasked(t *testing.T) {
	addr := gatewaytest.Start(t, mask)
	client, err := kgo.NewClient(kgo.SeedBrokers(addr), kgo.AllowAutoTopicCreation(), kgo.DefaultProduceTopic("customers"))
	require.NoError(t, err)
	defer client.Close()
	require.NoError(t, client.ProduceSync(t.Context(),
		kgo.StringRecord("email: ada@example.com"),
		kgo.StringRecord(`{"id":7,"email":"ada@example.com"}`),
	).FirstErr())

	client.AddConsumeTopics("customers")
	records := client.PollRecords(t.Context(), 1).Records()
	require.Len(t, records, 1)
	require.JSONEq(t, `{"id":7,"email":"***"}`, string(records[0].Value))
	require.EqualValues(t, 1, records[0].Offset, "the first record is left out")
}
