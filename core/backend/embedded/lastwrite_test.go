package embedded_test

import (
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/record/recordtest"
	"github.com/iggykafka/gateway/internal/replication/mirror"
)

// These tests use real files, because a start takes a segment's last write from the time of its file.

const oneDay = 24 * time.Hour

func boxOnDisk(t *testing.T) *box {
	cfg := withoutSync()
	cfg.Dir = t.TempDir()
	return newBox(t, vfs.Default, cfg)
}

// restartAt starts the store with a clock that is ahead of the real one.
func (b *box) restartAt(ahead time.Duration) {
	b.close()
	b.opts.Now = func() time.Time { return time.Now().Add(ahead) }
	b.open()
}

func (b *box) startAfterRetention(p backend.Partition) int64 {
	b.store.Retain()
	bounds, err := b.store.Bounds(b.Context(), p)
	require.NoError(b, err)
	return bounds.Start
}

func keyedAt(key string, age time.Duration) recordtest.Batch {
	return recordtest.New(recordtest.Record{Key: []byte(key), Value: []byte("v"), Timestamp: time.Now().Add(-age).UnixMilli()})
}

func TestABackdatedMirrorExpiresByItsTimestamps(t *testing.T) {
	t.Parallel()
	for _, restarts := range []bool{false, true} {
		b := boxOnDisk(t)
		backdated, plain := newTopic(b, "backdated", mirror.SourceConfig, "s"), newTopic(b, "plain", mirror.SourceConfig, "s")
		for _, p := range []backend.Partition{backdated, plain} {
			require.NoError(t, b.importAt(p, 0, keyedAt("a", 20*oneDay)))
			require.NoError(t, b.importAt(p, 1, keyedAt("b", oneDay)))
		}
		require.ErrorIs(t, b.store.Backdate(plain, "another source"), backend.ErrNotMirror)
		require.NoError(t, b.store.Backdate(backdated, "s"))
		require.NoError(t, b.promote(backdated))
		require.NoError(t, b.promote(plain))
		require.ErrorIs(t, b.store.Backdate(plain, "s"), backend.ErrNotMirror)
		if restarts {
			b.reopen()
		}
		require.EqualValues(t, 1, b.startAfterRetention(backdated))
		require.Zero(t, b.startAfterRetention(plain))
	}
}

func TestCompactionAndARestartAddNoWeek(t *testing.T) {
	t.Parallel()
	b := boxOnDisk(t)
	p := newTopic(b, "t", mirror.SourceConfig, "s")
	require.NoError(t, b.importAt(p, 0, keyedAt("a", 20*oneDay)))
	require.NoError(t, b.importAt(p, 1, keyedAt("a", 20*oneDay)))
	require.NoError(t, b.importAt(p, 2, keyedAt("b", 0))) // begins the next segment
	require.NoError(t, b.store.Backdate(p, "s"))          // the first one now counts as written long ago
	configure := func(policy string) {
		require.NoError(t, b.store.AlterTopic(t.Context(), p.Topic, func(map[string]string) (map[string]string, error) {
			return map[string]string{"cleanup.policy": policy, "min.cleanable.dirty.ratio": "0"}, nil
		}))
	}
	configure("compact")
	before := b.store.SegmentFiles(p)
	b.store.Compact()
	require.NotEqual(t, before[0], b.store.SegmentFiles(p)[0], "compaction has rewritten the segment")
	b.reopen()
	configure("compact,delete")
	require.EqualValues(t, 2, b.startAfterRetention(p))
}

func TestABackfillStaysForAWeekWithAnyLongRetention(t *testing.T) {
	t.Parallel()
	b := boxOnDisk(t)
	var kept []backend.Partition
	for name, configs := range map[string][]string{"default": nil, "week": {"retention.ms", "604800000"}, "month": {"retention.ms", "2592000000"}} {
		p := newTopic(b, name, configs...)
		require.NoError(t, appendOne(b.store, p, keyedAt("a", 60*oneDay)).Err)
		kept = append(kept, p)
	}
	for _, step := range []struct {
		ahead time.Duration
		start int64
	}{{0, 0}, {6 * oneDay, 0}, {8 * oneDay, 1}} {
		b.restartAt(step.ahead)
		for _, p := range kept {
			require.Equal(t, step.start, b.startAfterRetention(p), step.ahead)
		}
	}
}
