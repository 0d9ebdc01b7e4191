package embedded_test

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/backendtest"
	"github.com/iggykafka/gateway/core/record/recordtest"
	"github.com/iggykafka/gateway/internal/test/txntest"
)

// No client notices that the store drops its producers from memory all the time.
func TestConformAtTheLimitOfProducers(t *testing.T) {
	t.Parallel()
	backendtest.Conform(t, func(t testing.TB) backendtest.Setup {
		b := newBox(t, nil, withoutSync())
		b.producerLimit = 1
		b.reopen()
		return setup(b)
	})
}

// inMemory reports whether the store has producer 7 in memory, by spoiling its key.
func (v *volumeBox) inMemory(p backend.Partition) bool {
	require.NoError(v, v.store.Corrupt(p, "producer"))
	_, guardErr := v.store.GuardAppend(v.Context(), backend.TransactionalWrite{Partition: p, ProducerID: 7})
	got := appendOne(v.store, p, recordtest.Values("x").From(7, 0, 0))
	if !got.Duplicate {
		require.ErrorIs(v, got.Err, backend.ErrStorage)
		require.ErrorIs(v, guardErr, backend.ErrStorage)
	}
	return got.Duplicate
}

func TestProducersHaveALimitInTotal(t *testing.T) {
	t.Parallel()
	fill := func(v *volumeBox) (first backend.Partition) {
		first = newTopic(v.box, "first")
		put(v.box, first, recordtest.Values("x").From(7, 0, 0))
		deleted := newTopic(v.box, "deleted")
		put(v.box, deleted, recordtest.Values("x").From(7, 0, 0))
		require.NoError(v, v.store.DeleteTopic(v.Context(), deleted.Topic))
		put(v.box, newTopic(v.box, "last"), recordtest.Values("x").From(7, 0, 0))
		v.wait(time.Millisecond)
		return first
	}
	for limit, kept := range map[int]bool{3: false, 4: true} {
		onVolume(t, "while the store runs", false, func(t *testing.T, v *volumeBox) {
			v.producerLimit = limit
			v.close()
			v.start()
			require.Equal(t, kept, v.inMemory(fill(v)))
		})
	}
	for limit, kept := range map[int]bool{1: false, 3: true} {
		onVolume(t, "in recovery", false, func(t *testing.T, v *volumeBox) {
			p := fill(v)
			v.crash()
			v.producerLimit = limit
			v.start()
			require.Equal(t, kept, v.inMemory(p))
		})
	}
}

func TestProducerThatCannotExpireIsLogged(t *testing.T) {
	t.Parallel()
	onVolume(t, "corrupt", false, func(t *testing.T, v *volumeBox) {
		require.NoError(t, v.store.Corrupt(newTopic(v.box, "t"), "producer"))
		v.store.Retain()
		require.Equal(t, 1, v.logLines("cannot delete the state of idle producers"))
	})
}

func requireFenced(b *box, p backend.Partition, id int64, epoch int16) {
	b.Helper()
	require.ErrorIs(b, txntest.End(b, b.store, backend.Marker{Partition: p, ProducerID: id, ProducerEpoch: epoch}), backend.ErrInvalidProducerEpoch)
}

func TestFinishedProducersSurviveCrashesAndEarlierReleases(t *testing.T) {
	t.Parallel()
	b := newBox(t, nil, withoutSync())
	p := newTopic(b, "t")
	checkpointAndKill := func() {
		require.NoError(t, b.store.Tick())
		b.store.WriteUnsynced("")
		b.kill()
	}
	mark(b, p, 7, 5, commitMarker)
	checkpointAndKill()
	require.Zero(t, b.store.ListedProducers(p))
	requireFenced(b, p, 7, 4)

	b.reopen()
	require.NoError(t, b.store.ActAsEarlierRelease())
	require.Equal(t, 1, b.store.ListedProducers(p))
	b.kill()
	mark(b, p, 8, 5, commitMarker)
	checkpointAndKill()
	requireFenced(b, p, 7, 4)
	requireFenced(b, p, 8, 4)

	require.NoError(t, b.store.DeleteTopic(t.Context(), p.Topic))
	require.Zero(t, b.store.FinishedKeys())
}

func TestReplayedTransactionKeepsItsCoordinatorEpoch(t *testing.T) {
	t.Parallel()
	b := newBox(t, nil, withoutSync())
	p := newTopic(b, "t")
	require.NoError(t, txntest.End(t, b.store, backend.Marker{Partition: p, ProducerID: 7, CoordinatorEpoch: 3}))
	b.reopen()
	transact(b, p, recordtest.Values("x").From(7, 0, 0))
	b.kill()
	open, err := b.store.OpenTransactions(t.Context())
	require.NoError(t, err)
	require.EqualValues(t, 3, open[0].CoordinatorEpoch)
}

// After a power failure, the coordinator may have lost that epoch too.
func TestEpochOfALostMarkerFencesNobody(t *testing.T) {
	t.Parallel()
	b := newBox(t, nil, withoutSync())
	p := newTopic(b, "t")
	file := segmentPath(b, p, "0")
	mark(b, p, 8, 0, commitMarker)
	size := len(contents(t, b.fs, "/data")[file])
	mark(b, p, 7, 5, commitMarker)
	b.close()
	edit(t, b.fs, file, func(data []byte) []byte { return data[:size] })
	b.open()
	mark(b, p, 7, 4, commitMarker)
}

func TestDeletedTopicLosesOffsetsCommittedAfterAnEarlierDeletion(t *testing.T) {
	t.Parallel()
	b := newBox(t, nil, withoutSync())
	for range 2 {
		p := newTopic(b, "t")
		require.NoError(t, commitAt(b, p, 1))
		require.NoError(t, b.store.DeleteTopic(t.Context(), p.Topic))
		groups, err := b.store.OffsetGroups(t.Context())
		require.NoError(t, err)
		require.Empty(t, groups)
	}
}

func TestFinishedProducerOfANewerReleaseIsRefused(t *testing.T) {
	t.Parallel()
	b := newBox(t, nil, withoutSync())
	p := newTopic(b, "t")
	require.NoError(t, b.store.SetMetadata("z"+string(p.Topic[:])+strings.Repeat("\x00", 12), "\x02"))
	b.close()
	_, err := b.try()
	require.ErrorContains(t, err, `transactional producer of topic "t", partition 0`)
}
