package embedded_test

import (
	"bytes"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/record/recordtest"
)

const sharedLogDir = "/data/topics/wal"

func withSharedLog(t *testing.T, test func(*testing.T, *volumeBox)) {
	t.Parallel()
	onVolume(t, "storage.sync", true, test)
}

// smallBatch has several pages of the simulated disk.
func smallBatch(text string) recordtest.Batch {
	return recordtest.New(recordtest.Record{Key: []byte("k"), Value: []byte(text + strings.Repeat(".", 3000))})
}

// sharedLog returns the files of the shared log, by path.
func (v *volumeBox) sharedLog() map[string][]byte {
	files := contents(v, v.inspect(), "/data/topics")
	maps.DeleteFunc(files, func(name string, _ []byte) bool { return !strings.HasPrefix(name, sharedLogDir) })
	return files
}

func (v *volumeBox) logged() string {
	return string(bytes.Join(slices.Collect(maps.Values(v.sharedLog())), nil))
}

func (v *volumeBox) inspect() vfs.FS { return v.disk.Attach(func(errorfs.Op) error { return nil }) }

// powerOff loses all that is not synced, and leaves the store stopped.
func (v *volumeBox) powerOff() {
	v.crash()
	v.disk = v.disk.AfterPowerFailure(rand.New(rand.NewPCG(1, 1)), 0)
	v.store = nil
	v.fs = v.inspect()
	v.opts.FS = v.inspect()
}

// holdSync delays the next sync of a path that contains a text, until release is given its result.
func (v *volumeBox) holdSync(path string) (release func(error)) {
	var held atomic.Bool
	result := make(chan error, 1)
	v.inject(func(op errorfs.Op) error {
		if op.Kind == errorfs.OpFileSyncData && strings.Contains(op.Path, path) && !held.Swap(true) {
			return <-result
		}
		return nil
	})
	return func(err error) { result <- err }
}

// begin starts an append that must succeed, and returns once it has finished or waits.
func (v *volumeBox) begin(appends *sync.WaitGroup, p backend.Partition, batch recordtest.Batch) {
	appends.Go(func() { assert.NoError(v, appendOne(v.store, p, batch).Err) })
	synctest.Wait()
}

func (v *volumeBox) end(p backend.Partition) int64 {
	bounds, err := v.store.Bounds(v.Context(), p)
	require.NoError(v, err)
	return bounds.End
}

// wideTopic creates a topic, and returns a request with a small batch for each of its partitions.
func (v *volumeBox) wideTopic(partitions int32) (request []backend.Append) {
	topic, err := v.store.CreateTopic(v.Context(), backend.NewTopic{Name: "wide", Partitions: partitions})
	require.NoError(v, err)
	for i := range partitions {
		request = append(request, backend.Append{Partition: backend.Partition{Topic: topic.ID, Index: i}, Batch: smallBatch("wide").Batch(v)})
	}
	return request
}

func (v *volumeBox) send(request []backend.Append) {
	for _, got := range v.store.Append(v.Context(), request) {
		require.NoError(v, got.Err)
	}
}

func (v *volumeBox) countSyncs() *atomic.Int32 {
	var syncs atomic.Int32
	v.inject(func(op errorfs.Op) error {
		if isSync(op) && strings.Contains(op.Path, "topics") {
			syncs.Add(1)
		}
		return nil
	})
	return &syncs
}
