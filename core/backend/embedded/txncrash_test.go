package embedded_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/internal/test/tier"
)

// The store crashes before each write of transactions, checkpoints and compactions. After
// the open transactions are aborted, consumers must get no aborted value. They must get the
// last acknowledged commit or a later one, unless power failed without storage.sync.
func TestTransactionsCutShort(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	for _, sync := range []bool{false, true} {
		t.Run(fmt.Sprint("sync=", sync), func(t *testing.T) {
			t.Parallel()
			cfg := withoutSync()
			cfg.Sync = sync
			b, at, p := newCompactBox(t, cfg, "delete.retention.ms", "0")
			b.close()
			taken := &snapshots{fs: b.fs.(*vfs.MemFS)}
			b.fs, b.opts.Log = errorfs.Wrap(taken.fs, errorfs.InjectorFunc(taken.inject)), zap.NewNop()
			b.open()
			record := func(on bool) int {
				taken.mu.Lock()
				defer taken.mu.Unlock()
				taken.on = on
				return len(taken.all)
			}
			var (
				committed    []string
				acknowledged []int // the number of snapshots before each commit was acknowledged
			)
			record(true)
			for round := range int16(3) {
				committed = append(committed, fmt.Sprint("committed ", round))
				transact(b, p, pairs(at.ms(), "a="+committed[round]).From(7, 2*round, 0))
				roll(at)
				mark(b, p, 7, 2*round+1, commitMarker)
				acknowledged = append(acknowledged, record(true))
				transact(b, p, pairs(at.ms(), "a=aborted").From(7, 2*round+1, 0))
				require.NoError(t, b.store.Tick())
				roll(at)
				mark(b, p, 7, 2*round+2, abortMarker)
				b.store.Compact()
			}
			require.Greater(t, record(false), 100)
			b.close()
			for i, one := range taken.all {
				b.fs = one.fs
				if one.percent < 100 {
					b.opts.BootID = func() string { return "next boot" }
				} else {
					b.opts.BootID = func() string { return "boot" }
				}
				b.open()
				mark(b, p, 7, 100, abortMarker)
				got := committedValues(b, p)
				require.Subset(t, committed, got, "%s, %d%%", one.op, one.percent)
				if n, _ := slices.BinarySearch(acknowledged, i+1); n > 0 && (sync || one.percent == 100) {
					require.NotEmpty(t, got, "%s, %d%%", one.op, one.percent)
					require.Contains(t, committed[n-1:], got[len(got)-1], "%s, %d%%", one.op, one.percent)
				}
				b.close()
			}
		})
	}
}
