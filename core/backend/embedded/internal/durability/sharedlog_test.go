package durability

import (
	"context"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend/embedded/internal/disktest"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/segment"
)

func (s *store) trim() { s.Trim(s.t.Context()) }

func (s *store) holds(p *testLog, g segment.Segment) bool { return s.log.Holds(inSharedLog(p, g.File)) }

func TestBackgroundTrimHasAnIntervalAndAPace(t *testing.T) {
	withStore(t, func(t *testing.T, s *store) {
		for range trimBurst + 1 {
			s.addLog(s.synced).acknowledge(small)
		}
		s.tasks.Go(func() { s.Run(s.tasks.Context()) })
		require.Len(t, strings.Fields(s.syncsWithin(trimInterval)), trimBurst)
		require.Len(t, strings.Fields(s.syncsWithin(time.Second)), 1)
		require.True(t, s.log.RemoveIfEmpty())
	})
}

func TestBusySegmentIsSyncedEarly(t *testing.T) {
	withStore(t, func(t *testing.T, s *store) {
		p := s.addLog(s.synced)
		s.tasks.Go(func() { s.Run(s.tasks.Context()) })
		synctest.Wait()
		const nearlyLarge = "123456789"
		for range 2 {
			for range earlySyncAppends {
				require.Empty(t, s.syncs(func() { p.append(nearlyLarge) }))
			}
			require.Equal(t, "0-0", s.syncs(func() { p.append(nearlyLarge) }))
		}
	})
}

func TestTrimWritesAgainWhatAClosedFileMayHaveLost(t *testing.T) {
	withStore(t, func(t *testing.T, s *store) {
		p := s.addLog(s.synced)
		name := p.status().Last.Name
		p.acknowledge(small)
		changes := s.disk.Changes(s.trim)
		require.Contains(t, changes, "sync "+name)
		require.NotContains(t, changes, "write "+name)

		p.acknowledge(small)
		s.closeSegments()
		disktest.CreateWith(t, s.disk, name, small+"?????")
		s.trim()
		require.Equal(t, small+small, p.contents())
		s.requireLogged()
	})
}

func TestEntriesStayUntilTheirSegmentIsSyncedOrItsFileIsGone(t *testing.T) {
	for name, c := range map[string]struct {
		prepare func(*store, *testLog)
		logged  []string
	}{
		"deleted topic": {prepare: func(s *store, _ *testLog) { s.logs = nil }},
		"no segment":    {prepare: func(_ *store, p *testLog) { p.list.DropOldest(1) }},
		"dropped file":  {prepare: func(s *store, p *testLog) { s.Syncer.Files.Drop(p.status().Last.File) }},
		"dropped segment": {prepare: func(_ *store, p *testLog) {
			p.roll()
			p.list.DropOldest(1)
		}},
		"failed sync": {
			prepare: func(s *store, _ *testLog) { s.disk.Fail(errorfs.OpFileSyncData, ".log", syscall.EIO) },
			logged:  []string{"cannot sync a partition"},
		},
		"failed write": {
			prepare: func(s *store, _ *testLog) {
				s.closeSegments()
				s.disk.Fail(errorfs.OpFileWriteAt, ".log", syscall.EIO)
			},
			logged: []string{"cannot use the shared write-ahead log"},
		},
	} {
		withStore(t, func(t *testing.T, s *store) {
			p := s.addLog(s.synced)
			p.acknowledge(small)
			g := p.status().Last
			c.prepare(s, p)
			s.trim()
			require.True(t, s.holds(p, g), name)
			s.requireLogged(c.logged...)

			s.logs = nil
			s.Finish()
			s.requireLogged("still has records")
			require.NoError(t, s.disk.Remove(g.Name))
			s.Finish()
			require.True(t, s.log.RemoveIfEmpty(), name)
			s.requireLogged()
		})
	}
}

func TestCompactionHasItsRecordsRemovedFromTheSharedLog(t *testing.T) {
	withStore(t, func(t *testing.T, s *store) {
		p := s.addLog(s.synced)
		p.acknowledge(small)
		old := p.roll()
		s.Release(t.Context(), p, []segment.Segment{old})
		require.False(t, s.holds(p, old))
	})
}

func TestErrorsOfTheSharedLogAreReportedByTheirKind(t *testing.T) {
	withStore(t, func(t *testing.T, s *store) {
		for _, err := range []error{nil, context.Canceled, syscall.ENOSPC} {
			require.Equal(t, err, s.check(err))
			require.Equal(t, err == syscall.ENOSPC, s.Guard.Full())
			require.NoError(t, s.Failure.Err())
		}
		require.Error(t, s.check(syscall.EMFILE))
		require.NoError(t, s.Dir.Health.SyncErr())
		time.Sleep(2 * trimInterval)
		require.Equal(t, syscall.EMFILE, s.Failure.Err())
		time.Sleep(2 * trimInterval)
		require.NoError(t, s.Failure.Err())
	})
}
