package cleaner

import (
	"syscall"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/schema"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/segment"
	"github.com/iggykafka/gateway/core/topicconfig"
	"github.com/iggykafka/gateway/internal/topics/recordage"
)

// visible returns a segment of 100 bytes, all of which consumers see.
func visible(next, created, maxTime int64) segment.Segment {
	return segment.Segment{Extent: schema.Extent{Next: next, Size: 100, Created: created, MaxTime: maxTime}, VisibleSize: 100}
}

func TestACopiedFileGainsNoWeek(t *testing.T) {
	const now = 3 * recordage.Week
	segments := []segment.Segment{visible(2, 0, 10), visible(4, recordage.Week, 20)}
	segments[0].Written, segments[1].Written = now, now
	cfg := topicconfig.Config{Delete: true, RetentionMs: recordage.Week, RetentionBytes: -1}
	require.Equal(t, 1, countDroppable(segment.Snapshot{Segments: segments}, cfg, now), "only the last segment depends on its file's time")
}

func TestALongerRetentionNeverDeletesMore(t *testing.T) {
	const day = recordage.Week / 7
	// Whole days, and a millisecond on either side, hit every boundary of the rule.
	around := func(t *rapid.T, days int64) int64 {
		return max(0, rapid.Int64Range(0, days).Draw(t, "days")*day+rapid.Int64Range(-1, 1).Draw(t, "ms"))
	}
	rapid.Check(t, func(t *rapid.T) {
		var log segment.Snapshot
		now := 100 * day
		for i := range rapid.Int64Range(1, 6).Draw(t, "segments") {
			g := visible(i+1, now, -1)
			now += around(t, 4)
			g.Written = now
			if rapid.IntRange(0, 9).Draw(t, "has timestamps") > 0 {
				g.MaxTime = now + 2*day - around(t, 40)
			}
			log.Segments = append(log.Segments, g)
		}
		now += around(t, 10)
		shorter := topicconfig.Config{Delete: true, RetentionMs: around(t, 14), RetentionBytes: rapid.Int64Range(-1, 900).Draw(t, "bytes")}
		longer, unlimited := shorter, shorter
		longer.RetentionMs += around(t, 30)
		unlimited.RetentionMs = -1
		require.LessOrEqual(t, countDroppable(log, longer, now), countDroppable(log, shorter, now))
		require.LessOrEqual(t, countDroppable(log, unlimited, now), countDroppable(log, longer, now))
	})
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
