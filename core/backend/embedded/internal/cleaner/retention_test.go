package cleaner

import (
	"syscall"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/schema"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/segment"
	"github.com/iggykafka/gateway/core/topicconfig"
)

// visible returns a segment of 100 bytes, all of which readers see.
func visible(next, created, maxTime int64) segment.Segment {
	return segment.Segment{Extent: schema.Extent{Next: next, Size: 100, Created: created, MaxTime: maxTime}, VisibleSize: 100}
}

func TestDefaultRetentionCountsFromTheLastWrite(t *testing.T) {
	imported := visible(2, 0, 10)
	imported.Written = 100
	log := segment.Snapshot{Segments: []segment.Segment{imported}}
	cfg := topicconfig.Config{Delete: true, RetentionMs: 20, RetentionBytes: -1}
	require.Equal(t, 1, countDroppable(log, cfg, 100), "a chosen retention counts from the timestamps")
	cfg.DefaultRetention = true
	require.Equal(t, 0, countDroppable(log, cfg, 120))
	require.Equal(t, 1, countDroppable(log, cfg, 121))
}

func TestWhichSegmentsRetentionDrops(t *testing.T) {
	const now = 40
	hidden := visible(8, 0, 30)
	hidden.VisibleSize--
	segments := []segment.Segment{visible(2, 0, 10), visible(4, 0, 20), visible(6, 0, 30), hidden}
	deleting := func(ms, bytes int64) topicconfig.Config {
		return topicconfig.Config{Delete: true, RetentionMs: ms, RetentionBytes: bytes}
	}
	for _, c := range []struct {
		cfg   topicconfig.Config
		start int64
		want  int
	}{
		{cfg: deleting(-1, -1)},
		{cfg: deleting(20, -1), want: 1},
		{cfg: deleting(19, -1), want: 2},
		{cfg: deleting(0, -1), want: 3},
		{cfg: deleting(-1, 201), want: 1},
		{cfg: deleting(-1, 200), want: 2},
		{cfg: deleting(-1, 0), want: 3},
		{cfg: topicconfig.Config{Delete: true, MirrorSource: "source"}},
		{start: 3, want: 1},
		{start: 4, want: 2},
	} {
		log := segment.Snapshot{Offsets: segment.Offsets{Start: c.start}, Segments: segments}
		require.Equal(t, c.want, countDroppable(log, c.cfg, now), "%+v", c)
	}
}

func TestRetentionAppliesToRecordsAndProducers(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		p := f.Create("t", "retention.ms=1000")
		f.write(p, "7:a=1 |")
		f.Producers.Expiration = time.Second
		time.Sleep(2 * time.Second)
		f.write(p, "b=1")
		f.Disk.Fail(errorfs.OpRemove, p.Topic.Dir, syscall.EIO)
		f.retention.Apply()
		require.Equal(t, "b=1", f.text(p))
		require.Zero(t, f.Keys(schema.KeyProducer))
		require.Len(t, f.Warnings(), 1)
		f.Disk.Inject(nil)
		f.retention.Apply()
		f.requireOnlyLiveFiles(p)

		time.Sleep(time.Minute)
		f.Meta.Fail(syscall.EIO)
		f.retention.Apply()
		require.Equal(t, "b=1", f.text(p), "the deletion could not be stored")
		require.Empty(t, f.Warnings())
	})
}

func TestDeleteRecords(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		p := f.Create("t")
		f.write(p, "a=1 | b=1 c=1")
		_, err := f.retention.DeleteRecords(backend.Partition{}, 1, "")
		require.ErrorIs(t, err, backend.ErrUnknownTopic)
		_, err = f.retention.DeleteRecords(p.ID().Partition, 4, "")
		require.ErrorIs(t, err, backend.ErrOffsetOutOfRange)

		f.Disk.Fail(errorfs.OpRemove, p.Topic.Dir, syscall.EIO)
		start, err := f.retention.DeleteRecords(p.ID().Partition, 2, "")
		require.NoError(t, err)
		require.EqualValues(t, 2, start)
		require.Equal(t, "b=1 c=1", f.text(p))
		require.Len(t, f.Warnings(), 1)
		require.NoError(t, f.Admin.Delete(p.Topic.ID), "no call has left the topics pinned")
	})
}
