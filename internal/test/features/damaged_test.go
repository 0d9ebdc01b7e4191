package features

import (
	"bytes"
	"context"
	"io"
	"io/fs"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/app"
	"github.com/iggykafka/gateway/app/cli"
	"github.com/iggykafka/gateway/app/gatewaytest"
)

// startDamaged starts a gateway whose topic orders has a damaged batch in partition 0, and an intact one in partition 1.
func startDamaged(t *testing.T) (addr string) {
	dir := t.TempDir()
	onDisk := gatewaytest.Config(func(c *app.Config) { c.Storage.Backend, c.Storage.Dir = "embedded", dir })
	t.Run("write", func(t *testing.T) {
		client, err := kgo.NewClient(kgo.SeedBrokers(gatewaytest.Start(t, onDisk)), kgo.DefaultProduceTopic("orders"),
			kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(kgo.NoCompression()))
		require.NoError(t, err)
		defer client.Close()
		_, err = kadm.NewClient(client).CreateTopic(t.Context(), 2, 1, nil, "orders")
		require.NoError(t, err)
		require.NoError(t, client.ProduceSync(t.Context(), kgo.StringRecord("precious"), &kgo.Record{Partition: 1, Value: []byte("healthy")}).FirstErr())
	})
	root, err := os.OpenRoot(dir)
	require.NoError(t, err)
	defer root.Close()
	segments, err := fs.Glob(root.FS(), "topics/*/[01]-*.log")
	require.NoError(t, err)
	require.Len(t, segments, 2)
	for _, name := range segments {
		content, err := root.ReadFile(name)
		require.NoError(t, err)
		require.NoError(t, root.WriteFile(name, bytes.ReplaceAll(content, []byte("precious"), []byte("previous")), 0o600))
	}
	return gatewaytest.Start(t, onDisk)
}

func TestDamagedBatchStaysInItsPartition(t *testing.T) {
	t.Parallel()
	addr := startDamaged(t)
	command := func(line string) error {
		return cli.Run(t.Context(), strings.Fields(line), nil, io.Discard, io.Discard)
	}
	client, err := kgo.NewClient(kgo.SeedBrokers(addr))
	require.NoError(t, err)
	defer client.Close()
	topics, err := kadm.NewClient(client).ListTopics(t.Context(), "orders")
	require.NoError(t, err)

	t.Run("consumers get no error", func(t *testing.T) {
		damaged, healthy := kmsg.NewFetchRequestTopicPartition(), kmsg.NewFetchRequestTopicPartition()
		damaged.PartitionMaxBytes, healthy.PartitionMaxBytes, healthy.Partition = 1<<20, 1<<20, 1
		req := kmsg.NewPtrFetchRequest()
		req.Topics = []kmsg.FetchRequestTopic{{Topic: "orders", TopicID: topics["orders"].ID, Partitions: []kmsg.FetchRequestTopicPartition{damaged, healthy}}}
		resp, err := req.RequestWith(t.Context(), client.SeedBrokers()[0])
		require.NoError(t, err)
		got := resp.Topics[0].Partitions
		require.Zero(t, got[0].ErrorCode)
		require.Empty(t, got[0].RecordBatches)
		require.Contains(t, string(got[1].RecordBatches), "healthy")
	})
	t.Run("share consumers get the other partition", func(t *testing.T) {
		require.NoError(t, command("groups alter workers --set share.auto.offset.reset=earliest -b "+addr))
		worker, err := kgo.NewClient(kgo.SeedBrokers(addr), kgo.ShareGroup("workers"), kgo.ConsumeTopics("orders"))
		require.NoError(t, err)
		defer worker.Close()
		ctx, cancel := context.WithTimeout(t.Context(), pollTimeout)
		defer cancel()
		fetches := worker.PollFetches(ctx)
		require.NoError(t, fetches.Err())
		require.Len(t, fetches.Records(), 1)
		require.Equal(t, "healthy", string(fetches.Records()[0].Value))
	})
	t.Run("consume reports the damage", func(t *testing.T) {
		require.ErrorContains(t, command("consume orders -o :end -b "+addr), "orders/0: KAFKA_STORAGE_ERROR")
		require.ErrorContains(t, command("consume orders --num 2 -b "+addr), "orders/0 cannot be read at offset 0: KAFKA_STORAGE_ERROR")
	})
}
