package partition

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/record"
	"github.com/iggykafka/gateway/core/record/recordtest"
	"github.com/iggykafka/gateway/internal/test/alloctest"
)

func keyed(t *testing.T, n int, value string) record.Batch {
	one := recordtest.Record{Key: []byte("key"), Value: []byte(value)}
	return recordtest.New(slices.Repeat([]recordtest.Record{one}, n)...).Compressed(record.Snappy).Batch(t)
}

func TestConvertReusesMemory(t *testing.T) {
	f := newReaderFakes(t, 1, soleReader)
	alloctest.Constant(t, func(n int) func() {
		b := pending{batch: keyed(t, n, strings.Repeat("v", 100))}
		return func() {
			require.NoError(t, f.Logs.convert(t.Context(), &b, manyBytes))
			b.dropRun()
		}
	})
}
