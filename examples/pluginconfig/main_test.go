package main

import (
	"crypto/hmac"
	"crypto/sha256"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/iggykafka/gateway/app/gatewaytest"
	"github.com/iggykafka/gateway/core/pluginconfig"
)

func TestSign(t *testing.T) {
	const key = "0123456789abcdef"
	addr := gatewaytest.Start(t, sign, pluginconfig.Override(func(s *settings) { s.Key, s.Topics = key, []string{"orders"} }))
	mac := hmac.New(sha256.New, []byte(key))
	mac.Write([]byte("hello"))

	for topic, want := range map[string][]kgo.RecordHeader{"orders": {{Key: "signature", Value: mac.Sum(nil)}}, "other": nil} {
		client, err := kgo.NewClient(kgo.SeedBrokers(addr), kgo.AllowAutoTopicCreation())
		require.NoError(t, err)
		defer client.Close()
		require.NoError(t, client.ProduceSync(t.Context(), &kgo.Record{Topic: topic, Value: []byte("hello")}).FirstErr())
		client.AddConsumeTopics(topic)
		fetches := client.PollFetches(t.Context())
		require.NoError(t, fetches.Err())
		require.ElementsMatch(t, want, fetches.Records()[0].Headers)
	}
}
