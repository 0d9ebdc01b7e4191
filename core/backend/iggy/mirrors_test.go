package iggy

import (
	"maps"
	"testing"
	"time"

	iggcon "github.com/apache/iggy/foreign/go/contracts"
	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/catalog"
	"github.com/iggykafka/gateway/core/record"
	"github.com/iggykafka/gateway/core/record/recordtest"
	"github.com/iggykafka/gateway/internal/replication/mirror"
)

// Iggy's cleaner must leave a mirror alone, so the gateway frees the space of what the source has deleted.
func TestDiskSpaceOfAMirror(t *testing.T) {
	t.Parallel()
	iggytest.EachOf(t, []iggytest.Version{iggytest.ClusterVersion()}, func(t *testing.T, start iggytest.Start) {
		const source, step, batches = "cluster/topic", 1000, 50
		b := newBox(t, start(t, iggytest.NoFsync()))
		b.store.opts.keepBytes = 1
		p := b.create("t", mirror.SourceConfig, source, "retention.ms", "50000", "segment.bytes", "1048576")
		topic := func() *catalog.Topic { return b.store.catalog.Cached()[0] }
		b.set(p, "retention.ms", "60000")
		require.True(t, catalog.Unlimited(topic().Retention))

		for i := range int64(batches) {
			batch := recordtest.Values(string(make([]byte, 100_000)))
			batch.BaseOffset = (i+1)*step - 1
			gap, _, err := record.Parse(mirror.AppendGap(nil, i*step, batch.BaseOffset))
			require.NoError(t, err)
			in := backend.Import{Partition: p, Source: source, ExpectedEnd: i * step, Batches: []record.Batch{gap, batch.Batch(t)}, LogStart: (i - 1) * step}
			require.NoError(t, b.store.Import(t.Context(), []backend.Import{in})[0].Err)
		}
		require.Eventually(t, func() bool {
			b.compact()
			first, err := b.store.server.Poll(t.Context(), topic().At, 0, iggcon.FirstPollingStrategy(), 1)
			return err == nil && first.Messages[0].Header.Offset >= batches // of twice as many messages
		}, time.Minute, 10*time.Millisecond)
		b.reopen()
		require.EqualValues(t, (batches-2)*step, b.start(p))
		require.Equal(t, []int64{(batches-1)*step - 1, batches*step - 1}, b.visible(p))

		require.NoError(t, b.store.AlterTopic(t.Context(), p.Topic, func(present map[string]string) (map[string]string, error) {
			after := maps.Clone(present)
			delete(after, mirror.SourceConfig)
			return after, nil
		}))
		require.EqualValues(t, 60000, catalog.RetentionMs(topic().Retention))
	})
}
