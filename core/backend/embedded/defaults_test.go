package embedded_test

import (
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/embedded"
	"github.com/iggykafka/gateway/core/record"
)

// withoutSync returns the defaults without storage.sync, where a crash leaves recovery the most to do. The tests of the
// shared log and of durability turn it on.
func withoutSync() embedded.Config {
	cfg := embedded.DefaultConfig()
	cfg.Sync = false
	return cfg
}

func (v *volumeBox) committed(group string, p backend.Partition) int64 {
	offsets, err := v.store.FetchOffsets(v.Context(), group, nil)
	require.NoError(v, err)
	require.Contains(v, offsets, p)
	return offsets[p].Offset
}

func TestDefaultsSurviveAPowerFailure(t *testing.T) {
	onVolume(t, "defaults", embedded.DefaultConfig().Sync, func(t *testing.T, v *volumeBox) {
		p := newTopic(v.box, "t")
		put(v.box, p, smallBatch("first"))
		v.commitOffset("g", p, 1)
		v.powerFailure()
		require.EqualValues(t, 1, v.end(p))
		require.EqualValues(t, 1, v.committed("g", p))
	})
}

func TestCommitBeyondTheEndIsLoweredOnlyAfterAnUnsyncedRun(t *testing.T) {
	for name, test := range map[string]struct {
		sync bool
		want int64
	}{"unsynced": {false, 1}, "synced": {true, 5}} {
		onVolume(t, name, test.sync, func(t *testing.T, v *volumeBox) {
			p := newTopic(v.box, "t")
			put(v.box, p, smallBatch("first"))
			v.commitOffset("ahead", p, 5)
			v.commitOffset("also ahead", p, 5)
			v.commitOffset("behind", p, 0)
			v.close()
			v.start()
			require.EqualValues(t, 5, v.committed("ahead", p), "a clean stop loses nothing")

			v.powerFailure()
			v.powerFailure() // the lowered commits are on disk
			require.Equal(t, test.want, v.committed("ahead", p))
			require.Equal(t, test.want, v.committed("also ahead", p))
			require.Zero(t, v.committed("behind", p))
		})
	}
}

func TestQueuedCommitsShareSyncsInOrder(t *testing.T) {
	onVolume(t, "synced", true, func(t *testing.T, v *volumeBox) {
		const commits = 100
		p := newTopic(v.box, "t")
		v.commitOffset("g", p, 0)
		var syncs atomic.Int32
		v.inject(func(op errorfs.Op) error {
			if op.Kind == errorfs.OpFileSyncData {
				syncs.Add(1)
				time.Sleep(time.Millisecond)
			}
			return nil
		})
		var committing sync.WaitGroup
		for offset := range int64(commits) {
			queued := make(chan struct{})
			ctx := backend.WithQueued(t.Context(), func() { close(queued) })
			commit := backend.Commit{Partition: p, CommittedOffset: backend.CommittedOffset{Offset: offset + 1}}
			committing.Go(func() {
				if err := v.store.CommitOffsets(ctx, "g", []backend.Commit{commit}); err != nil {
					t.Error(err)
				}
			})
			<-queued
		}
		require.Zero(t, v.committed("g", p), "no commit is shown before its sync")
		committing.Wait()
		require.Less(t, int(syncs.Load()), commits/10)
		v.mend()
		v.powerFailure()
		require.EqualValues(t, commits, v.committed("g", p))
	})
}

// The partition gets a batch every ten seconds, so its segment is never idle.
func TestDamageWhileTheStoreRunsIsNotServed(t *testing.T) {
	onVolume(t, "synced", true, func(t *testing.T, v *volumeBox) {
		p := newTopic(v.box, "t")
		put(v.box, p, smallBatch("pay 100"))
		for range 7 {
			time.Sleep(10 * time.Second)
			put(v.box, p, smallBatch("later"))
		}
		file, err := v.inspect().OpenReadWrite(segmentPath(v.box, p, "0"), vfs.WriteCategoryUnspecified)
		require.NoError(t, err)
		_, err = file.WriteAt([]byte{0xff}, record.HeaderSize+1) // in the first record
		require.NoError(t, errors.Join(err, file.Close()))

		damaged, _, err := v.store.Read(t.Context(), backend.Read{Partition: p, MaxBytes: 1 << 20})
		require.Error(t, err)
		require.Empty(t, damaged)
		later, _, err := v.store.Read(t.Context(), backend.Read{Partition: p, Offset: 1, MaxBytes: 1 << 20})
		require.NoError(t, err)
		require.Contains(t, string(later), "later")
	})
}
