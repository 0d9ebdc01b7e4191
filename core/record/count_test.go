package record_test

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/record"
	"github.com/iggykafka/gateway/core/record/recordtest"
)

// Count agrees with Parse on any bytes.
func FuzzCount(f *testing.F) {
	two, three := recordtest.Values("a", "b").Bytes(), recordtest.Values("a", "b", "c").Compressed(record.Gzip).Bytes()
	marker := recordtest.Values("m")
	marker.Attributes |= 0x20
	for _, seed := range [][]byte{nil, two, slices.Concat(two, three), slices.Concat(two, three[:len(three)-1]), slices.Concat(marker.Bytes(), two), make([]byte, 100)} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, raw []byte) {
		var want int64
		for b, rest, err := record.Parse(raw); err == nil; b, rest, err = record.Parse(rest) {
			if !b.Control() {
				want += int64(max(b.Count, 0))
			}
		}
		require.Equal(t, want, record.Count(raw))
	})
}
