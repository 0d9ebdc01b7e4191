package iggy

import (
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
	"github.com/iggykafka/gateway/core/record/recordtest"
	"github.com/iggykafka/gateway/internal/format"
)

// backup copies the data of the stopped real server. Each restore takes a minute.
func (b *box) backup() (backend.Backend, func() backend.Backend) {
	data, saved := b.server.(*iggytest.Process).Data(), b.TempDir()
	offline := func(from, to string) backend.Backend {
		b.close()
		b.server.Stop()
		require.NoError(b, os.RemoveAll(to))
		require.NoError(b, os.CopyFS(to, os.DirFS(from)))
		b.server.Start()
		return b.open()
	}
	return offline(data, saved), func() backend.Backend {
		b.ahead += time.Minute
		return offline(saved, data)
	}
}

func (f *writerFakes) epochEnd(index, epoch int32) backend.EpochEnd {
	end, err := f.EpochEnd(f.Context(), backend.Partition{Topic: f.topic.ID, Index: index}, epoch)
	require.NoError(f, err)
	return end
}

// lose has the server forget the messages from an offset on, as after its restart.
func (f *writerFakes) lose(index uint32, from int64) {
	f.records.change(index, func(l *fakeLog) { l.last = from - 1 })
	f.writes.writing.Lock()
	defer f.writes.writing.Unlock()
	f.writes.connections++
}

func TestAcceptedTruncationRaisesTheEpoch(t *testing.T) {
	t.Parallel()
	f := newLogToCut(t)
	f.lose(0, 2)
	_, err := f.part(0).askEnd(t.Context())
	require.NoError(t, err)
	raised := f.LeaderEpoch(f.topic.ID)
	require.Positive(t, raised)
	require.Equal(t, stored(2), f.append(0, recordtest.Values("x", "y", "z")))
	require.Equal(t, backend.EpochEnd{Offset: 2}, f.epochEnd(0, 0))

	f.again()
	require.Greater(t, f.LeaderEpoch(f.topic.ID), raised)
	require.Equal(t, backend.EpochEnd{Offset: 2}, f.epochEnd(0, 0))
	require.Equal(t, backend.EpochEnd{Epoch: raised, Offset: 5}, f.epochEnd(0, raised))
}

// The start has raised the epoch already, and nobody has read in it.
func TestTailLostWhileStopped(t *testing.T) {
	t.Parallel()
	f := newLogToCut(t)
	f.again()
	f.lose(0, 2)
	epoch := f.LeaderEpoch(f.topic.ID)
	require.Equal(t, stored(2), f.append(0, recordtest.Values("x", "y", "z")))
	require.Equal(t, epoch, f.LeaderEpoch(f.topic.ID))
	require.Equal(t, backend.EpochEnd{Offset: 2}, f.epochEnd(0, 0))
}

func TestOnlyGrownPartitionsStoreAHistory(t *testing.T) {
	t.Parallel()
	f := newWriterFakes(t, 3)
	f.again()
	for index := range int32(3) {
		require.Equal(t, backend.EpochEnd{}, f.epochEnd(index, 0))
	}
	require.Zero(t, f.ledger.keys(keyHistory))
	require.Equal(t, stored(0), f.append(0, recordtest.Values("a")))
	require.Equal(t, 1, f.ledger.keys(keyHistory), "stored before the write")
	f.sawEnd(f.part(1), 7) // a native client has written
	f.lastEnds()
	require.Equal(t, 2, f.ledger.keys(keyHistory))
	require.NoError(t, f.DeleteTopic(t.Context(), f.topic.ID))
	require.Zero(t, f.ledger.keys(keyHistory))
}

func TestHistoryIsTrimmed(t *testing.T) {
	t.Parallel()
	var h history
	for i := range int32(100) {
		h = h.begin(i+1, int64(i)*10)
	}
	require.Equal(t, h[100-maxHistory:], h.trim(0))
	require.Equal(t, history{{99, 980}, {100, 990}}, h.trim(989))
	require.Equal(t, history{{100, 990}}, h.trim(990))
	require.Equal(t, history{{1, 0}, {2, 10}, {101, 20}}, h.begin(101, 20), "after a truncation")
	require.Equal(t, epochStart{3, 20}, h[2], "the old history is unchanged")
}

// storedHistory is version 1 of the format. Later releases must read these bytes.
const storedHistory = "\x01" + "\x00\x00\x00\x07\x00\x00\x00\x00\x00\x00\x00\x00" + "\x03\xb9\xac\xa0\x00\x00\x00\x01\x00\x00\x00\x02"

func TestHistoryFormat(t *testing.T) {
	t.Parallel()
	h, err := decodeHistory([]byte(storedHistory))
	require.NoError(t, err)
	require.Equal(t, history{{7, 0}, {62_500_000, 1<<32 + 2}}, h)
	for _, key := range []string{keyEpoch, partitionKey(keyHistory, backend.Partition{})} {
		require.NoError(t, checkFormat(key, []byte(storedHistory)))
		require.ErrorIs(t, checkFormat(key, []byte{2}), format.ErrNewer)
	}
}

func FuzzDecodeHistory(f *testing.F) {
	for _, seed := range []string{"", "\x01", storedHistory, storedHistory[:20], storedHistory + storedHistory[1:]} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		if h, err := decodeHistory(b); err == nil {
			require.Equal(t, b, h.encode())
			for _, e := range h {
				require.Equal(t, e.epoch, h.at(e.offset))
			}
		}
	})
}
