package partition

import (
	"testing"
	"testing/synctest"
	"time"

	iggcon "github.com/apache/iggy/foreign/go/contracts"
	ierror "github.com/apache/iggy/foreign/go/errors"
	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/bounds"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/part"
	"github.com/iggykafka/gateway/core/record/recordtest"
)

// Compaction resumes when a log has its records again, although no client uses the partition.
func TestCleanerNoticesThatALogIsRestored(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := newWriterFakes(t, 1, soleReader)
		require.Equal(t, storedAt(0), f.append(0, recordtest.Values("a", "b", "c", "d")))
		f.idle(0)
		f.records.change(0, func(l *fakeLog) { l.last = 1 })
		_, err := f.part(0).log.RefreshEnd(t.Context())
		require.ErrorIs(t, err, backend.ErrStorage)
		log := f.part(0).ForCleaner()
		time.Sleep(bounds.LossTTL)
		_, err = log.Extent(t.Context())
		require.ErrorIs(t, err, backend.ErrUnavailable)

		f.records.change(0, func(l *fakeLog) { l.last = 3 })
		time.Sleep(bounds.LossTTL)
		extent, err := log.Extent(t.Context())
		require.NoError(t, err)
		require.EqualValues(t, 4, extent.End)
		require.Zero(t, f.Logs.Refused())
	})
}

// storeWithUnknownOutcome appends a batch that the server stores. It rejects the polls that follow.
func (f *writerFakes) storeWithUnknownOutcome(b recordtest.Batch) {
	f.Helper()
	f.writes.each = func([]iggcon.IggyMessage) error {
		f.records.fail(ierror.ErrUnauthorized)
		return nil
	}
	require.ErrorIs(f, f.append(0, b).Err, backend.ErrOutcomeUnknown)
	synctest.Wait()
	f.writes.each = nil
	f.records.fail(nil)
}

// The writer must not take an acknowledged batch that it could not locate for a native client's.
func TestRetryAfterARejectedPollIsADuplicate(t *testing.T) {
	t.Parallel()
	for name, next := range map[string]fault{"same connection": fine, "new connection": otherOne} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				f := newWriterFakes(t, 1)
				require.Equal(t, storedAt(0), f.append(0, by(1, 0, "a")))
				f.writes.fails(next)
				f.storeWithUnknownOutcome(by(1, 1, "b"))
				require.Equal(t, twice(1), f.append(0, by(1, 1, "b")))
				require.Equal(t, storedAt(2), f.append(0, by(1, 2, "c")))
			})
		})
	}
}

// A fence that is not stored holds the log end offset, so it must not wait for the next batch.
func TestFenceIsStoredAfterAnOutage(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := newWriterFakes(t, 1, withFences)
		require.Equal(t, storedAt(0), f.append(0, by(1, 0, "a", "b")))
		f.writes.fails(lostUnwritten)
		f.storeWithUnknownOutcome(by(1, 2, "c"))
		f.Journal.Fail(backend.ErrUnavailable)
		require.ErrorIs(t, f.append(0, by(1, 2, "c")).Err, backend.ErrUnavailable)
		time.Sleep(part.Backoff.Max)

		f.Journal.Fail(nil)
		f.writes.write(0, natives("native"))
		time.Sleep(part.Backoff.Max)
		synctest.Wait()
		require.Equal(t, []string{"a", "b", "native"}, f.visible())
		require.Equal(t, storedAt(3), f.append(0, by(1, 2, "c")))
	})
}

// Native writes can bring a truncated log back to its length before the writer sees it.
func TestProducersAreForgottenAfterATruncationThatAReaderAccepted(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := newWriterFakes(t, 1, func(f *fakes) { f.cfg.AcceptTruncation = true })
		require.Equal(t, storedAt(0), f.append(0, by(1, 0, "a", "b")))
		require.Equal(t, storedAt(2), f.append(0, by(1, 2, "lost")))
		f.records.change(0, func(l *fakeLog) { l.last = 1 })
		require.Equal(t, []string{"a", "b"}, f.visible())
		f.writes.write(0, natives("native"))
		require.Equal(t, []string{"a", "b", "native"}, f.visible())

		require.Equal(t, storedAt(3), f.append(0, by(1, 2, "lost")))
		require.Equal(t, twice(0), f.append(0, by(1, 0, "a", "b")))
	})
}
