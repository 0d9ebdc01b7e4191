package fetch_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/record"
	"github.com/iggykafka/gateway/core/record/recordtest"
)

// Version 10 introduced zstd (KIP-110), but Kafka 4.4 sends it to older consumers too.
func TestZstdBelowVersion10(t *testing.T) {
	s, p := transactionalLog(t)
	sent := recordtest.Values("value").Compressed(record.Zstd).Batch(t)
	require.NoError(t, s.Append(t.Context(), []backend.Append{{Partition: p, Batch: sent}})[0].Err)
	req := request(ask{"a", 0, 0, mib})
	req.Version = 9
	got := answer(t, s, req).Topics[0].Partitions[0]
	require.Zero(t, got.ErrorCode)
	batch, _, err := record.Parse(got.RecordBatches)
	require.NoError(t, err)
	require.Equal(t, record.Zstd, batch.Codec())
}
