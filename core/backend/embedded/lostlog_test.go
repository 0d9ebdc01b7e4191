package embedded_test

import (
	"bytes"
	"fmt"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/embedded"
	"github.com/iggykafka/gateway/core/topicconfig"
)

func (v *volumeBox) commitOffset(group string, p backend.Partition, offset int64) {
	commit := backend.Commit{Partition: p, CommittedOffset: backend.CommittedOffset{Offset: offset}}
	require.NoError(v, v.store.CommitOffsets(v.Context(), group, []backend.Commit{commit}))
}

func (v *volumeBox) problems() []embedded.Problem {
	report, err := embedded.Verify(v.Context(), v.cfg, v.opts)
	require.NoError(v, err)
	return report.Problems
}

// lengthOfGroups leaves out the zeros that a file of the shared log was prepared with. Its last record ends in one.
func lengthOfGroups(data []byte) int { return len(bytes.TrimRight(data, "\x00")) + 1 }

func TestCommitBeyondTheEndIsEvidenceOfALoss(t *testing.T) {
	withSharedLog(t, func(t *testing.T, v *volumeBox) {
		p := newTopic(v.box, "t")
		put(v.box, p, smallBatch("first"))
		put(v.box, p, smallBatch("second"))
		v.commitOffset("at the end", p, 1)
		v.commitOffset("g", p, 2)
		v.commitOffset("h", p, 2)
		v.commitOffset("ahead of the copy", newTopic(v.box, "mirror", topicconfig.MirrorSource, "source"), 5)
		v.powerOff()
		for path := range v.sharedLog() {
			edit(t, v.fs, path, func(data []byte) []byte { return data[:lengthOfGroups(data)/2] }) // between its groups, before a witness is stored
		}

		problems := v.problems()
		require.Len(t, problems, 1)
		require.Contains(t, problems[0].Description, `topic t partition 0: it ends at offset 1, but group "g" has committed 2`)
		v.start()
		require.Equal(t, 1, v.logs.FilterMessageSnippet("beyond the partition's end").Len())

		v.close() // a client may commit any offset, and a clean stop loses nothing
		require.Empty(t, v.problems())
	})
	onVolume(t, "the page cache is trusted", false, func(t *testing.T, v *volumeBox) {
		v.commitOffset("g", newTopic(v.box, "t"), 5)
		v.crash()
		v.start()
		require.Zero(t, v.logs.FilterMessageSnippet("beyond the partition's end").Len())
	})
}

// witnesses returns the paths of the files that vouch for those of the shared log.
func (v *volumeBox) witnesses() (paths []string) {
	names, err := v.inspect().List("/data")
	require.NoError(v, err)
	for _, name := range names {
		if strings.HasPrefix(name, "SYNCED-") {
			paths = append(paths, "/data/"+name)
		}
	}
	return paths
}

// powerOffWithJournal is powerOff on a file system whose journal has stored all names.
func (v *volumeBox) powerOffWithJournal() {
	dir, err := v.inspect().OpenDir("/data")
	require.NoError(v, err)
	require.NoError(v, dir.Sync())
	v.powerOff()
}

func TestLostEndOfSharedLogIsReported(t *testing.T) {
	t.Parallel()
	change := func(how func([]byte) []byte) func(*volumeBox, string) {
		return func(v *volumeBox, path string) { edit(v, v.fs, path, how) }
	}
	for name, c := range map[string]struct {
		lose func(v *volumeBox, path string)
		said string
		end  int64
	}{
		"flipped bit":        {change(func(data []byte) []byte { return flipAt(bytes.Index(data, []byte("record 3")))(data) }), "is damaged", 3},
		"cut between groups": {change(func(data []byte) []byte { return data[:lengthOfGroups(data)/2] }), "is shorter than what was synced", 2},
		"cut in a group":     {change(func(data []byte) []byte { return data[:lengthOfGroups(data)-1] }), "is shorter than what was synced", 3},
		"deleted file":       {func(v *volumeBox, path string) { require.NoError(v, v.fs.Remove(path)) }, "is missing", 0},
		"deleted directory":  {func(v *volumeBox, _ string) { require.NoError(v, v.fs.RemoveAll(sharedLogDir)) }, "is missing", 0},
	} {
		for _, repairs := range []bool{false, true} {
			onVolume(t, fmt.Sprint(name, "/repair=", repairs), true, func(t *testing.T, v *volumeBox) {
				p := newTopic(v.box, "t")
				for i := range 4 {
					put(v.box, p, smallBatch(fmt.Sprint("record ", i)))
				}
				v.powerOffWithJournal()
				for path := range v.sharedLog() {
					c.lose(v, path)
				}
				problems := v.problems()
				require.Len(t, problems, 1)
				require.Contains(t, problems[0].Description, c.said+", so acknowledged records may be lost")
				if repairs {
					repair(v.box)
				} else {
					v.start()
					require.Equal(t, 1, v.logs.FilterLevelExact(zap.ErrorLevel).FilterMessage(problems[0].Description).Len())
				}
				require.Equal(t, c.end, v.end(p))
				require.Equal(t, c.end > 0, v.has("/data/quarantine"))
				require.Empty(t, v.witnesses())
				v.close()
			})
		}
	}
}

func TestInterruptedWriteOfSharedLogIsNoProblem(t *testing.T) {
	withSharedLog(t, func(t *testing.T, v *volumeBox) {
		p := newTopic(v.box, "t")
		put(v.box, p, smallBatch("acknowledged"))
		v.powerOffWithJournal()
		for path := range v.sharedLog() {
			edit(t, v.fs, path, func(data []byte) []byte { return append(data, data[:100]...) })
		}
		require.Empty(t, v.problems())
		v.start()
		requireLog(v.box, p, 1)
		require.Equal(t, 1, v.logs.FilterMessageSnippet("left by an interrupted write").Len())
		require.Zero(t, v.logs.FilterMessageSnippet("may be lost").Len())
		require.False(t, v.has("/data/quarantine"))
	})
}

func TestWitnessNeverOutlivesItsFile(t *testing.T) {
	t.Parallel()
	for name, fault := range map[string]func(errorfs.Op) bool{
		"nothing fails":   func(errorfs.Op) bool { return false },
		"no removal":      func(op errorfs.Op) bool { return op.Kind == errorfs.OpRemove && strings.Contains(op.Path, "SYNCED-") },
		"no listing":      func(op errorfs.Op) bool { return op.Kind == errorfs.OpList && op.Path == "/data" },
		"no sync of that": func(op errorfs.Op) bool { return isSync(op) && op.Path == "/data" },
	} {
		onVolume(t, name, true, func(t *testing.T, v *volumeBox) {
			p := newTopic(v.box, "t")
			put(v.box, p, smallBatch("x"))
			dir, err := v.inspect().OpenDir("/data")
			require.NoError(t, err)
			require.NoError(t, dir.Sync())
			require.Len(t, v.witnesses(), 1)
			v.inject(func(op errorfs.Op) error {
				if fault(op) {
					return syscall.EIO
				}
				return nil
			})
			v.store.Trim()
			require.Equal(t, name == "nothing fails", len(v.sharedLog()) == 0)
			v.powerOff()
			require.Empty(t, v.problems())
		})
	}
}

// An earlier release knows no witnesses, and leaves them when it replays the log.
func TestWitnessIsIgnoredAfterACleanStop(t *testing.T) {
	withSharedLog(t, func(t *testing.T, v *volumeBox) {
		put(v.box, newTopic(v.box, "t"), smallBatch("x"))
		left := v.witnesses()[0]
		v.close()
		require.Empty(t, v.witnesses())
		_, err := v.fs.Create(left, "")
		require.NoError(t, err)
		require.Empty(t, v.problems())
		v.start()
		require.Empty(t, v.witnesses())
		require.Zero(t, v.logs.FilterLevelExact(zap.ErrorLevel).Len())
	})
}

func TestWitnessIsIgnoredAfterACrashOfAnEarlierRelease(t *testing.T) {
	withSharedLog(t, func(t *testing.T, v *volumeBox) {
		put(v.box, newTopic(v.box, "t"), smallBatch("x"))
		left := v.witnesses()[0]
		v.store.Trim()
		_, err := v.fs.Create(left, "")
		require.NoError(t, err)
		require.NoError(t, v.store.ActAsEarlierRelease())
		v.powerOffWithJournal()
		require.Equal(t, []string{left}, v.witnesses())
		require.Empty(t, v.problems())
		v.start()
		require.Empty(t, v.witnesses())
		require.Zero(t, v.logs.FilterMessageSnippet("may be lost").Len())
	})
}

func TestReplayWithoutSpaceNamesItsRemedy(t *testing.T) {
	withSharedLog(t, func(t *testing.T, v *volumeBox) {
		p := newTopic(v.box, "t")
		put(v.box, p, smallBatch("needs space"))
		v.powerOff()
		v.fail(always, errorfs.OpFileWriteAt, "topics", syscall.ENOSPC)
		v.start()
		require.Equal(t, 1, v.logs.FilterMessageSnippet("no room to replay the shared write-ahead log: enlarge the volume").Len())
		require.Contains(t, v.store.Outages()[0].Remedy, "never topics/wal")
		v.mend()
		v.wait(time.Minute)
		requireLog(v.box, p, 1)
	})
}
