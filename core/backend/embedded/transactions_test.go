package embedded_test

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/record/recordtest"
	"github.com/iggykafka/gateway/internal/test/txntest"
)

// transact appends a transactional batch.
func transact(b *box, p backend.Partition, batch recordtest.Batch) {
	b.Helper()
	require.NoError(b, txntest.Append(b, b.store, p, batch).Err)
}

const commitMarker, abortMarker = true, false

func mark(b *box, p backend.Partition, id int64, epoch int16, commit bool) {
	b.Helper()
	require.NoError(b, txntest.End(b, b.store, backend.Marker{Partition: p, ProducerID: id, ProducerEpoch: epoch, Commit: commit}))
}

func committedValues(b *box, p backend.Partition) []string {
	b.Helper()
	return txntest.Consume(b, b.store, p, 1<<20)
}

func markerOffsets(b *box, p backend.Partition) (offsets []int64) {
	for _, batch := range batches(b, b.store, p) {
		if batch.Control() {
			offsets = append(offsets, batch.BaseOffset)
		}
	}
	return offsets
}

// compactAll seals the active segment with a record of another key, and compacts.
func compactAll(b *box, at *clock, p backend.Partition) {
	roll(at)
	put(b, p, pairs(at.ms(), "other=-"))
	b.store.Compact()
}

func TestCompactionAndTransactions(t *testing.T) {
	t.Parallel()
	b, at, p := newCompactBox(t, withoutSync(), "delete.retention.ms", "60000")
	put(b, p, pairs(at.ms(), "a=old", "b=old"))
	roll(at)
	transact(b, p, pairs(at.ms(), "a=aborted", "b").From(7, 0, 0))
	transact(b, p, pairs(at.ms(), "b=new").From(8, 0, 0))
	compactAll(b, at, p)
	require.Equal(t, []string{"old", "old"}, committedValues(b, p), "undecided records supersede nothing")

	mark(b, p, 7, 0, abortMarker)  // offset 6
	mark(b, p, 8, 0, commitMarker) // offset 7
	at.add(48 * time.Hour)         // the producers expire, so their last batches may go
	compactAll(b, at, p)
	require.Equal(t, []string{"0 a=old", "4 b=new"}, left(t, b.store, p)[:2])
	require.Len(t, txntest.Stable(t, b.store, p).Aborted, 1)

	compactAll(b, at, p) // finds the abort marker without records, and sets its horizon
	require.Empty(t, txntest.Stable(t, b.store, p).Aborted)
	compactAll(b, at, p)
	require.Equal(t, []int64{6, 7}, markerOffsets(b, p))
	at.add(time.Minute)
	compactAll(b, at, p)
	require.Equal(t, []int64{7}, markerOffsets(b, p), "a marker stays as long as its records")
	b.reopen()
	require.Equal(t, 1, b.store.TransactionKeys())
	require.Equal(t, []string{"old", "new", "-", "-"}, committedValues(b, p))
}

// A commit that compaction has relied on survives a power failure.
func TestCompactionSyncsMarkers(t *testing.T) {
	t.Parallel()
	b, at, p := newCompactBox(t, withoutSync())
	put(b, p, pairs(at.ms(), "a=old"))
	transact(b, p, pairs(at.ms(), "a=new").From(7, 0, 0))
	roll(at)
	mark(b, p, 7, 0, commitMarker)
	b.store.Compact()
	b.lose(0)
	require.Equal(t, []string{"new"}, committedValues(b, p))
}

func TestAbortIndexShrinksWithTheLog(t *testing.T) {
	t.Parallel()
	b, at, p := newCompactBox(t, withoutSync(), "cleanup.policy", "delete", "retention.ms", "5000")
	for i := range int32(4) {
		transact(b, p, pairs(at.ms(), "a=1").From(7, 0, i))
		mark(b, p, 7, 0, abortMarker)
		roll(at)
	}
	requireAborted := func(n int) {
		t.Helper()
		require.NoError(t, b.store.Tick())
		require.Len(t, txntest.Stable(t, b.store, p).Aborted, n)
		require.Equal(t, 1+n, b.store.TransactionKeys())
		require.Empty(t, committedValues(b, p))
	}
	requireAborted(4)
	b.store.Retain()
	requireAborted(2)
	_, err := b.store.DeleteRecords(t.Context(), p, 6)
	require.NoError(t, err)
	requireAborted(1)
	require.NoError(t, b.store.DeleteTopic(t.Context(), p.Topic))
	require.Zero(t, b.store.TransactionKeys())
}

func TestOpenTransactionOutlastsProducerExpiry(t *testing.T) {
	t.Parallel()
	b, at, p := newCompactBox(t, withoutSync())
	batch := pairs(at.ms(), "a=1").From(7, 0, 0)
	transact(b, p, batch)
	mark(b, p, 8, 0, commitMarker)
	at.add(48 * time.Hour)
	b.store.Retain()
	b.reopen()
	producers, err := b.store.TransactionalProducers(t.Context(), p)
	require.NoError(t, err)
	require.Equal(t, []backend.TransactionalProducer{
		{Partition: p, ProducerID: 7, CoordinatorEpoch: -1, Since: time.UnixMilli(recordtest.Time)},
	}, producers)
	require.True(t, txntest.Append(t, b.store, p, batch).Duplicate)
}

func TestTransactionEndsOnFullDisk(t *testing.T) {
	t.Parallel()
	disk := newSmallDisk(100 << 20)
	b := boxOn(t, disk)
	p := newTopic(b, "t", "retention.ms", "-1") // the test records are old
	transact(b, p, recordtest.Values("a").From(7, 0, 0))
	disk.setFree(16 << 20)
	require.NoError(t, b.store.Tick())
	require.ErrorIs(t, appendOne(b.store, p, recordtest.Values("b")).Err, backend.ErrStorage)
	mark(b, p, 7, 0, commitMarker)
	require.Equal(t, []string{"a"}, committedValues(b, p))
}

func TestRepairRebuildsTransactions(t *testing.T) {
	t.Parallel()
	b, at, p := newCompactBox(t, withoutSync())
	for i, commit := range []bool{true, false, true, false} {
		transact(b, p, pairs(at.ms(), fmt.Sprintf("%d=%t", i, commit)).From(7, 0, int32(i)))
		mark(b, p, 7, 0, commit)
		if roll(at); i == 2 {
			b.store.Compact()
		}
	}
	transact(b, p, pairs(at.ms(), "a=open").From(7, 0, 4))
	b.close()
	require.NoError(t, b.fs.RemoveAll("/data/meta"))
	repair(b)
	require.Equal(t, []string{"true", "true"}, committedValues(b, p))
	require.EqualValues(t, 8, txntest.Stable(t, b.store, p).LastStable)
}

// A live copy takes meta/ and topics/ at different moments. Whatever they are, consumers of
// the copy get what they got when topics/ was copied, and nothing that was not committed.
func TestLiveBackupWithTransactions(t *testing.T) {
	t.Parallel()
	for _, policy := range []string{"delete", "compact"} {
		t.Run(policy, func(t *testing.T) {
			t.Parallel()
			live, at, p := newCompactBox(t, withoutSync(),
				"cleanup.policy", policy, "retention.ms", "5000", "delete.retention.ms", "0")
			type moment struct {
				meta, topics map[string][]byte
				committed    []string
			}
			var moments []moment
			for round := range int32(6) {
				mark(live, p, 7, 0, round%2 == 0) // ends the transaction of the last round
				transact(live, p, pairs(at.ms(), fmt.Sprintf("%d=%d", round, round)).From(8, 0, round))
				mark(live, p, 8, 0, round%3 == 0)
				roll(at)
				transact(live, p, pairs(at.ms(), fmt.Sprintf("%d=long %d", round, round)).From(7, 0, round))
				live.store.Compact()
				live.store.Retain()
				require.NoError(t, live.store.Tick())
				require.NoError(t, commitAt(live, p, 1))
				moments = append(moments, moment{contents(t, live.fs, "/data/meta"), contents(t, live.fs, "/data/topics"), committedValues(live, p)})
			}
			for i, meta := range moments {
				for j, topics := range moments {
					b := restore(t, live, meta.meta, topics.topics)
					for range 2 {
						got := committedValues(b, p)
						require.Subset(t, got, topics.committed, "meta/ of round %d, topics/ of round %d", i, j)
						require.Subset(t, []string{"0", "3", "long 1", "long 3"}, got, "meta/ of round %d, topics/ of round %d", i, j)
						b.reopen()
					}
					b.close()
				}
			}
		})
	}
}

// The producer keeps its epoch, so only the index or the damage shows that a marker is missing.
func TestLostAbortMarkerCommitsNothing(t *testing.T) {
	t.Parallel()
	for _, last := range []bool{false, true} {
		for _, metadata := range []string{"kept", "rebuilt"} {
			t.Run(fmt.Sprintf("last=%v/%s", last, metadata), func(t *testing.T) {
				t.Parallel()
				b := newBox(t, nil, withoutSync())
				p := newTopic(b, "t")
				file := segmentPath(b, p, "0")
				transact(b, p, recordtest.Values("aborted").From(7, 0, 0))
				mark(b, p, 7, 0, abortMarker)
				markerEnd := len(contents(t, b.fs, "/data")[file])
				var want []string
				if put(b, p, recordtest.Values("plain")); !last {
					transact(b, p, recordtest.Values("committed").From(7, 0, 1))
					mark(b, p, 7, 0, commitMarker)
					want = []string{"committed"}
				}
				b.close()
				edit(t, b.fs, file, func(data []byte) []byte { data[markerEnd-1]++; return data })
				if metadata == "rebuilt" {
					require.NoError(t, b.fs.RemoveAll("/data/meta"))
				}
				repair(b)
				mark(b, p, 7, 0, commitMarker)
				for range 2 {
					require.Equal(t, append([]string{"plain"}, want...), committedValues(b, p))
					b.reopen()
				}
			})
		}
	}
}

func TestMarkerLostWithTheEndOfTheLogKeepsItsOutcome(t *testing.T) {
	t.Parallel()
	for commit, want := range map[bool]string{commitMarker: "first", abortMarker: "second"} {
		b := newBox(t, nil, withoutSync())
		p := newTopic(b, "t")
		file := segmentPath(b, p, "0")
		transact(b, p, recordtest.Values("first").From(7, 0, 0))
		size := len(contents(t, b.fs, "/data")[file])
		mark(b, p, 7, 0, commit)
		b.close()
		edit(t, b.fs, file, func(data []byte) []byte { return data[:size] })
		b.open()
		transact(b, p, recordtest.Values("second").From(7, 0, 1))
		mark(b, p, 7, 0, !commit)
		require.Equal(t, []string{want}, committedValues(b, p))
	}
}

func TestAbortedRecordsWaitForTheSyncOfTheirMarker(t *testing.T) {
	t.Parallel()
	onVolume(t, "sync", true, func(t *testing.T, v *volumeBox) {
		p := newTopic(v.box, "t")
		transact(v.box, p, recordtest.Values("aborted").From(7, 0, 0))
		grown, stop := v.store.Watch([]backend.Partition{p})
		defer stop()
		_, resume := v.hang(isSync)
		marked := make(chan []error)
		go func() { marked <- v.store.WriteMarkers(t.Context(), []backend.Marker{{Partition: p, ProducerID: 7}}) }()
		synctest.Wait()
		during, wokenEarly := txntest.Stable(t, v.store, p), len(grown) > 0
		resume()
		require.NoError(t, (<-marked)[0])

		require.Len(t, during.Aborted, 1, "the marker was written")
		require.Equal(t, []int64{0, 1}, []int64{during.LastStable, during.End})
		require.False(t, wokenEarly)
		require.Len(t, grown, 1, "a waiting fetch wakes")
		require.EqualValues(t, 2, txntest.Stable(t, v.store, p).LastStable)
	})
}
