package partition

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/record/recordtest"
)

// Compaction resumes when a log has its records again, although no client uses the partition.
func TestCleanerNoticesThatALogIsRestored(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := newWriterFakes(t, 1, soleReader)
		require.Equal(t, stored(0), f.append(0, recordtest.Values("a", "b", "c", "d")))
		f.idle(0)
		f.records.change(0, func(l *fakeLog) { l.last = 1 })
		_, err := f.part(0).refreshEnd(t.Context())
		require.ErrorIs(t, err, backend.ErrStorage)
		log := f.part(0).ForCleaner()
		time.Sleep(lossTTL)
		_, err = log.Extent(t.Context())
		require.ErrorIs(t, err, backend.ErrUnavailable)

		f.records.change(0, func(l *fakeLog) { l.last = 3 })
		time.Sleep(lossTTL)
		extent, err := log.Extent(t.Context())
		require.NoError(t, err)
		require.EqualValues(t, 4, extent.End)
		require.Zero(t, f.Truncated())
	})
}
