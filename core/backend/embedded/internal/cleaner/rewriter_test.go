package cleaner

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/schema"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/segment"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/topics/topicstest"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/volume"
	"github.com/iggykafka/gateway/core/record"
	"github.com/iggykafka/gateway/core/record/recordtest"
	"github.com/iggykafka/gateway/core/topicconfig"
)

func TestWhatAPassKeeps(t *testing.T) {
	for _, c := range []struct{ name, before, after string }{
		{"the latest record of each key", "b=1 a=1,c=1 a=2 c=2 | a=3 | a=4", "b=1 c=2 | a=3 | a=4"},
		{"the rest of a batch", "a=1,b=1 a=2 |", "b=1 a=2 |"},
		{"the last batch of a segment", "a=1 a=2 | a=3 |", "_ | a=3 |"},
		{"the last batch of a producer", "7:a=1 7:a=2 a=3 |", "_ a=3 |"},
		{"a tombstone, with a horizon", "a=1 a b= |", "a! b= |"},
		{"the latest record of the empty key", "=1 =2 |", "=2 |"},
		{"a committed record", "a=1 7t:a=2 7:commit |", "a=2 commit |"},
		{"what an aborted record would supersede", "a=1 7t:a=2 7:abort |", "a=1 _ abort |"},
		{"nothing of several aborted transactions", "7t:a=1 7:abort 7t:b=1 7:abort |", "abort _ abort |"},
		{"all from the segment with an open transaction on", "a=1 a=2 | 7t:a=3 a=4 | a=5 |", "a=2 | a=3 a=4 | a=5 |"},
	} {
		t.Run(c.name, func(t *testing.T) {
			run(t, func(t *testing.T, f *fixture) {
				p := f.compacted("t", c.before)
				f.requireRound(p, c.after)
				f.requireOnlyLiveFiles(p)
			})
		})
	}
}

func TestPassRemovesDeletedRecords(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		p := f.compacted("t", "a=1,b=1,c |")
		_, err := f.retention.DeleteRecords(p.ID().Partition, 1, "")
		require.NoError(t, err)
		f.requireRound(p, "b=1,c! |")
	})
}

func TestSegmentThatDoesNotChangeIsNotWritten(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		p := f.compacted("t", "a=1 b=1 | c |")
		for _, want := range []string{"a=1 b=1 | c! |", "a=1 b=1 | c! | d=1 |"} {
			f.requireRound(p, want)
			require.Zero(t, segmentsOf(p)[0].Generation)
			require.EqualValues(t, 1, segmentsOf(p)[1].Generation)
			f.write(p, "d=1 |")
			time.Sleep(time.Millisecond)
		}
	})
}

func TestTombstoneStaysUntilItsHorizon(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		p := f.compacted("t", "a b=1 |")
		f.requireRound(p, "a! b=1 |")
		time.Sleep(999 * time.Millisecond)
		f.write(p, "c=1 |")
		f.requireRound(p, "a! b=1 | c=1 |")
		time.Sleep(time.Millisecond)
		f.write(p, "d=1 |")
		f.requireRound(p, "b=1 | c=1 | d=1 |")
	})
}

func TestTombstoneMayHaveHeaders(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		p := f.compacted("t", "")
		b := recordsOf("a")
		b.Records[0].Headers = []kmsg.Header{{Key: "reason"}}
		require.NoError(t, f.appendBatch(p, b, backend.Guard{}).Err)
		f.write(p, "|")
		f.requireRound(p, "a! |")
	})
}

func TestHorizonOfAProducerIsIgnored(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		p := f.compacted("t", "")
		expired := recordsOf("a").At(1)
		expired.Attributes = 0x40
		require.NoError(t, f.appendBatch(p, expired, backend.Guard{}).Err)
		f.write(p, "|")
		f.requireRound(p, "a! |")
	})
}

func TestMarkerOutlivesItsTransactionByTheDeleteRetention(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		p := f.compacted("t", "7t:a=1 7:abort 7t:a=2 7:commit | 7:a=3 |")
		aborted := func() int {
			stable, err := p.Stable()
			require.NoError(t, err)
			return len(stable.Aborted)
		}
		f.requireRound(p, "abort commit | a=3 |")
		require.Equal(t, 1, aborted())
		f.write(p, "b=1 |")
		f.requireRound(p, "abort! commit! | a=3 | b=1 |")
		require.Zero(t, aborted())
		time.Sleep(999 * time.Millisecond)
		f.write(p, "c=1 |")
		f.requireRound(p, "abort! commit! | a=3 | b=1 | c=1 |")
		time.Sleep(time.Millisecond)
		f.write(p, "d=1 |")
		f.requireRound(p, "_ | a=3 | b=1 | c=1 | d=1 |")
	})
}

func TestSegmentsAreMergedUpToSegmentBytes(t *testing.T) {
	for shortBy, want := range []string{"a=2 b=1 _ | c=2 |", "a=2 | b=1 c=2 |"} {
		run(t, func(t *testing.T, f *fixture) {
			p := f.compacted("t", "a=1 | a=2 | b=1 c=1 | c=2 |")
			configure(p, func(c *topicconfig.Config) { c.SegmentBytes = segment.SizeOf(segmentsOf(p)[:3]) - int64(shortBy) })
			f.requireRound(p, want)
			f.requireOnlyLiveFiles(p)
		})
	}
}

func TestPassUsesSeveralTablesOfKeys(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		f.compactor.KeyLimit = 2
		p := f.compacted("t", "a=1,b=1 a=2,c=1 | 7t:c=9 7:abort d=1 b=2,e=1 | c=2 f=1 |")
		require.NoError(t, f.pass(t.Context(), p))
		require.Equal(t, "a=2 | _ abort d=1 b=2,e=1 | c=2 f=1 |", f.text(p))
		require.Zero(t, f.Logs.FilterMessageSnippet("several passes").Len())

		// The batches before the first change are read twice, and must be counted once.
		f.requireRound(f.compacted("u", "x=1 a=1 b=1 c=1 a=2 c=2 d=1 e=1 |"), "x=1 b=1 a=2 c=2 d=1 e=1 |")
	})
}

// distinct returns a batch with n keys.
func distinct(n int) string {
	pairs := make([]string, n)
	for i := range pairs {
		pairs[i] = fmt.Sprint("k", i, "=1")
	}
	return strings.Join(pairs, ",")
}

func TestPassEndsWithItsLastTable(t *testing.T) {
	keys := distinct(maxTables - 1)
	for _, c := range []struct {
		rest, after  string
		segmentBytes int64
	}{
		{" | b=1 | b=2 |", " | b=1 | b=2 |", 1 << 30}, // the rest is not merged
		{" 7:commit b=1 |", " commit! b=1 |", 1},
		{" b=1 7:commit |", " b=1 commit |", 1},
	} {
		run(t, func(t *testing.T, f *fixture) {
			f.compactor.KeyLimit = 1
			p := f.compacted("t", "a=1 a=2 "+keys+c.rest)
			configure(p, func(cfg *topicconfig.Config) { cfg.SegmentBytes = c.segmentBytes })
			first := segmentsOf(p)[0]
			require.NoError(t, f.pass(t.Context(), p))
			require.Equal(t, first.Size, f.result()["bytes_before"], "the pass has left later segments alone")
			require.Equal(t, "a=2 "+keys+c.after, f.text(p))
			require.Equal(t, 1, f.Logs.FilterMessageSnippet("several passes").Len())
		})
	}
}

func TestPassEndsWhenItsMarksAreUsedUp(t *testing.T) {
	for records, bIsCompacted := range map[int]bool{marksPerKey: true, marksPerKey + 1: false} {
		run(t, func(t *testing.T, f *fixture) {
			f.compactor.KeyLimit = 1
			p := f.compacted("t", strings.Repeat("a=1,", records-1)+"a=2 b=1 |")
			f.requireRound(p, "a=2 b=1 |")
			require.Equal(t, bIsCompacted, p.Compaction.Below > int64(records), "%d records", records)
		})
	}
}

// large returns a compressed batch with a record of 1,000 bytes.
func large() recordtest.Batch {
	return recordsOf("a=" + strings.Repeat("x", 1000)).Compressed(record.Snappy)
}

func TestCompressedBatchMustFitInTheMemory(t *testing.T) {
	for _, clean := range []int64{0, 1} {
		run(t, func(t *testing.T, f *fixture) {
			p := f.compacted("t", "")
			require.NoError(t, f.appendBatch(p, large(), backend.Guard{}).Err)
			f.write(p, "| a=2 |")
			p.Compaction.Below = clean
			f.compactor.Memory = 500
			require.Error(t, f.pass(t.Context(), p))
			configure(p, func(c *topicconfig.Config) { c.SegmentBytes = 1 << 30 })
			require.Error(t, f.pass(t.Context(), p))
			f.compactor.Memory = 1 << 40
			f.requireRound(p, "a=2 |")
		})
	}
}

func TestBatchThatIsTooLargeEndsThePassBeforeItsFirstChange(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		p := f.compacted("t", "a=1 a=2 |")
		require.NoError(t, f.appendBatch(p, large(), backend.Guard{}).Err)
		f.write(p, "|")
		f.compactor.Memory = 500
		require.Error(t, f.pass(t.Context(), p))
		require.Zero(t, segmentsOf(p)[0].Generation)
	})
}

func TestBatchThatLosesNothingIsNotEncodedAgain(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		p := f.compacted("t", "")
		b := large()
		b.Xerial = true
		require.NoError(t, f.appendBatch(p, b, backend.Guard{}).Err)
		f.write(p, "|")
		require.NoError(t, f.pass(t.Context(), p))
		require.Zero(t, segmentsOf(p)[0].Generation)
	})
}

func TestCanceledPassStopsEvenAmongMarkers(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		p := f.compacted("t", "7:commit |")
		f.requireRound(p, "commit! |")
		p.Compaction.Below = 0
		require.ErrorIs(t, f.pass(canceled(), p), context.Canceled)
	})
}

func TestPassSyncsWhatSupersedesBeforeItRemovesAnything(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		p := f.compacted("t", "a=1 | 7t:a=2 | 7:commit")
		segments := segmentsOf(p)
		var synced []string
		f.Disk.Inject(func(op errorfs.Op) error {
			if topicstest.IsSync(op, ".log") && strings.Contains(op.Path, volume.TopicsDir) {
				synced = append(synced, op.Path)
			}
			return nil
		})
		f.requireRound(p, "_ | a=2 | commit")
		require.Equal(t, []string{segments[0].Name, segments[1].Name, segments[2].Name}, synced[:3])
		status, _ := p.Status()
		require.EqualValues(t, 2, status.SyncedBelow)

		// Without transactions, the active segment does not matter, and a synced one needs no more.
		p = f.compacted("u", "a=1 | a=2")
		p.MarkSynced(0, 1)
		synced = nil
		f.requireRound(p, "a=1 | a=2")
		require.Empty(t, synced)
	})
}

// Each operation on the topic's files fails in turn.
func TestFailedPassLosesNothing(t *testing.T) {
	const before, after = "a=1 b=1 | a=2 | commit", "b=1 | a=2 | commit"
	kinds := []errorfs.OpKind{errorfs.OpCreate, errorfs.OpFileReadAt, errorfs.OpFileWrite, errorfs.OpFileSync, errorfs.OpFileSyncData}
	for failing, done := 1, false; !done; failing++ {
		run(t, func(t *testing.T, f *fixture) {
			f.compactor.KeyLimit = 1
			p := f.compacted("t", "a=1 b=1 | 7t:a=2 | 7:commit")
			seen := 0
			f.Disk.Inject(func(op errorfs.Op) error {
				if !strings.HasPrefix(op.Path, p.Topic.Dir) || !slices.Contains(kinds, op.Kind) {
					return nil
				}
				seen++
				if seen == failing {
					return syscall.EIO
				}
				return nil
			})
			err := f.pass(t.Context(), p)
			f.Disk.Inject(nil)
			done = seen < failing
			if done {
				require.NoError(t, err)
				require.Equal(t, after, f.text(p))
				return
			}
			if err == nil {
				require.Contains(t, strings.Join(f.Warnings(), "\n"), "cannot delete segment files", "operation %d", failing)
			} else {
				require.ErrorIs(t, err, syscall.EIO)
				require.Zero(t, p.Compaction.Below)
			}
			require.Contains(t, []string{before, after}, f.text(p), "operation %d", failing)
			f.requireOnlyLiveFiles(p)
		})
	}
}

func TestPassWhoseEndCannotBeStoredIsRepeated(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		p := f.compacted("t", "a=1 |")
		f.Disk.Inject(func(op errorfs.Op) error {
			if op.Kind == errorfs.OpFileReadAt {
				f.Meta.Fail(syscall.EIO)
			}
			return nil
		})
		require.ErrorIs(t, f.pass(t.Context(), p), syscall.EIO)
		require.Zero(t, p.Compaction.Below)
	})
}

// result returns the fields that the first pass has logged.
func (f *fixture) result() map[string]any {
	return f.Logs.FilterMessage("compacted").All()[0].ContextMap()
}

func TestPassReportsItsResult(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		p := f.compacted("t", "a=1 a=2 | b=1 |")
		before := segment.SizeOf(segmentsOf(p))
		require.NoError(t, f.pass(t.Context(), p))
		fields := f.result()
		require.Equal(t, before, fields["bytes_before"])
		require.Equal(t, segment.SizeOf(segmentsOf(p)), fields["bytes_after"])
		stored, err := f.Meta.Get(p.ID().Key(schema.KeyCompactedBelow))
		require.NoError(t, err)
		require.Equal(t, schema.EncodeCompactedBelow(3), stored)
	})
}

func TestCopyNeedsSpaceOnlyForWhatItKeeps(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		p := f.compacted("t", "a=1 a=2 a=3 a=4 |")
		f.Dir.Space.SetFull(true)
		f.Disk.Usage = &vfs.DiskUsage{AvailBytes: uint64(segment.SizeOf(segmentsOf(p)))/4 + copyReserve - 1}
		require.ErrorContains(t, f.pass(t.Context(), p), "not enough disk space to copy")
		f.Disk.Usage.AvailBytes++
		f.compactor.Round(t.Context())
		require.Equal(t, "a=4 |", f.text(p))
	})
}

func TestCopyStopsWhenAppendsTakeItsSpace(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		p := f.compacted("t", "a=1 a=2 |")
		f.Disk.Usage = &vfs.DiskUsage{AvailBytes: 2 * volume.MetadataReserve}
		f.Disk.Inject(func(op errorfs.Op) error {
			if op.Kind == errorfs.OpCreate && strings.HasPrefix(op.Path, p.Topic.Dir) {
				f.Disk.Usage.AvailBytes = copyReserve
			}
			return nil
		})
		require.ErrorIs(t, f.pass(t.Context(), p), errNoSpace)
		require.Equal(t, "a=1 a=2 |", f.text(p))
		f.requireOnlyLiveFiles(p)
	})
}

func TestRateCountsEachReadAndWrite(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		p := f.compacted("t", "a=1 a=2 | b=1 |")
		f.compactor.Rate = segmentsOf(p)[1].Size // a batch in each virtual second
		began := time.Now()
		f.requireRound(p, "a=2 | b=1 |")
		const indexed, compared = 3, 2
		const copied, written = 2, 1
		require.Equal(t, (indexed+compared+copied+written)*time.Second, time.Since(began))

		// The next pass does not index the clean segments, which it only compares.
		f.write(p, "c=1 |")
		began = time.Now()
		f.requireRound(p, "a=2 | b=1 | c=1 |")
		require.Equal(t, (1+3)*time.Second, time.Since(began))
	})
}
