package kv

import (
	"fmt"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/stretchr/testify/require"
)

func TestScanSkipsOverwrittenValuesAndNoKey(t *testing.T) {
	onMeta(t, WriteUnsynced, func(t *testing.T, b *metaBox) {
		keys := []string{"a", "a\x00", "a\x00\x00", "ab"} // the first ones are direct neighbors
		for version := range 200 {
			for _, key := range keys {
				require.NoError(t, b.Set([]byte(key), fmt.Append(nil, version), Buffered))
			}
			if version == 100 {
				require.NoError(t, b.Flush())
			}
		}
		it, err := b.SyncedIter([]byte("a"))
		require.NoError(t, err)
		defer it.Close()
		var found []string
		for ok := it.First(); ok; ok = it.Next() {
			found = append(found, string(it.Key()))
			require.Equal(t, "199", string(it.Value()))
		}
		require.Equal(t, keys, found)
		require.LessOrEqual(t, it.(iterator).Stats().ForwardStepCount[pebble.InternalIterCall], 2*len(keys))
	})
}
