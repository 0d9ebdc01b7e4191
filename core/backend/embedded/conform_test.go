package embedded_test

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/backendtest"
	"github.com/iggykafka/gateway/core/backend/embedded"
	"github.com/iggykafka/gateway/core/topicconfig"
)

// box is a store that a test can close or crash, and open again.
type box struct {
	testing.TB
	fs    vfs.FS
	cfg   embedded.Config
	opts  embedded.Options
	store *embedded.Store

	producerLimit int // 0: the default
}

// newBox opens a store; the file system is in memory and can crash, unless fs is
// given.
func newBox(t testing.TB, fs vfs.FS, cfg embedded.Config) *box {
	if fs == nil {
		fs = vfs.NewCrashableMem()
		cfg.Dir = "/data"
	}
	cfg.Compaction.Interval = time.Hour // tests trigger compaction explicitly
	b := &box{TB: t, fs: fs, cfg: cfg}
	b.opts.BootID = func() string { return "boot" }
	b.opts.Log = zaptest.NewLogger(t, zaptest.Level(zap.WarnLevel))
	b.open()
	t.Cleanup(b.close)
	return b
}

func (b *box) open() *embedded.Store {
	b.Helper()
	s, err := b.try()
	require.NoError(b, err)
	b.store = s
	return s
}

// try starts a store and returns any error.
func (b *box) try() (*embedded.Store, error) {
	catalog, err := topicconfig.NewCatalog(nil)
	require.NoError(b, err)
	b.opts.FS = b.fs
	s := embedded.New(b.cfg, catalog, b.opts)
	if b.producerLimit > 0 {
		s.LimitProducers(b.producerLimit)
	}
	return s, s.Start(b.Context())
}

func (b *box) close() {
	if b.store != nil {
		require.NoError(b, b.store.Close())
		b.store = nil
	}
}

// closeAfterFailedSync closes a store that has not reopened since, which Close must report.
func (b *box) closeAfterFailedSync() {
	require.ErrorContains(b, b.store.Close(), "fsync failed")
	b.store = nil
}

func (b *box) reopen() backend.Backend {
	b.close()
	return b.open()
}

// kill simulates kill -9: everything written is kept, synced or not.
func (b *box) kill() backend.Backend { return b.lose(100) }

// lose simulates a power failure that keeps the given percentage of unsynced
// writes.
func (b *box) lose(percent int) backend.Backend {
	b.fs = crashed(b.fs.(*vfs.MemFS), percent, 1)
	return b.reopen()
}

func crashed(fs *vfs.MemFS, percent int, seed uint64) *vfs.MemFS {
	return fs.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: percent, RNG: rand.New(rand.NewPCG(seed, 0))})
}

func TestConform(t *testing.T) {
	t.Parallel()
	for name, sync := range map[string]bool{"sync off": false, "sync on": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			backendtest.Conform(t, func(t testing.TB) backendtest.Setup {
				cfg := withoutSync()
				cfg.Sync = sync
				b := newBox(t, nil, cfg)
				return setup(b)
			})
		})
	}
	t.Run("on disk", func(t *testing.T) {
		t.Parallel()
		backendtest.Conform(t, func(t testing.TB) backendtest.Setup {
			cfg := withoutSync()
			cfg.Dir = t.TempDir()
			s := setup(newBox(t, vfs.Default, cfg))
			s.Crash, s.Backup = nil, nil // another test kills processes
			return s
		})
	})
}

func setup(b *box) backendtest.Setup {
	return backendtest.Setup{
		Backend: b.store, Reopen: b.reopen, Crash: b.kill, Backup: b.backup,
		Retain:   func() { b.store.Retain() },
		Compact:  func() { b.store.Compact() },
		Verbatim: true, KeepsProducers: true,
	}
}
