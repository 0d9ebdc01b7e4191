package kv

import (
	"fmt"
	"io/fs"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/google/uuid"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/iggykafka/gateway/core/backend/embedded/internal/disktest"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/kv/pebblefile"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/schema"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/volume"
)

func openerOn(t *testing.T, files vfs.FS, name string) Opener {
	dir := volume.New(files, name, zap.NewNop(), time.Now())
	require.NoError(t, dir.Acquire())
	t.Cleanup(func() { require.NoError(t, dir.Release()) })
	return Opener{Dir: dir, BootID: func() string { return "boot" }, Access: WriteUnsynced}
}

func mustOpen(t *testing.T, o Opener) *DB {
	m, err := o.Open()
	require.NoError(t, err)
	return m
}

// overwrite puts a sector of zeros into the last file of the metadata store that has a suffix.
func overwrite(t *testing.T, o Opener, suffix string, offset int64) {
	names, err := o.Dir.FS.List(o.Dir.Join(volume.MetaDir))
	require.NoError(t, err)
	var last string
	for _, name := range names {
		if strings.HasSuffix(name, suffix) {
			last = max(last, name)
		}
	}
	file, err := o.Dir.FS.OpenFile(o.Dir.Join(volume.MetaDir, last))
	require.NoError(t, err)
	_, err = file.WriteAt(make([]byte, 512), offset)
	require.NoError(t, err)
	require.NoError(t, file.Close())
}

// withGap returns a store whose log has a gap, and after it a value of KeyLastProcess.
func withGap(t *testing.T, process string, closed bool) (Opener, *disktest.Disk) {
	disk := disktest.New()
	o := openerOn(t, disk, "/data")
	require.NoError(t, mustOpen(t, o).Close())
	m := mustOpen(t, o)
	require.NoError(t, m.Set([]byte("torn"), []byte(strings.Repeat("x", 1000)), Written))
	require.NoError(t, m.Set(schema.PlainKey(schema.KeyLastProcess), []byte(process), Written))
	if closed {
		m.readOnly = true // so that the commits stay in the log
		require.NoError(t, m.Close())
	} else {
		m.Abandon()
	}
	overwrite(t, o, ".log", 0)
	return o, disk
}

func TestGapIsDamageAfterACleanShutdown(t *testing.T) {
	for _, c := range []struct {
		process         string
		closed, damaged bool
	}{
		{`{"clean":true}`, true, true},
		{`{"clean":true}`, false, false},
		{`{"clean":false}`, true, false},
		{`{"clean":true,"boot":1}`, true, false},
	} {
		o, _ := withGap(t, c.process, c.closed)
		gap, err := o.Check("/data/meta")
		if c.damaged {
			require.ErrorIs(t, err, pebblefile.ErrDamaged)
		} else {
			require.NoError(t, err, c)
			require.NotNil(t, gap, c)
		}
	}
}

func TestTornLogIsDroppedOnlyOnceItIsKept(t *testing.T) {
	o, disk := withGap(t, "{}", false)
	core, logs := observer.New(zap.WarnLevel)
	o.Dir.Log = zap.New(core)
	disk.Fail(errorfs.OpMkdirAll, volume.QuarantineDir, syscall.EIO)
	_, err := o.Open()
	require.ErrorIs(t, err, syscall.EIO)
	require.Zero(t, logs.Len())

	disk.Inject(nil)
	require.NoError(t, mustOpen(t, o).Close())
	require.Equal(t, 1, logs.FilterMessageSnippet("torn by a power failure").Len())
}

// Pebble refuses a log that ends in zeros, unless it is the last one that is needed.
func TestZerosAfterTheLogAreNoDamageInRepeatedCrashes(t *testing.T) {
	o := openerOn(t, disktest.New(), "/data")
	o.Access = WriteSynced
	m := mustOpen(t, o)
	require.NoError(t, m.Set([]byte("kept"), []byte("value"), Acknowledged))
	m.Abandon()

	m = mustOpen(t, o)
	require.NoError(t, m.Set([]byte("lost"), []byte("value"), Written))
	m.Abandon()
	overwrite(t, o, ".log", 0) // a power failure has kept only the log's length

	mustOpen(t, o).Abandon()
	m = mustOpen(t, o)
	defer m.Abandon()
	value, err := m.Get([]byte("kept"))
	require.NoError(t, err)
	require.Equal(t, "value", string(value))
}

func TestNewStoreSyncsItsDirectories(t *testing.T) {
	for _, c := range []struct {
		path        string
		fault, want error
	}{
		{"/", syscall.EIO, syscall.EIO},
		{"/", fs.ErrPermission, nil},
		{"/data", syscall.EIO, syscall.EIO},
	} {
		disk := disktest.New()
		o := openerOn(t, disk, "/data")
		var initializing atomic.Bool // Pebble syncs "/data" too, but not "/"
		disk.Inject(func(op errorfs.Op) error {
			if op.Path == "/" {
				initializing.Store(true)
			}
			if initializing.Load() && op.Kind == errorfs.OpOpenDir && op.Path == c.path {
				return c.fault
			}
			return nil
		})
		m, err := o.Open()
		require.ErrorIs(t, err, c.want, c)
		if err == nil {
			require.NoError(t, m.Close())
		}
	}
}

func TestStoreWithoutADatabaseIsNewOnlyIfItHasNothingElse(t *testing.T) {
	disk := disktest.New()
	o := openerOn(t, disk, "/data")
	require.NoError(t, disk.MkdirAll("/data/meta", volume.DirMode))
	require.NoError(t, o.ReadAll(o.Dir.FS), "its creation was interrupted")

	disktest.CreateWith(t, disk, "/data/meta/000005.sst", "")
	require.ErrorContains(t, o.ReadAll(o.Dir.FS), "store is empty, but it has table files")
	var listed bool
	disk.Inject(func(op errorfs.Op) error {
		if op.Kind == errorfs.OpList && op.Path == "/data/meta" && !listed {
			listed = true
			return syscall.EIO
		}
		return nil
	})
	_, err := o.Check("/data/meta")
	require.ErrorIs(t, err, syscall.EIO)

	require.NoError(t, disk.MkdirAll(o.Dir.TopicPath(uuid.UUID{1}), volume.DirMode))
	require.ErrorContains(t, o.ReadAll(o.Dir.FS), "segment files of 1 topics exist")
}

func TestReadAllFindsWhatAStartSkips(t *testing.T) {
	disk := disktest.New()
	o := openerOn(t, disk, "/data")
	m := mustOpen(t, o)
	b := m.Batch()
	for offset := range int64(2000) {
		b.Set(schema.Partition{}.NumberKey(schema.KeyIndex, offset), fmt.Append([]byte{1}, offset*offset))
	}
	require.NoError(t, b.Commit(Written))
	require.NoError(t, m.Close())

	var opened atomic.Int32
	disk.Inject(func(op errorfs.Op) error {
		if op.Kind == errorfs.OpOpen && strings.Contains(op.Path, "OPTIONS") && opened.Add(1) > 1 { // the first is for Check
			return syscall.EIO
		}
		return nil
	})
	require.ErrorIs(t, o.ReadAll(o.Dir.FS), syscall.EIO)
	disk.Inject(nil)
	require.NoError(t, o.ReadAll(o.Dir.FS))

	overwrite(t, o, ".sst", 10_000)
	_, err := o.Check("/data/meta")
	require.NoError(t, err)
	require.ErrorContains(t, o.ReadAll(o.Dir.FS), "checksum mismatch")
}
