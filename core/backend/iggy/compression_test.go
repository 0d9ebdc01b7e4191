package iggy

import (
	"fmt"
	"math/rand/v2"
	"testing"

	iggcon "github.com/apache/iggy/foreign/go/contracts"
	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
	"github.com/iggykafka/gateway/core/record"
	"github.com/iggykafka/gateway/core/record/recordtest"
)

func orders(n int) []string {
	r := rand.New(rand.NewPCG(1, 2))
	all := make([]string, n)
	for i := range all {
		all[i] = fmt.Sprintf(`{"id":%d,"customer":"customer-%d","status":"shipped","currency":"EUR","amount":%d}`, i, r.IntN(1000), r.IntN(100_000))
	}
	return all
}

// readCodecs reads a whole log. It returns the codec of each run of batches, and their bytes.
func (b *box) readCodecs(id backend.Partition) (codecs []record.Codec, size int) {
	for at := int64(0); ; {
		got, bounds, err := b.read(id, at, 1<<20)
		require.NoError(b, err)
		if at == bounds.End {
			return codecs, size
		}
		for size += len(got); len(got) > 0; {
			batch, rest, err := record.Parse(got)
			require.NoError(b, err)
			if n := len(codecs); n == 0 || codecs[n-1] != batch.Codec() {
				codecs = append(codecs, batch.Codec())
			}
			at, got = batch.LastOffset()+1, rest
		}
	}
}

func TestFetchCompression(t *testing.T) {
	t.Parallel()
	iggytest.Each(t, func(t *testing.T, start iggytest.Start) {
		t.Parallel()
		b := newBox(t, start(t, iggytest.NoFsync()), func(c *Config) { c.CacheBytes = 0 })
		id, at := b.topic("mixed")
		sent := orders(20)
		b.native(at, natives(sent...)...)
		produced := []record.Codec{record.Gzip, record.Snappy, record.None, record.LZ4, record.Zstd}
		for _, codec := range produced {
			b.produce(id, recordtest.Values(sent...).Compressed(codec))
		}
		codecs, _ := b.readCodecs(id)
		require.Equal(t, append([]record.Codec{record.None}, produced...), codecs, "by default, each keeps its codec")

		polled, err := b.store.server.Poll(t.Context(), at, 0, iggcon.OffsetPollingStrategy(0), 1000)
		require.NoError(t, err)
		consumed := values(b.consume(id, 0, 1<<20))
		require.Len(t, polled.Messages, 6*len(sent))
		for i, m := range polled.Messages {
			require.Equal(t, sent[i%len(sent)], string(m.Payload), "native clients get plain payloads")
			require.Equal(t, sent[i%len(sent)], consumed[i])
		}

		for name, want := range map[string]record.Codec{"none": record.None, "lz4": record.LZ4} {
			b.cfg.FetchCompression = name
			b.reopen()
			codecs, _ := b.readCodecs(id)
			require.Equal(t, []record.Codec{want}, codecs, name)
		}
	})
}

// A Kafka broker returns the producer's bytes.
func TestConsumersGetAboutTheProducersBytes(t *testing.T) {
	t.Parallel()
	b := newBox(t, iggytest.StandIn(t), func(c *Config) { c.CacheBytes = 0 })
	for _, codec := range []record.Codec{record.Gzip, record.Snappy, record.LZ4, record.Zstd} {
		id, _ := b.topic(fmt.Sprint("codec-", codec))
		batch := recordtest.Values(orders(2000)...).Compressed(codec)
		b.produce(id, batch)
		_, size := b.readCodecs(id)
		require.LessOrEqual(t, float64(size), 1.2*float64(len(batch.Bytes())), "codec %d", codec)
	}
}
