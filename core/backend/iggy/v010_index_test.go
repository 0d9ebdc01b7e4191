package iggy

import (
	"encoding/binary"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/journal"
	"github.com/iggykafka/gateway/core/topicconfig"
)

// damageIndex makes a poll of a message in the first segment of the topic t skip the rest of that segment, which has
// four messages. rebuild takes the steps of driver.RepairSteps.
func (b *box) damageIndex(entry int) (rebuild func()) {
	real, ok := b.server.(*iggytest.Process)
	if !ok {
		repair, err := b.server.(*iggytest.Standin).Misindex(b.cfg.Stream, "t", 0, uint64(entry), 4-entry)
		require.NoError(b, err)
		return repair
	}
	sealed, err := filepath.Glob(filepath.Join(real.Data(), "streams/*/topics/*/partitions/0/00000000000000000004.index"))
	require.NoError(b, err)
	require.Len(b, sealed, 1)
	dir := filepath.Dir(sealed[0])
	index, err := os.OpenFile(filepath.Join(dir, "00000000000000000000.index"), os.O_WRONLY, 0)
	require.NoError(b, err)
	_, err = index.WriteAt(binary.LittleEndian.AppendUint64(nil, 1<<24), int64(entry)*24+16) // the entry's position in the segment
	require.NoError(b, err)
	require.NoError(b, index.Close())
	return func() {
		real.Stop()
		indexes, err := filepath.Glob(filepath.Join(dir, "*.index"))
		require.NoError(b, err)
		for _, name := range indexes {
			require.NoError(b, os.Remove(name))
		}
		real.Start()
	}
}

// requireIndexRemedy checks that health and the preview of accept-loss advise rebuilding the partition's index.
func (b *box) requireIndexRemedy(p backend.Partition) {
	b.Helper()
	pending, err := b.store.PendingLoss(b.Context(), p)
	require.NoError(b, err)
	require.Contains(b, pending.Note, driver.RepairSteps)
	outages := b.store.Outages()
	require.Len(b, outages, 1)
	require.Equal(b, p, outages[0].Partition)
	require.True(b, strings.HasPrefix(outages[0].Remedy, driver.RepairSteps), outages[0].Remedy)
}

// withoutRepairAdvice returns the preview of a loss as it would be on a server that needs no repair.
func (b *box) withoutRepairAdvice(l backend.Loss) backend.Loss {
	if caps := b.store.server.Capabilities(); caps.StartNeedsRepair {
		l.Note = strings.TrimPrefix(strings.TrimPrefix(l.Note, caps.RepairFirst("accept the loss")), "; ")
	}
	return l
}

func TestDamagedIndexSkipsNoRecord(t *testing.T) {
	t.Parallel()
	iggytest.EachAt(t, iggytest.V010, func(t *testing.T, start iggytest.Start) {
		for name, c := range map[string]struct {
			format string
			entry  int
		}{"first record": {"record", 0}, "middle record": {"record", 1}, "last record": {"record", 3}, "batch": {"batch", 1}} {
			t.Run(name, func(t *testing.T) {
				b := newBox(t, start(t, iggytest.NoFsync()), func(c *Config) { c.CacheBytes = 0 })
				p := b.create("t", topicconfig.Format, c.format, "segment.bytes", "1048576")
				for range 6 {
					b.put(p, make([]byte, 300_000), "k")
				}
				b.close()
				rebuild := b.damageIndex(c.entry)
				b.open()
				for range 5 { // more tries than it takes to skip a message that server 0.8 omits
					_, _, err := b.read(p, int64(c.entry), 1)
					require.ErrorIs(t, err, backend.ErrUnreadable)
				}
				require.Zero(t, b.start(p))
				require.Positive(t, b.store.failedReads.Count())
				b.requireIndexRemedy(p)

				rebuild()
				require.EventuallyWithT(t, func(t *assert.CollectT) {
					_, _, err := b.read(p, int64(c.entry), 1)
					require.NoError(t, err)
					require.Empty(t, b.problems())
				}, soon, 20*time.Millisecond)
				require.Equal(t, []int64{0, 1, 2, 3, 4, 5}, b.visible(p))
			})
		}
	})
}

func TestDamagedIndexOfTheJournalIsNoLoss(t *testing.T) {
	t.Parallel()
	b, server := newBox010(t)
	for _, name := range []string{"a", "b", "c"} {
		b.create(name)
	}
	repair, err := server.Misindex(b.cfg.InternalStream, "state-1", 0, 0, 2)
	require.NoError(t, err)
	_, err = journal.Read(t.Context(), b.store.server, b.cfg.InternalStream)
	require.ErrorIs(t, err, driver.ErrFailedRead)
	require.ErrorContains(t, err, "an index is damaged")
	repair()
	_, err = journal.Read(t.Context(), b.store.server, b.cfg.InternalStream)
	require.NoError(t, err)
}

func TestDamagedIndexOfABaseSkipsNoRecord(t *testing.T) {
	t.Parallel()
	b, server := newBox010(t, func(c *Config) { c.CacheBytes = 0 })
	p := b.createWithBase("record")
	want := slices.Clone(b.visible(p))
	repair, err := server.Misindex(b.listed(p).BaseStream(), b.base(p).Name.String(), 0, 0, 1)
	require.NoError(t, err)
	_, _, err = b.read(p, b.start(p), 1)
	require.ErrorIs(t, err, backend.ErrUnreadable)
	b.requireIndexRemedy(p)
	repair()
	require.Equal(t, want, b.visible(p))
}

// A start without the repair script, and some damage to an index, fail a read just as a damaged record does.
func TestEveryFailedReadAdvisesTheRepairFirst(t *testing.T) {
	t.Parallel()
	b, server := newBox010(t, func(c *Config) { c.CacheBytes = 0 })
	p := b.create("t")
	for _, value := range []string{"first", "unreadable", "last"} {
		b.put(p, []byte(value), "k")
	}
	server.Corrupt("unreadable")
	_, _, err := b.read(p, 1, 1)
	require.ErrorIs(t, err, backend.ErrUnreadable)
	b.requireIndexRemedy(p)
	require.Eventually(t, func() bool { return b.advice("unreadable") != "" }, soon, 20*time.Millisecond)
	findings, err := Inspect(t.Context(), b.cfg, false, zap.NewNop())
	require.NoError(t, err)
	require.Contains(t, fmt.Sprint(findings), driver.RepairSteps)
}

func TestLostStartAdvisesTheRepairFirst(t *testing.T) {
	t.Parallel()
	b, _ := newBox010(t)
	p := b.deleteFirstSegment("record", "3600000")
	require.NotEmpty(t, b.problems())
	b.requireIndexRemedy(p)
}
