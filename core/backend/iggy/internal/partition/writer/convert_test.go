package writer

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/v08"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/format"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/part"
	"github.com/iggykafka/gateway/core/record"
	"github.com/iggykafka/gateway/core/record/recordtest"
	"github.com/iggykafka/gateway/internal/test/alloctest"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func keyed(t *testing.T, n int, value string) record.Batch {
	one := recordtest.Record{Key: []byte("key"), Value: []byte(value)}
	return recordtest.New(slices.Repeat([]recordtest.Record{one}, n)...).Compressed(record.Snappy).Batch(t)
}

func TestConvertReusesMemory(t *testing.T) {
	records := &format.Records{Deps: format.Deps{Layout: v08.Layout{}}}
	w := &Writer{Deps: Deps{Shared: NewShared(part.Config{}, nil), Format: records}}
	alloctest.Constant(t, func(n int) func() {
		b := pendingBatch{batch: keyed(t, n, strings.Repeat("v", 100))}
		return func() {
			require.NoError(t, w.encode(t.Context(), &b, b.batch.Bytes, 1<<30))
			b.releaseEncoded()
		}
	})
}
