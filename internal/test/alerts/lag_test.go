//go:build synctests

package alerts

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/iggykafka/gateway/internal/test/sim"
)

func TestConsumerThatNeverCommits(t *testing.T) {
	evaluate(t, func(t *testing.T, s *scraper) {
		d := sim.Start(t, embedded())
		s.watch(d)
		producer := d.Client(kgo.DefaultProduceTopic(topic))
		defer producer.Close()
		_, err := kadm.NewClient(producer).CreateTopic(t.Context(), 1, 1, nil, topic)
		require.NoError(t, err)
		produce := func() { require.NoError(t, producer.ProduceSync(t.Context(), kgo.StringRecord("one")).FirstErr()) }
		produce()
		consumer := d.Client(kgo.ConsumerGroup("billing"), kgo.ConsumeTopics(topic), kgo.ConsumeResetOffset(kgo.NewOffset().AtEnd()), kgo.DisableAutoCommit())
		defer consumer.Close()
		s.expectNoneSoFar(12 * time.Minute) // it has started at the end, so it has nothing to commit
		produce()
		s.expect(12*time.Minute, "ConsumerNotCommitting")
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		require.NoError(t, consumer.CommitRecords(ctx, consumer.PollFetches(ctx).Records()...))
		s.expect(time.Minute)
	})
}
