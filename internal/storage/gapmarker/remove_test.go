package gapmarker_test

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/record"
	"github.com/iggykafka/gateway/core/record/recordtest"
	"github.com/iggykafka/gateway/internal/storage/gapmarker"
)

func TestRemoveEmpty(t *testing.T) {
	a, b := recordtest.Values("a").Bytes(), recordtest.Values("b", "c").Bytes()
	gap, ofProducer := record.AppendEmpty(nil, record.Batch{ProducerID: -1}), record.AppendEmpty(nil, record.Batch{ProducerID: 7})
	for name, c := range map[string]struct{ in, want [][]byte }{
		"no gaps":            {[][]byte{a, b}, [][]byte{a, b}},
		"gaps everywhere":    {[][]byte{gap, a, gap, gap, b, gap}, [][]byte{a, b}},
		"only gaps":          {[][]byte{gap, gap}, [][]byte{gap, gap}},
		"a producer's batch": {[][]byte{a, gap, ofProducer}, [][]byte{a, ofProducer}},
		"a partial batch":    {[][]byte{gap, a, b[:20]}, [][]byte{a, b[:20]}},
	} {
		require.Equal(t, slices.Concat(c.want...), gapmarker.RemoveEmpty(slices.Concat(c.in...)), name)
	}
}
