package embedded_test

import (
	"fmt"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/stretchr/testify/require"
)

// One pass covers more keys than its table holds, up to a limit.
func TestPassHasSeveralTablesOfKeys(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ repeats, keys, left int }{
		"all keys":          {repeats: 2, keys: 16, left: 16},
		"too many tables":   {repeats: 2, keys: 20, left: 16 + 2*4},
		"as many as marks":  {repeats: 64, keys: 3, left: 3},
		"too many to mark":  {repeats: 43, keys: 5, left: 3 + 2*43},
		"marks in one word": {repeats: 21, keys: 4, left: 4},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b, at, p := newCompactBox(t, withoutSync())
			b.store.LimitKeys(1) // which gives 128 marks
			mark(b, p, 7, 0, commitMarker)
			for key := range c.keys {
				for i := range c.repeats {
					put(b, p, pairs(at.ms(), fmt.Sprintf("%d=%d", key, i)))
				}
			}
			compactAll(b, at, p)
			values := committedValues(b, p)
			require.Len(t, values, c.left+1)
			require.Equal(t, fmt.Sprint(c.repeats-1), values[0])
		})
	}
}

func TestEarlierTablesRemoveFromEverySegment(t *testing.T) {
	t.Parallel()
	b, at, p := newCompactBox(t, withoutSync())
	put(b, p, pairs(at.ms(), "a=old", "b=old", "c=old"))
	compactAll(b, at, p)
	b.store.LimitKeys(1)
	transact(b, p, pairs(at.ms(), "c=aborted").From(7, 0, 0))
	mark(b, p, 7, 0, abortMarker)
	put(b, p, pairs(at.ms(), "b", "a=new", "d=new"))
	compactAll(b, at, p)
	require.Equal(t, []string{"old", "-", "", "new", "new", "-"}, committedValues(b, p))
}

func TestUnchangedSegmentIsNotCopied(t *testing.T) {
	t.Parallel()
	onVolume(t, "distinct keys", false, func(t *testing.T, v *volumeBox) {
		p := newTopic(v.box, "t", "cleanup.policy", "compact", "segment.ms", "1000")
		began := time.Now().Add(-time.Minute).UnixMilli()
		put(v.box, p, pairs(began, "a=1", "b=1"))
		put(v.box, p, pairs(began+2000, "a=2"))
		created := v.count(onSegment(errorfs.OpCreate))
		v.store.Compact()
		require.Contains(t, v.checkpointOf(p), "compacted below [2]")
		require.Zero(t, created.Load())
	})
}

// A pass that went on would keep a deleted value, and later remove its tombstone.
func TestPassEndsIfItCannotMark(t *testing.T) {
	t.Parallel()
	onVolume(t, "read error", false, func(t *testing.T, v *volumeBox) {
		v.store.LimitKeys(1)
		p := newTopic(v.box, "t", "cleanup.policy", "compact", "segment.ms", "1000")
		began := time.Now().Add(-time.Minute).UnixMilli()
		put(v.box, p, pairs(began, "a=1", "a", "b=1"))
		put(v.box, p, pairs(began+2000, "c=1"))
		var reads atomic.Int32
		v.inject(func(op errorfs.Op) error {
			if onSegment(errorfs.OpFileReadAt)(op) && reads.Add(1) == 2 {
				return syscall.EIO
			}
			return nil
		})
		v.store.Compact()
		require.Equal(t, 1, v.logLines("compaction failed"))
		v.store.Compact()
		require.Equal(t, []string{"1 a", "2 b=1", "3 c=1"}, left(t, v.store, p))
	})
}
