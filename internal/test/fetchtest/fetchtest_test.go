package fetchtest_test

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/iggykafka/gateway/core/record"
	"github.com/iggykafka/gateway/internal/storage/gapmarker"
	"github.com/iggykafka/gateway/internal/test/fetchtest"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func TestRecordWithinAnEarlierBatchIsDelivered(t *testing.T) {
	t.Parallel()
	batches := slices.Concat(
		gapmarker.AppendPlaceholder(nil, 5, 9),
		gapmarker.AppendPlaceholder(nil, 10, 14),
		record.Marker{ProducerID: 7}.AppendBatch(nil, 15, -1),
	)
	records, err := fetchtest.Records(batches, 5)
	require.NoError(t, err)
	require.Len(t, records, 1)
	require.EqualValues(t, 9, records[0].Offset)
}
