package durability

import (
	"io/fs"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend/embedded/internal/disktest"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/volume"
)

// afterCrash runs a test on a store whose only segment has lost two acknowledged appends, which are in the file
// of the shared log with the given name.
func afterCrash(t *testing.T, test func(t *testing.T, s *store, p *testLog, walName string)) {
	withStore(t, func(t *testing.T, earlier *store) {
		p := earlier.addLog(earlier.synced)
		p.acknowledge("one")
		p.acknowledge("two")
		earlier.Close()
		disktest.CreateWith(t, earlier.disk, p.status().Last.Name, "")
		s := newStore(t, earlier.disk)
		names, err := s.disk.List(s.Dir.SharedLogPath())
		require.NoError(t, err)
		test(t, s, s.addLog(s.synced), s.Dir.SharedLogPath()+"/"+names[0])
	})
}

// walSize is the size of the groups in that file.
const walSize = 2 * (16 + 40 + 3)

func (s *store) overwrite(name string, at int64) {
	file, err := s.Dir.FS.OpenFile(name)
	require.NoError(s.t, err)
	_, err = file.WriteAt([]byte("?"), at)
	require.NoError(s.t, err)
}

func TestReplayRestoresAndSyncsTheSegments(t *testing.T) {
	afterCrash(t, func(t *testing.T, s *store, p *testLog, walName string) {
		disktest.CreateWith(t, s.disk, "/RESERVE", "")
		s.overwrite(walName, 512) // a group that has lost its first sector
		require.Equal(t, "0-0", s.syncs(func() { require.NoError(t, s.Replay(t.Context())) }))
		require.Equal(t, "onetwo", p.contents())
		require.NoError(t, p.Err())
		require.NoError(t, s.Meta.Failure())
		require.True(t, s.disk.Has("/RESERVE"))
		require.False(t, s.disk.Has(s.Dir.Quarantine.Dir))
		s.requireLogged("ignoring the incomplete end")
	})
}

func TestReplayCreatesNoSegment(t *testing.T) {
	afterCrash(t, func(t *testing.T, s *store, p *testLog, walName string) {
		require.NoError(t, s.disk.Remove(p.status().Last.Name))
		require.NoError(t, s.Replay(t.Context()))
		require.False(t, s.disk.Has(p.status().Last.Name))
		require.False(t, s.disk.Has(walName))
	})
}

func TestPartitionThatCannotBeReplayedIsOfflineAndKeepsItsEntries(t *testing.T) {
	for kind, logged := range map[errorfs.OpKind]string{
		errorfs.OpStat: "cannot be read", errorfs.OpCreate: "cannot be read",
		errorfs.OpFileWriteAt: "cannot sync a partition", errorfs.OpFileSyncData: "cannot sync a partition",
	} {
		afterCrash(t, func(t *testing.T, s *store, p *testLog, walName string) {
			s.disk.Fail(kind, ".log", syscall.EIO)
			require.NoError(t, s.Replay(t.Context()))
			require.ErrorIs(t, p.Err(), syscall.EIO)
			require.True(t, s.disk.Has(walName))
			s.requireLogged(logged)
			require.False(t, s.log.RemoveIfEmpty())
		})
	}
}

func TestReplayOnAFullDiskUsesTheBallast(t *testing.T) {
	afterCrash(t, func(t *testing.T, s *store, p *testLog, _ string) {
		disktest.CreateWith(t, s.disk, "/RESERVE", "")
		s.disk.Inject(func(op errorfs.Op) error {
			if op.Kind == errorfs.OpFileWriteAt && s.disk.Has("/RESERVE") {
				return syscall.ENOSPC
			}
			return nil
		})
		require.NoError(t, s.Replay(t.Context()))
		require.NoError(t, p.Err())
		require.Equal(t, "onetwo", p.contents())
	})
	afterCrash(t, func(t *testing.T, s *store, _ *testLog, walName string) {
		s.logs = nil // its topic has been deleted, but its file has not
		s.disk.Fail(errorfs.OpFileWriteAt, ".log", syscall.ENOSPC)
		require.NoError(t, s.Replay(t.Context()))
		require.True(t, s.disk.Has(walName))
		s.requireLogged("the disk has no room")
	})
}

func TestStoreTakesNoWriteBesideEntriesThatItCannotRemove(t *testing.T) {
	afterCrash(t, func(t *testing.T, s *store, _ *testLog, _ string) {
		s.disk.Fail(errorfs.OpRemove, ".wal", syscall.EIO)
		require.NoError(t, s.Replay(t.Context()))
		require.ErrorIs(t, s.Meta.Failure(), syscall.EIO)
	})
}

func TestUnreadableSharedLogStopsAStart(t *testing.T) {
	afterCrash(t, func(t *testing.T, s *store, _ *testLog, _ string) {
		s.disk.Fail(errorfs.OpOpen, ".wal", fs.ErrPermission)
		require.ErrorIs(t, s.Replay(t.Context()), fs.ErrPermission)
		_, err := Replayed(s.Dir, s.Meta)
		require.ErrorIs(t, err, fs.ErrPermission)
	})
}

// requireProblem checks the only problem that has been collected.
func (s *store) requireProblem(description string) {
	s.t.Helper()
	require.Len(s.t, s.Dir.Problems(), 1)
	require.Contains(s.t, s.Dir.Problems()[0].Description, description)
}

func TestOnlyARepairReplaysADamagedLog(t *testing.T) {
	afterCrash(t, func(t *testing.T, s *store, p *testLog, walName string) {
		s.overwrite(walName, 20)
		require.ErrorContains(t, s.Replay(t.Context()), "run kafka-gateway storage repair")

		s = newStore(t, s.disk)
		s.Dir.CollectProblems()
		s.disk.Fail(errorfs.OpMkdirAll, volume.QuarantineDir, syscall.EIO)
		require.ErrorIs(t, s.Replay(t.Context()), syscall.EIO)
		require.Empty(t, p.contents())

		s.disk.Inject(nil)
		s = newStore(t, s.disk)
		s.Dir.CollectProblems()
		require.NoError(t, s.Replay(t.Context()))
		require.True(t, s.Dir.SharedLogDamaged)
		s.requireProblem("log is damaged")
		require.True(t, s.disk.Has(s.Dir.Quarantine.Dir+walName))
		require.Equal(t, "\x00\x00\x00two", p.contents())
	})
}

func TestLogWithADamagedEndIsReportedAndKept(t *testing.T) {
	for _, failure := range []error{nil, syscall.EIO} {
		afterCrash(t, func(t *testing.T, s *store, p *testLog, walName string) {
			const description = "the end of the shared write-ahead log is damaged"
			s.overwrite(walName, walSize-1)
			s.Dir.CollectProblems()
			_, err := Replayed(s.Dir, s.Meta)
			require.NoError(t, err)
			s.requireProblem(description)
			s.requireLogged(description)

			s.disk.Fail(errorfs.OpMkdirAll, volume.QuarantineDir, failure)
			require.NoError(t, s.Replay(t.Context()))
			require.Equal(t, "one", p.contents())
			require.Equal(t, failure == nil, s.disk.Has(s.Dir.Quarantine.Dir+walName))
			if failure == nil {
				s.requireLogged(description)
			} else {
				s.requireLogged(description, "cannot keep a copy")
			}
		})
	}
}
