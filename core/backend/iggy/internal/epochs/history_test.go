package epochs

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/faketest"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/metastore"
	"github.com/iggykafka/gateway/internal/storage/format"
)

func TestHistoryIsTrimmed(t *testing.T) {
	t.Parallel()
	var h History
	for i := range int32(100) {
		h = h.Begin(i+1, int64(i)*10)
	}
	require.Equal(t, h[100-maxHistory:], h.Trim(0))
	require.Equal(t, History{{99, 980}, {100, 990}}, h.Trim(989))
	require.Equal(t, History{{100, 990}}, h.Trim(990))
	require.Equal(t, History{{1, 0}, {2, 10}, {101, 20}}, h.Begin(101, 20), "after a truncation")
	require.Equal(t, Start{3, 20}, h[2], "the old history is unchanged")
}

// storedHistory is version 1 of the format. Later releases must read these bytes.
const storedHistory = "\x01" + "\x00\x00\x00\x07\x00\x00\x00\x00\x00\x00\x00\x00" + "\x03\xb9\xac\xa0\x00\x00\x00\x01\x00\x00\x00\x02"

func TestHistoryFormat(t *testing.T) {
	t.Parallel()
	h, err := DecodeHistory([]byte(storedHistory))
	require.NoError(t, err)
	require.Equal(t, History{{7, 0}, {62_500_000, 1<<32 + 2}}, h)
	for _, key := range []string{metastore.KeyEpoch, metastore.PartitionKey(metastore.KeyHistory, backend.Partition{})} {
		require.NoError(t, openWith(key, []byte(storedHistory)))
		require.ErrorIs(t, openWith(key, []byte{2}), format.ErrNewer)
	}
}

func FuzzDecodeHistory(f *testing.F) {
	for _, seed := range []string{"", "\x01", storedHistory, storedHistory[:20], storedHistory + storedHistory[1:]} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		if h, err := DecodeHistory(b); err == nil {
			require.Equal(t, b, h.Encode())
			for _, e := range h {
				require.Equal(t, e.Epoch, h.At(e.Offset))
			}
		}
	})
}

// openWith opens a metastore that has one value.
func openWith(key string, value []byte) error {
	j := faketest.NewJournal()
	j.Pairs[key] = value
	_, err := metastore.Open(j, time.Second)
	return err
}
