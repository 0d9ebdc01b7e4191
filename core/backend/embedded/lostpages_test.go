package embedded_test

import (
	"maps"
	"slices"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/record/recordtest"
)

// putNumbered appends the offsets from one up to another, in batches of 1,000 bytes.
func putNumbered(b *box, p backend.Partition, from, to int64) {
	for offset := from; offset < to; offset++ {
		put(b, p, recordtest.Values(numbered(offset)))
	}
}

// zeroSector clears one sector inside the batch of an offset that putNumbered wrote.
func zeroSector(data []byte, offset int) []byte {
	clear(data[(offset*1000+511)/512*512:][:512])
	return data
}

// failPower stores a checkpoint, simulates a power failure that loses no page,
// and changes the first segment. It returns the segment's new contents.
func failPower(b *box, p backend.Partition, change func([]byte) []byte) []byte {
	require.NoError(b, b.store.Tick())
	require.NoError(b, commitAt(b, p, 1)) // writes the checkpoint out
	b.fs = crashed(b.fs.(*vfs.MemFS), 100, 1)
	b.close()
	b.opts.BootID = func() string { return "after the power failure" }
	file := segmentPath(b, p, "0")
	edit(b, b.fs, file, change)
	return contents(b, b.fs, "/data/topics")[file]
}

func requireLog(b *box, p backend.Partition, readable int, unreadable ...int64) {
	b.Helper()
	records, failed := consume(b, p)
	require.Equal(b, unreadable, failed)
	require.Len(b, records, readable)
}

// Each case syncs offsets 0 to 9 in its own way, and then appends offsets 10 to 14.
func TestZeroSectorInSyncedRecordsIsDamage(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		configs []string
		sync    bool
		then    func(*box)
	}{
		"clean shutdown":           {then: func(b *box) { b.reopen() }},
		"clean shutdown and crash": {then: func(b *box) { b.reopen(); b.kill() }},
		"flush.messages":           {configs: []string{"flush.messages", "10"}, then: func(*box) {}},
		"flush.ms":                 {configs: []string{"flush.ms", "10"}, then: func(*box) { time.Sleep(time.Second) }},
		"storage.sync": {sync: true, then: func(b *box) {
			require.NoError(b, b.store.Tick())
			newTopic(b, "writes the checkpoint out")
			b.cfg.Sync = false
			b.kill()
		}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				cfg := withoutSync()
				cfg.Sync = c.sync
				b := newBox(t, nil, cfg)
				p := newTopic(b, "t", c.configs...)
				putNumbered(b, p, 0, 10)
				c.then(b)
				putNumbered(b, p, 10, 15)
				failPower(b, p, func(data []byte) []byte { return zeroSector(zeroSector(data, 2), 12) })
				b.open()
				requireLog(b, p, 11, 2) // the log ends at 12, which was not synced
			})
		})
	}
}

// A flush.ms sync can come after the last checkpoint that an append has caused.
func TestCheckpointRecordsLateFlush(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := newBox(t, nil, withoutSync())
		p := newTopic(b, "t", "flush.ms", "7000")
		putNumbered(b, p, 0, 10)
		time.Sleep(8 * time.Second)
		failPower(b, p, func(data []byte) []byte { return zeroSector(data, 2) })
		b.open()
		requireLog(b, p, 9, 2)
	})
}

// A live copy can have a shorter file than its metadata records, which is then reread.
func TestZeroSectorInShortSyncedSegmentIsDamage(t *testing.T) {
	t.Parallel()
	cfg := withoutSync()
	cfg.Sync = true
	b := newBox(t, nil, cfg)
	p := newTopic(b, "t")
	putNumbered(b, p, 0, 10)
	b.store.Trim() // or the replay would undo the damage
	failPower(b, p, func(data []byte) []byte { return zeroSector(data, 2)[:8500] })
	b.open()
	requireLog(b, p, 7, 2)
}

func TestLostPagesAtTheEndNeedNoQuarantine(t *testing.T) {
	t.Parallel()
	b := newBox(t, nil, withoutSync())
	p := newTopic(b, "t")
	putNumbered(b, p, 0, 10)
	failPower(b, p, func(data []byte) []byte { clear(data[4096:]); return data })
	b.open()
	requireLog(b, p, 4)
	require.NotContains(t, strings.Join(slices.Collect(maps.Keys(contents(t, b.fs, "/data"))), " "), "quarantine")
}

func TestIntactBatchesBehindLostPagesAreKept(t *testing.T) {
	t.Parallel()
	// Each case starts the store on a disk with a fault, which it may switch off.
	for name, c := range map[string]struct {
		err   error
		kind  errorfs.OpKind
		start func(b *box, p backend.Partition, fault *errorfs.Toggle)
	}{
		"working disk":  {nil, errorfs.OpLink, func(b *box, _ backend.Partition, _ *errorfs.Toggle) { b.open() }},
		"no hard links": {syscall.EPERM, errorfs.OpLink, func(b *box, _ backend.Partition, _ *errorfs.Toggle) { b.open() }},
		"full disk with a reserve": {syscall.ENOSPC, errorfs.OpMkdirAll, func(b *box, _ backend.Partition, fault *errorfs.Toggle) {
			reserve, err := b.fs.Create("/data/RESERVE", vfs.WriteCategoryUnspecified)
			require.NoError(b, err)
			require.NoError(b, reserve.Close())
			b.fs = errorfs.Wrap(b.fs, errorfs.InjectorFunc(func(op errorfs.Op) error {
				if op.Kind == errorfs.OpRemove && op.Path == "/data/RESERVE" {
					fault.Off()
				}
				return nil
			}))
			b.open()
		}},
		"full disk": {syscall.ENOSPC, errorfs.OpMkdirAll, func(b *box, p backend.Partition, fault *errorfs.Toggle) {
			b.open().StopSupervisor()
			requireLog(b, p, 2)
			require.ErrorIs(b, b.store.Healthy(b.Context()), syscall.ENOSPC)
			b.store.Retain()
			fault.Off()
			require.NoError(b, b.store.Reopen())
		}},
		"no permission": {syscall.EACCES, errorfs.OpMkdirAll, func(b *box, p backend.Partition, fault *errorfs.Toggle) {
			b.open().Retain()
			require.ErrorIs(b, appendOne(b.store, p, recordtest.Values("x")).Err, backend.ErrStorage)
			fault.Off()
			b.reopen()
		}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := newBox(t, nil, withoutSync())
			p := newTopic(b, "t", "retention.bytes", "0")
			putNumbered(b, p, 0, 10)
			file := failPower(b, p, func(data []byte) []byte { return zeroSector(data, 2) })
			fault := &errorfs.Toggle{Injector: errorfs.InjectorFunc(func(op errorfs.Op) error {
				if op.Kind == c.kind && (op.Kind == errorfs.OpLink || strings.Contains(op.Path, "quarantine")) {
					return c.err
				}
				return nil
			})}
			fault.On()
			b.fs = errorfs.Wrap(b.fs, fault)
			logs := watchLog(b)
			c.start(b, p, fault)

			requireLog(b, p, 2)
			require.Equal(t, backend.Appended{BaseOffset: 2, AppendTime: -1}, appendOne(b.store, p, recordtest.Values("x")))
			b.store.Retain()
			require.Empty(t, contents(t, b.fs, "/data/topics"))
			entries := logs.FilterMessageSnippet("intact batches behind them").All()
			require.NotEmpty(t, entries)
			logged := entries[len(entries)-1].ContextMap()
			require.EqualValues(t, 3, logged["intact_offset"])
			require.Equal(t, map[string][]byte{logged["copy"].(string): file}, contents(t, b.fs, "/data/quarantine"))
		})
	}
}

func TestVerifyReportsIntactBatchesBehindLostPages(t *testing.T) {
	t.Parallel()
	b := newBox(t, nil, withoutSync())
	p := newTopic(b, "t")
	putNumbered(b, p, 0, 10)
	failPower(b, p, func(data []byte) []byte { return zeroSector(data, 2) })
	report := repair(b)
	require.Len(t, report.Problems, 1)
	require.Contains(t, report.Problems[0].Action, "without the intact records from offset 3 on")
	require.Len(t, contents(t, b.fs, report.Quarantine), 1)
}
