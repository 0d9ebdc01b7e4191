package embedded_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/embedded"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/volume"
	"github.com/iggykafka/gateway/core/record/recordtest"
)

// limitSharedLog restarts the store with a small shared log.
func (v *volumeBox) limitSharedLog(maxBytes int64) {
	v.close()
	v.store = embedded.New(v.cfg, durabilityCatalog(), embedded.Options{FS: v.process})
	v.store.LimitSharedLog(10_000, maxBytes)
	require.NoError(v, v.store.Start(v.Context()))
}

// slowSyncs lets the files of topics complete one sync at a time.
func (v *volumeBox) slowSyncs(each time.Duration) {
	device := make(chan struct{}, 1)
	v.inject(func(op errorfs.Op) error {
		if op.Kind == errorfs.OpFileSyncData && strings.Contains(op.Path, "topics") {
			device <- struct{}{}
			time.Sleep(each)
			<-device
		}
		return nil
	})
}

// hang blocks the operations that match until resume is called, and counts them.
func (v *volumeBox) hang(matches func(errorfs.Op) bool) (blocked *atomic.Int32, resume func()) {
	blocked = new(atomic.Int32)
	resumed := make(chan struct{})
	v.inject(func(op errorfs.Op) error {
		if matches(op) {
			blocked.Add(1)
			<-resumed
		}
		return nil
	})
	return blocked, func() { close(resumed) }
}

// The times are virtual. A sync takes 20 ms, so each round of the log, about 150 batches, takes a second.
func TestMoreLoadNeverStoresLess(t *testing.T) {
	withSharedLog(t, func(t *testing.T, v *volumeBox) {
		v.limitSharedLog(1 << 20)
		request := v.wideTopic(50)
		v.send(request)
		v.slowSyncs(20 * time.Millisecond)
		// An acknowledgement would miss the batches of the requests that the end of a load cuts short.
		stored := func() (batches int64) {
			for _, a := range request {
				batches += v.end(a.Partition)
			}
			return batches
		}
		offer := func(requestsPerSecond int) (batchesPerSecond float64) {
			const seconds = 8
			before := stored()
			var producers sync.WaitGroup
			ctx, cancel := context.WithTimeout(t.Context(), seconds*time.Second)
			defer cancel()
			for i := 0; ctx.Err() == nil; i++ {
				own := slices.Clone(request[i%2*25:][:25])
				for k := range own {
					own[k].Batch = smallBatch("load").Batch(t)
				}
				producers.Go(func() { v.store.Append(ctx, own) })
				time.Sleep(time.Second / time.Duration(requestsPerSecond))
			}
			producers.Wait()
			return float64(stored()-before) / seconds
		}
		require.Greater(t, offer(3), 60.0, "below the limit")
		atLimit := offer(6)
		require.Greater(t, atLimit, 100.0, "syncs of their own would store 50")
		require.Greater(t, offer(12), 0.9*atLimit, "twice that load")
		level, _ := v.store.Saturation()
		require.Greater(t, level, 0.8)

		v.wait(time.Minute)
		level, lasted := v.store.Saturation()
		require.Less(t, level, 0.1)
		require.Zero(t, lasted)
		require.Empty(t, v.sharedLog())
		commits := v.fail(always, errorfs.OpFileSyncData, sharedLogDir, nil)
		v.send(request)
		require.LessOrEqual(t, always-commits.Load(), int32(5), "so small a log admits the request in five parts")
		require.Equal(t, len(request), strings.Count(v.logged(), "wide"), "no batch needs a sync of its own")
	})
}

func TestOnlyProducersWaitForAFullSharedLog(t *testing.T) {
	withSharedLog(t, func(t *testing.T, v *volumeBox) {
		v.limitSharedLog(200_000)
		p := newTopic(v.box, "t")
		request := v.wideTopic(100)
		_, resume := v.hang(func(op errorfs.Op) bool {
			return op.Kind == errorfs.OpFileSyncData && strings.Contains(op.Path, request[0].Partition.Topic.String())
		})
		var producer sync.WaitGroup
		var done atomic.Bool
		producer.Go(func() {
			for _, got := range v.store.Append(t.Context(), request) {
				assert.NoError(t, got.Err)
			}
			done.Store(true)
		})
		synctest.Wait()
		assert.False(t, done.Load())

		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		assert.ErrorIs(t, v.store.Append(ctx, []backend.Append{{Partition: p, Batch: smallBatch("gives up").Batch(t)}})[0].Err, context.DeadlineExceeded)
		assert.NoError(t, v.store.WriteMarkers(t.Context(), []backend.Marker{{Partition: p, ProducerID: 1}})[0])
		assert.EqualValues(t, 1, v.end(p), "only the marker")
		assert.NoError(t, v.store.CommitOffsets(t.Context(), "g", []backend.Commit{{Partition: p}}))
		data, _, err := v.store.Read(t.Context(), backend.Read{Partition: request[0].Partition, AtLeastOne: true})
		assert.NoError(t, err)
		assert.NotEmpty(t, data)

		resume()
		producer.Wait()
		v.powerFailure()
		for _, a := range request {
			requireLog(v.box, a.Partition, 1)
		}
	})
}

// Each operation in progress is a thread, and an open file.
func TestHungVolumeGetsABoundedNumberOfOperations(t *testing.T) {
	t.Parallel()
	small := func(v *volumeBox, p backend.Partition) error { return appendOne(v.store, p, smallBatch("a")).Err }
	large := func(v *volumeBox, p backend.Partition) error { return appendOne(v.store, p, largeBatch(0)).Err }
	read := func(v *volumeBox, p backend.Partition) error {
		_, _, err := v.store.Read(v.Context(), backend.Read{Partition: p, AtLeastOne: true})
		return err
	}
	search := func(v *volumeBox, p backend.Partition) error {
		_, err := v.store.FindTime(v.Context(), p, 0)
		return err
	}
	for name, test := range map[string]struct {
		call  func(*volumeBox, backend.Partition) error
		hangs errorfs.OpKind
		empty bool
		limit int
	}{
		"writes":    {call: small, hangs: errorfs.OpFileWriteAt, limit: volume.ConcurrentWrites},
		"creations": {call: small, hangs: errorfs.OpCreate, empty: true, limit: volume.ConcurrentCreations},
		"syncs":     {call: large, hangs: errorfs.OpFileSyncData, limit: volume.ConcurrentSyncs},
		"reads":     {call: read, hangs: errorfs.OpFileReadAt, limit: volume.ConcurrentReads},
		"searches":  {call: search, hangs: errorfs.OpFileReadAt, limit: volume.ConcurrentReads},
	} {
		onVolume(t, name, true, func(t *testing.T, v *volumeBox) {
			request := v.wideTopic(int32(test.limit) + 10)
			if !test.empty {
				v.send(request)
			}
			blocked, resume := v.hang(func(op errorfs.Op) bool { return op.Kind == test.hangs && strings.Contains(op.Path, "topics") })
			var clients sync.WaitGroup
			for _, a := range request {
				clients.Go(func() { assert.NoError(t, test.call(v, a.Partition)) })
			}
			synctest.Wait()
			assert.EqualValues(t, test.limit, blocked.Load())
			resume()
			clients.Wait()
		})
	}
}

func TestHungVolumeGetsABoundedNumberOfDirectorySyncs(t *testing.T) {
	withSharedLog(t, func(t *testing.T, v *volumeBox) {
		var partitions []backend.Partition
		for i := range volume.ConcurrentDirSyncs + 10 {
			partitions = append(partitions, newTopic(v.box, fmt.Sprint("t", i)))
		}
		blocked, resume := v.hang(func(op errorfs.Op) bool {
			return op.Kind == errorfs.OpFileSync && strings.Contains(op.Path, "topics/") && op.Path != sharedLogDir
		})
		var clients sync.WaitGroup
		for _, p := range partitions {
			v.begin(&clients, p, smallBatch("a"))
		}
		assert.EqualValues(t, volume.ConcurrentDirSyncs, blocked.Load())
		resume()
		clients.Wait()
	})
}

func TestLightWritersPassThoseWhoOverloadTheVolume(t *testing.T) {
	t.Parallel()
	for name, size := range map[string]int{"shared log": 60_000, "own syncs": 500_000} {
		onVolume(t, name, true, func(t *testing.T, v *volumeBox) {
			const producers = 10
			light := newTopic(v.box, "light")
			put(v.box, light, smallBatch("creates its file"))
			request := v.wideTopic(int32(1e6 / size))
			v.send(request)
			_, resume := v.hang(func(op errorfs.Op) bool {
				return op.Kind == errorfs.OpFileSyncData && strings.Contains(op.Path, "topics")
			})
			var clients sync.WaitGroup
			var written atomic.Int32
			send := func(request []backend.Append) {
				clients.Go(func() {
					for _, got := range v.store.Append(backend.WithQueued(t.Context(), func() { written.Add(1) }), request) {
						assert.NoError(t, got.Err)
					}
				})
			}
			for range producers {
				own := slices.Clone(request)
				for i := range own {
					own[i].Batch = recordtest.Values(strings.Repeat("x", size)).Batch(t)
				}
				send(own)
			}
			v.wait(time.Second)
			assert.EqualValues(t, 4, written.Swap(0), "megabytes that a marker would wait for")
			send([]backend.Append{{Partition: light, Batch: smallBatch("passes").Batch(t)}})
			synctest.Wait()
			assert.EqualValues(t, 1, written.Load())
			resume()
			clients.Wait()
		})
	}
}
