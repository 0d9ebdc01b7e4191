//go:build clients

package failover

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/iggykafka/gateway/app"
	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
)

// A gateway is paused with a send in transit, which reaches Iggy after the takeover.
func TestLateWrite(t *testing.T) {
	t.Parallel()
	iggytest.EachOf(t, []iggytest.Version{iggytest.V08, iggytest.V09, iggytest.V010}, func(t *testing.T, start iggytest.Start) {
		t.Parallel()
		testLateWrite(t, start(t, iggytest.NoFsync()))
	})
}

func testLateWrite(t *testing.T, server iggytest.Server) {
	const topic, late = "orders", "a late write"
	ctx, cancel := context.WithTimeout(t.Context(), timeout)
	defer cancel()
	s := startLinked(t, server, shortLease)
	produce := func(brokers []string, value string) {
		client := newClient(t, brokers, kgo.AllowAutoTopicCreation())
		require.NoError(t, client.ProduceSync(ctx, &kgo.Record{Topic: topic, Value: []byte(value)}).FirstErr())
	}
	produce(s.brokers(), "before")

	former, successor := s.roles()
	caught, result := s.link(former).hold(late), make(chan error, 1)
	once := newClient(t, []string{former.addr}, kgo.DisableIdempotentWrite(), kgo.ProduceRequestTimeout(timeout))
	once.Produce(ctx, &kgo.Record{Topic: topic, Value: []byte(late)}, func(_ *kgo.Record, err error) { result <- err })
	select {
	case <-caught:
	case <-ctx.Done():
		t.Fatal("the gateway did not send the record")
	}
	former.pause()
	successor.awaitActive()
	once.Close() // it would send the record again
	require.Error(t, <-result)
	produce([]string{successor.addr}, "after")

	s.link(former).deliver()
	native := iggytest.NewNative(server, nil)
	defer native.Close()
	await(t, "the late write to reach Iggy", func() bool {
		polled, err := native.Poll(app.DefaultConfig().Iggy.Stream, topic, 0, 0, 10)
		return err == nil && len(polled.Messages) == 3
	})
	former.resume()
	produce(s.brokers(), "last")

	for range 3 {
		consumer := newClient(t, s.brokers(), kgo.ConsumeTopics(topic))
		var values []string
		for len(values) < 3 {
			fetches := consumer.PollFetches(ctx)
			require.NoError(t, ctx.Err())
			fetches.EachRecord(func(r *kgo.Record) { values = append(values, string(r.Value)) })
		}
		require.Equal(t, []string{"before", "after", "last"}, values)
		consumer.Close()
		active, _ := s.roles()
		active.Terminate()
		active.Start()
	}
}
