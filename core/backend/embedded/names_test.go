package embedded_test

import (
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/record/recordtest"
)

// holdDirSyncs makes the syncs of the directory whose path ends with a text wait for the result of release.
func (v *volumeBox) holdDirSyncs(suffix string) (count *atomic.Int32, release func(error)) {
	count = new(atomic.Int32)
	released := make(chan struct{})
	var result error
	v.inject(func(op errorfs.Op) error {
		if !isSync(op) || !strings.HasSuffix(op.Path, suffix) {
			return nil
		}
		count.Add(1)
		<-released
		return result
	})
	return count, func(err error) {
		result = err
		close(released)
	}
}

// withNewSegment runs a test for each directory whose sync a topic's first batch needs, and for both ways in which that
// batch is synced.
func withNewSegment(t *testing.T, test func(t *testing.T, v *volumeBox, p backend.Partition, dir string, batch recordtest.Batch)) {
	t.Parallel()
	for size, batch := range map[string]recordtest.Batch{"small": smallBatch("first"), "large": largeBatch(0)} {
		for _, dir := range []string{"topic", "topics"} {
			onVolume(t, size+" batch, "+dir, true, func(t *testing.T, v *volumeBox) {
				put(v.box, newTopic(v.box, "other"), smallBatch("other")) // creates the shared log's directory
				p := newTopic(v.box, "t")
				test(t, v, p, map[string]string{"topic": p.Topic.String(), "topics": "/topics"}[dir], batch)
			})
		}
	}
}

func TestBatchIsHiddenUntilTheNameOfItsFileIsDurable(t *testing.T) {
	withNewSegment(t, func(t *testing.T, v *volumeBox, p backend.Partition, dir string, batch recordtest.Batch) {
		_, release := v.holdDirSyncs(dir)
		var acknowledged atomic.Bool
		go func() { acknowledged.Store(appendOne(v.store, p, batch).Err == nil) }()
		synctest.Wait()
		// With require, a failure would hang the test, because closing the store waits for the sync.
		assert.Zero(t, v.end(p))
		assert.False(t, acknowledged.Load())

		release(nil)
		synctest.Wait()
		require.True(t, acknowledged.Load())
		v.powerFailure()
		require.EqualValues(t, 1, v.end(p))
	})
}

func TestBatchIsNotAcknowledgedIfTheNameOfItsFileCannotBeSynced(t *testing.T) {
	withNewSegment(t, func(t *testing.T, v *volumeBox, p backend.Partition, dir string, batch recordtest.Batch) {
		_, release := v.holdDirSyncs(dir)
		release(syscall.EIO)
		require.ErrorIs(t, appendOne(v.store, p, batch).Err, syscall.EIO)
		_, err := v.store.Bounds(t.Context(), p)
		require.ErrorIs(t, err, backend.ErrStorage)

		v.mend()
		v.wait(time.Minute) // the store reopens
		put(v.box, p, smallBatch("second"))
		end := v.end(p)
		v.powerFailure()
		require.Equal(t, end, v.end(p))
	})
}

func TestPowerFailureThatRemovesANewFileIsNoDamage(t *testing.T) {
	withNewSegment(t, func(t *testing.T, v *volumeBox, p backend.Partition, dir string, batch recordtest.Batch) {
		_, release := v.holdDirSyncs(dir)
		var work sync.WaitGroup
		work.Go(func() { assert.Error(t, appendOne(v.store, p, batch).Err) })
		synctest.Wait()
		work.Go(func() { _ = v.store.Tick() }) // its checkpoint must not name the file
		synctest.Wait()
		require.NoError(t, v.store.SetMetadata("ugroup", "\x01")) // syncs the metadata
		lost := v.disk.AfterPowerFailure(rand.New(rand.NewPCG(1, 1)), 0)
		release(syscall.EIO)
		work.Wait()

		v.crash()
		v.mend()
		v.disk = lost
		v.logs.TakeAll()
		v.powerFailure()
		require.Zero(t, v.end(p))
		require.Empty(t, v.logs.FilterLevelExact(zap.ErrorLevel).All())
		put(v.box, p, smallBatch("second"))
		v.powerFailure()
		require.EqualValues(t, 1, v.end(p))
	})
}

// Linux's own file systems sync a removed directory without an error, but libfuse does not.
func TestTopicIsDeletedWhileItsDirectoryIsSynced(t *testing.T) {
	withNewSegment(t, func(t *testing.T, v *volumeBox, p backend.Partition, dir string, batch recordtest.Batch) {
		v.inject(func(op errorfs.Op) error {
			if !isSync(op) || !strings.HasSuffix(op.Path, dir) {
				return nil
			}
			time.Sleep(time.Second)
			_, err := v.fs.Stat(op.Path)
			return err
		})
		var producer sync.WaitGroup
		producer.Go(func() { assert.NotErrorIs(t, appendOne(v.store, p, batch).Err, backend.ErrStorage) })
		synctest.Wait()
		require.NoError(t, v.store.DeleteTopic(t.Context(), p.Topic))
		producer.Wait()

		v.wait(time.Minute)
		require.NoError(t, v.health())
		require.Zero(t, v.reopenings())
		require.Empty(t, v.logs.FilterLevelExact(zap.ErrorLevel).All())
		put(v.box, newTopic(v.box, "t"), batch)
	})
}

// librdkafka sends a request for each partition.
func TestNewPartitionsShareTheSyncsOfTheirDirectory(t *testing.T) {
	t.Parallel()
	for name, perRequest := range map[string]int{"one request": 100, "a request for each partition": 1} {
		onVolume(t, name, true, func(t *testing.T, v *volumeBox) {
			batches := v.wideTopic(100)
			syncs, release := v.holdDirSyncs(batches[0].Partition.Topic.String())
			var requests sync.WaitGroup
			for request := range slices.Chunk(batches, perRequest) {
				requests.Go(func() { v.send(request) })
				synctest.Wait()
			}
			release(nil)
			requests.Wait()
			require.LessOrEqual(t, syncs.Load(), int32(2))
			v.powerFailure()
			for _, b := range batches {
				require.EqualValues(t, 1, v.end(b.Partition))
			}
		})
	}
}
