package partition

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/metastore"
	"github.com/iggykafka/gateway/core/record/recordtest"
)

func (f *writerFakes) epochEnd(index, epoch int32) backend.EpochEnd {
	end, err := f.part(index).EpochEnd(f.Context(), epoch)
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
	_, err := f.part(0).log.RefreshEnd(t.Context())
	require.NoError(t, err)
	raised := f.env.Epochs.Of(f.topic.ID)
	require.Positive(t, raised)
	require.Equal(t, storedAt(2), f.append(0, recordtest.Values("x", "y", "z")))
	require.Equal(t, backend.EpochEnd{Offset: 2}, f.epochEnd(0, 0))

	f.again()
	require.Greater(t, f.env.Epochs.Of(f.topic.ID), raised)
	require.Equal(t, backend.EpochEnd{Offset: 2}, f.epochEnd(0, 0))
	require.Equal(t, backend.EpochEnd{Epoch: raised, Offset: 5}, f.epochEnd(0, raised))
}

// The start has raised the epoch already, and nobody has read in it.
func TestTailLostWhileStopped(t *testing.T) {
	t.Parallel()
	f := newLogToCut(t)
	f.again()
	f.lose(0, 2)
	epoch := f.env.Epochs.Of(f.topic.ID)
	require.Equal(t, storedAt(2), f.append(0, recordtest.Values("x", "y", "z")))
	require.Equal(t, epoch, f.env.Epochs.Of(f.topic.ID))
	require.Equal(t, backend.EpochEnd{Offset: 2}, f.epochEnd(0, 0))
}

func TestOnlyGrownPartitionsStoreAHistory(t *testing.T) {
	t.Parallel()
	f := newWriterFakes(t, 3)
	f.again()
	for index := range int32(3) {
		require.Equal(t, backend.EpochEnd{}, f.epochEnd(index, 0))
	}
	require.Zero(t, f.Journal.Keys(metastore.KeyHistory))
	require.Equal(t, storedAt(0), f.append(0, recordtest.Values("a")))
	require.Equal(t, 1, f.Journal.Keys(metastore.KeyHistory), "stored before the write")
	f.part(1).bounds.ObserveDurable(7) // a native client has written
	f.Checkpoint(t.Context())
	require.Equal(t, 2, f.Journal.Keys(metastore.KeyHistory))
	require.NoError(t, f.DeleteTopic(t.Context(), f.topic.ID))
	require.Zero(t, f.Journal.Keys(metastore.KeyHistory))
}
