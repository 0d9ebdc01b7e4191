package embedded_test

import (
	"errors"
	"io"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend"
)

// compactable returns a partition with one segment, which compaction will shrink once it is full.
func (v *volumeBox) compactable() backend.Partition {
	p := newTopic(v.box, "t", "cleanup.policy", "compact,delete", "retention.ms", "-1", "min.cleanable.dirty.ratio", "0", "segment.ms", "1000")
	for i, key := range []string{"a", "a", "b", "c"} {
		put(v.box, p, pairs(time.Now().UnixMilli(), key+"="+strings.Repeat("x", 40_000)).From(7, 0, int32(i)))
	}
	return p
}

// beginSegment appends the first record of a partition's next segment.
func (v *volumeBox) beginSegment(p backend.Partition) {
	v.wait(2 * time.Second)
	put(v.box, p, pairs(time.Now().UnixMilli(), "last=x"))
	synctest.Wait()
}

func TestRewriteStopsAtTheFirstError(t *testing.T) {
	t.Parallel()
	errFill := errors.New("fill has failed")
	failing := func(kind errorfs.OpKind, path string) func(*volumeBox, backend.Partition) error {
		return func(v *volumeBox, _ backend.Partition) error { v.fail(1, kind, path, syscall.EIO); return nil }
	}
	for name, c := range map[string]struct {
		before, during func(*volumeBox, backend.Partition) error
		want           string
	}{
		"the marker cannot be synced": {want: "input/output error", before: failing(errorfs.OpFileSyncData, "meta")},
		"the file cannot be created":  {want: "input/output error", before: failing(errorfs.OpCreate, "topics")},
		"the topic is deleted": {want: "deleted", before: func(v *volumeBox, p backend.Partition) error {
			return v.store.DeleteTopic(v.Context(), p.Topic)
		}},
		"the file cannot be filled": {want: errFill.Error(), during: func(*volumeBox, backend.Partition) error { return errFill }},
		"the swap cannot be synced": {want: "input/output error", during: failing(errorfs.OpFileSyncData, "meta")},
		"the segment is deleted": {want: "deleted", during: func(v *volumeBox, p backend.Partition) error {
			_, err := v.store.DeleteRecords(v.Context(), p, 4)
			v.store.Retain()
			return err
		}},
	} {
		onVolume(t, name, false, func(t *testing.T, v *volumeBox) {
			p := v.compactable()
			v.beginSegment(p)
			rewrite := v.store.Rewriter(p)
			if c.before != nil {
				require.NoError(t, c.before(v, p))
			}
			require.ErrorContains(t, rewrite(func(io.Writer) error {
				require.NotNil(t, c.during, "the file must not be written")
				return c.during(v, p)
			}), c.want)
			log, _ := v.store.State(p)
			require.NotContains(t, log, " 0c")
		})
	}
}

// A power failure must not take back the records and markers for which compaction has removed others.
func TestCompactionBeginsOnlyOnceItsInputIsSafe(t *testing.T) {
	t.Parallel()
	for name, prepare := range map[string]func(*volumeBox, backend.Partition, *atomic.Bool){
		"a full segment is not synced": func(v *volumeBox, p backend.Partition, failing *atomic.Bool) {
			failing.Store(true)
			v.beginSegment(p)
		},
		"a marker is not synced": func(v *volumeBox, p backend.Partition, failing *atomic.Bool) {
			transact(v.box, p, pairs(time.Now().UnixMilli(), "b=new").From(8, 0, 0))
			v.beginSegment(p)
			mark(v.box, p, 8, 0, commitMarker)
			failing.Store(true)
		},
		"the producers cannot be read": func(v *volumeBox, p backend.Partition, _ *atomic.Bool) {
			v.beginSegment(p)
			v.reopen()
			require.NoError(v, v.store.Corrupt(p, "producer"))
		},
	} {
		onVolume(t, name, false, func(t *testing.T, v *volumeBox) {
			var failing, created atomic.Bool
			v.inject(func(op errorfs.Op) error {
				if op.Kind == errorfs.OpCreate && strings.HasSuffix(op.Path, ".1.log") {
					created.Store(true)
				}
				if op.Kind == errorfs.OpOpenDir && strings.Contains(op.Path, "topics") && failing.Load() {
					return syscall.EMFILE
				}
				return nil
			})
			prepare(v, v.compactable(), &failing)
			v.store.Compact()
			require.Equal(t, 1, v.logLines("compaction failed"))
			require.False(t, created.Load())
		})
	}
}

func TestCompactedSegmentKeepsItsIndexAndReportsALeftFile(t *testing.T) {
	t.Parallel()
	onVolume(t, "the old file cannot be removed", false, func(t *testing.T, v *volumeBox) {
		p := v.compactable()
		v.beginSegment(p)
		v.fail(always, errorfs.OpRemove, "topics", syscall.EIO)
		v.store.Compact()
		require.Equal(t, 1, v.logLines("cannot delete segment files replaced by compaction"))
		v.reopen()
		require.Equal(t, 1, v.logLines("cannot delete obsolete segment files"))
		_, checkpoint := v.store.State(p)
		require.Contains(t, checkpoint, "compacted [0]; compacted below [4]; to delete [0]; index [3]")
	})
}
