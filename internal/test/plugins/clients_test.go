package plugins

import (
	"testing"
	"time"

	"github.com/IBM/sarama"
	"github.com/stretchr/testify/require"
)

// Sarama has its own logic for batches without records, and for gaps at a batch's end.
func TestSaramaAdvancesPastRejectedRecords(t *testing.T) {
	addr := hidingTopic(t)
	for _, fetchBytes := range []int32{1, 1 << 20} {
		config := sarama.NewConfig()
		config.Consumer.Fetch.Default, config.Consumer.MaxWaitTime = fetchBytes, 100*time.Millisecond
		consumer, err := sarama.NewConsumer([]string{addr}, config)
		require.NoError(t, err)
		partition, err := consumer.ConsumePartition("t", 0, sarama.OffsetOldest)
		require.NoError(t, err)
		for _, want := range []int64{3, 8} {
			select {
			case m := <-partition.Messages():
				require.Equal(t, want, m.Offset)
			case <-time.After(timeout):
				t.Fatalf("the consumer did not reach offset %d", want)
			}
		}
		require.NoError(t, partition.Close())
		require.NoError(t, consumer.Close())
	}
}
