package fetch_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/backendtest"
	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/core/handlertest"
	"github.com/iggykafka/gateway/core/record"
	"github.com/iggykafka/gateway/core/record/recordtest"
)

func TestBatchAboveTheQuotaIsSplit(t *testing.T) {
	var values []string
	for i := range 300 {
		values = append(values, fmt.Sprint("value ", i*i*7919))
	}
	const burst = 600
	for _, codec := range []record.Codec{record.None, record.Zstd} {
		s, p := transactionalLog(t)
		sent := recordtest.Values(values...).Compressed(codec).Batch(t)
		require.Greater(t, len(sent.Bytes), burst)
		require.NoError(t, s.Append(t.Context(), []backend.Append{{Partition: p, Batch: sent}})[0].Err)
		var read []string
		for len(read) < len(values) {
			call := handler.Call{Account: &handlertest.Account{Most: burst}}
			part := answerTo(t, t.Context(), call, s, request(ask{"a", 0, int64(len(read)), mib})).Topics[0].Partitions[0].RecordBatches
			require.LessOrEqual(t, len(part), burst)
			b, _, err := record.Parse(part)
			require.NoError(t, err)
			require.True(t, b.ValidCRC())
			for _, r := range backendtest.Records(t, part) {
				require.EqualValues(t, len(read), r.Offset)
				read = append(read, string(r.Value))
			}
			require.EqualValues(t, len(read)-1, b.LastOffset(), "a consumer goes on after the batch's last offset")
		}
		require.Equal(t, values, read)
	}
}

// Some clients never pass a batch without records.
func TestCompactedEndOfASplitBatchIsAGapMarker(t *testing.T) {
	const burst, kept, last = 600, 300, 309
	var b record.Builder
	b.Begin(nil, record.Start{Codec: record.Zstd})
	for i := range int32(kept) {
		b.Add(&record.Record{OffsetDelta: i, Value: fmt.Append(nil, "value ", i*i*7919)})
	}
	compacted, _, err := record.Parse(b.Finish(last))
	require.NoError(t, err)
	require.Greater(t, len(compacted.Bytes), burst)
	s := store("a")
	s.change("a", 0, func(l *partitionLog) { l.batches, l.bounds.End = []record.Batch{compacted}, last+1 })

	call := handler.Call{Account: &handlertest.Account{Most: burst}}
	marker, _, err := record.Parse(answerTo(t, t.Context(), call, s, request(ask{"a", 0, kept, mib})).Topics[0].Partitions[0].RecordBatches)
	require.NoError(t, err)
	require.True(t, marker.Control())
	require.EqualValues(t, last, marker.BaseOffset)
}
