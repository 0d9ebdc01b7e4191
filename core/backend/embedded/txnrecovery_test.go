package embedded_test

import (
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/record/recordtest"
	"github.com/iggykafka/gateway/internal/test/txntest"
)

// storeCheckpoint takes a checkpoint that survives a crash.
func (b *box) storeCheckpoint() {
	require.NoError(b, b.store.Tick())
	b.store.WriteUnsynced("")
}

// crashAndLoseFrom ends the process, and cuts a log of one segment off before an offset.
func (b *box) crashAndLoseFrom(p backend.Partition, offset int64) {
	size := 0
	for _, batch := range batches(b, b.store, p)[:offset] {
		size += len(batch.Bytes)
	}
	crashWith(b, segmentPath(b, p, "0"), func(data []byte) []byte { return data[:size] })
}

func TestLostTailPutsAnOpenTransactionInDoubt(t *testing.T) {
	t.Parallel()
	for end, want := range map[int64][]string{2: {"open", "plain"}, 1: nil} {
		b := newBox(t, nil, withoutSync())
		p := newTopic(b, "t")
		transact(b, p, recordtest.Values("open").From(7, 0, 0))
		b.reopen()
		put(b, p, recordtest.Values("plain"))
		b.storeCheckpoint()
		logs := watchLog(b)
		b.crashAndLoseFrom(p, end)
		require.Zero(t, txntest.Stable(t, b.store, p).LastStable)
		require.Equal(t, want == nil, logs.FilterMessageSnippet("a transaction is open").Len() == 1)
		mark(b, p, 7, 0, commitMarker)
		require.Equal(t, want, committedValues(b, p))
	}
}

// The offsets of the first loss are used again, so a transaction begins before the first one that the log has had.
func TestOpenTransactionIsFoundAfterASecondLostTail(t *testing.T) {
	t.Parallel()
	b := newBox(t, nil, withoutSync())
	p := newTopic(b, "t")
	putNumbered(b, p, 0, 3)
	transact(b, p, recordtest.Values("lost").From(7, 0, 0))
	b.storeCheckpoint()
	b.crashAndLoseFrom(p, 1)

	transact(b, p, recordtest.Values("open").From(8, 0, 0))
	putNumbered(b, p, 2, 3)
	b.storeCheckpoint()
	b.crashAndLoseFrom(p, 2)
	require.EqualValues(t, 1, txntest.Stable(t, b.store, p).LastStable)
}

func TestProducerStaysFencedInALogThatEndsBeforeItsRewindPoint(t *testing.T) {
	t.Parallel()
	b := newBox(t, nil, withoutSync())
	p := newTopic(b, "t", "segment.ms", "9223372036854775807") // the marker is much younger than the records
	transact(b, p, recordtest.Values("committed").From(7, 0, 0))
	mark(b, p, 7, 5, commitMarker)
	putNumbered(b, p, 2, 4)
	b.reopen()
	b.crashAndLoseFrom(p, 3)
	requireFenced(b, p, 7, 4)
}

// The metadata of the copy has forgotten an aborted transaction, whose records its older files still have.
func TestCopyWithOlderFilesCommitsNoAbortedRecord(t *testing.T) {
	t.Parallel()
	for _, policy := range []string{"delete", "compact"} {
		live, at, p := newCompactBox(t, withoutSync(), "cleanup.policy", policy, "retention.ms", "5000")
		transact(live, p, pairs(at.ms(), "a=aborted").From(7, 0, 0))
		mark(live, p, 7, 0, abortMarker)
		files := contents(t, live.fs, "/data/topics")
		at.add(48 * time.Hour)
		for range 2 {
			compactAll(live, at, p)
		}
		live.store.Retain()
		require.NoError(t, live.store.Tick())
		require.Empty(t, txntest.Stable(t, live.store, p).Aborted, policy)
		live.close()

		b := restore(t, live, contents(t, live.fs, "/data/meta"), files)
		require.Len(t, txntest.Stable(t, b.store, p).Aborted, 1, policy)
	}
}

func TestMissingSegmentPutsOnlyEarlierTransactionsInDoubt(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) { // no checkpoint is taken in the background
		b, at, p := newCompactBox(t, withoutSync())
		transact(b, p, pairs(at.ms(), "a=aborted").From(7, 0, 0))
		roll(at)
		mark(b, p, 7, 0, abortMarker)
		roll(at)
		transact(b, p, pairs(at.ms(), "b=committed").From(8, 0, 0))
		roll(at)
		put(b, p, pairs(at.ms(), "c=plain"))
		b.fs = crashed(b.fs.(*vfs.MemFS), 100, 1)
		b.close()
		require.NoError(t, b.fs.Remove(segmentPath(b, p, "1")))
		b.open()
		mark(b, p, 7, 0, commitMarker)
		mark(b, p, 8, 0, commitMarker)
		require.Equal(t, []string{"committed", "plain"}, committedValues(b, p))
	})
}

// A partition that had skipped a transactional batch would show its records as committed.
func TestRecoveryOfTransactionsIgnoresNoFailedRead(t *testing.T) {
	t.Parallel()
	for name, lostBytes := range map[string]int{"the log is ahead of the index": 0, "the index is ahead of the log": 1000} {
		onVolume(t, name, false, func(t *testing.T, v *volumeBox) {
			p := newTopic(v.box, "t")
			transact(v.box, p, recordtest.Values("open").From(7, 0, 0))
			putNumbered(v.box, p, 1, 2)
			if lostBytes > 0 {
				v.storeCheckpoint()
			}
			v.halt()
			edit(t, v.fs, segmentPath(v.box, p, "0"), func(data []byte) []byte { return data[:len(data)-lostBytes] })
			stopped := v.disk.Copy()
			for failing := int32(1); ; failing++ {
				v.crash()
				v.disk = stopped.Copy()
				var count atomic.Int32
				v.inject(func(op errorfs.Op) error {
					if op.Kind == errorfs.OpFileReadAt && strings.Contains(op.Path, "topics") && count.Add(1) == failing {
						return syscall.EIO
					}
					return nil
				})
				v.start()
				stable, err := v.store.Stable(t.Context(), p)
				if count.Load() < failing {
					require.NoError(t, err)
					require.Zero(t, stable.LastStable)
					return
				}
				require.ErrorIs(t, err, syscall.EIO, "read %d", failing)
			}
		})
	}
}

// The damaged batch could have been the marker, unless the index has seen it.
func TestDamagePutsATransactionInDoubtOnlyBeyondTheCheckpoint(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) { // no checkpoint is taken in the background
		for checkpoint, committed := range map[int64]bool{1: false, 2: true} {
			b := newBox(t, nil, withoutSync())
			p := newTopic(b, "t")
			transact(b, p, recordtest.Values("open").From(7, 0, 0))
			putNumbered(b, p, 1, checkpoint)
			b.storeCheckpoint()
			putNumbered(b, p, checkpoint, 3)
			crashWith(b, segmentPath(b, p, "0"), flipAt(500))
			mark(b, p, 7, 0, commitMarker)
			require.Equal(t, committed, len(txntest.Stable(t, b.store, p).Aborted) == 0)
		}
	})
}

func TestRecoveryOfTransactionsBeginsAtAnIndexEntry(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) { // no checkpoint is taken in the background
		b := newBox(t, nil, withoutSync())
		p := newTopic(b, "t")
		transact(b, p, recordtest.Values("a", "b").From(7, 0, 0))
		b.storeCheckpoint()
		require.NoError(t, b.store.Corrupt(p, "index"))
		transact(b, p, recordtest.Values("c").From(7, 0, 2))
		b.kill()
		require.ErrorIs(t, errorOf(b.store.Stable(t.Context(), p)), backend.ErrStorage)
	})
}

func TestMalformedTransactionsOfAnEarlierReleaseRefuseToStart(t *testing.T) {
	t.Parallel()
	onVolume(t, "the list of producers", false, func(t *testing.T, v *volumeBox) {
		require.NoError(t, v.store.SetMetadata("y"+unknownPartition, "\x01\xff"))
		require.NoError(t, v.store.ActAsEarlierRelease())
		v.halt()
		require.ErrorContains(t, v.tryAndClose(), "cannot be read")
	})
}
