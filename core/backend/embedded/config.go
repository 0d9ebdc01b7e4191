package embedded

import (
	"cmp"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend/embedded/internal/kv"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/osfs"
	"github.com/iggykafka/gateway/core/topicconfig"
	"github.com/iggykafka/gateway/internal/storage/sizelimit"
)

const (
	// MinOpenFiles is the smallest value of [Config.OpenFiles].
	MinOpenFiles = 16
	// ReservedFiles is the number of file descriptors that a store needs besides
	// [Config.OpenFiles]: those of the metadata store, and those that syncs, scans and
	// compaction hold briefly.
	ReservedFiles = kv.OpenFiles + 64
)

// Config is what the embedded store takes from the section "storage" of the
// configuration file.
type Config struct {
	// Dir is the data directory, which is created if it does not exist (default
	// ./data).
	Dir string `config:"dir,path"`
	// MustExist fails the start if storage.dir contains no store, as when its volume is
	// not mounted (default false). With false, the gateway creates a store, and so
	// starts a new cluster. With true, only the command "storage init" does that.
	MustExist bool `config:"must_exist"`
	// Sync flushes every write to disk before acknowledging it, so that it survives a
	// power failure (default true; false with dev). With false, acknowledged data survives
	// a crash of the process and the operating system decides when to flush it, as with a
	// Kafka broker. A store in memory ignores it.
	Sync bool `config:"sync"`
	// SizeLimit is the size of all topics together above which the oldest records are
	// deleted early, as in 100GiB, or as a share of the volume, as in 80% (default "": no
	// limit). It protects small and internal topics, mirrors, and topics whose records never
	// expire. "doctor --storage.size_limit" shows which topics a limit would shorten.
	SizeLimit string `config:"size_limit"`
	// OpenFiles is the maximum number of segment files kept open (default 1000;
	// minimum 16). It is lowered if the limit on open files (ulimit -n) is too low.
	OpenFiles int `config:"open_files"`
	// RetentionInterval is the interval between scans for segments to delete under
	// retention.ms or retention.bytes (default 5m; minimum 1s).
	RetentionInterval time.Duration `config:"retention_interval"`
	Compaction        Compaction    `config:"compaction"`
}

// DefaultConfig returns the defaults.
func DefaultConfig() Config {
	return Config{Dir: "./data", Sync: true, OpenFiles: 1000, RetentionInterval: 5 * time.Minute, Compaction: defaultCompaction()}
}

// Validate reports every invalid value, with the full name of its key.
func (c Config) Validate() error {
	var errs []error
	if c.Dir == "" {
		errs = append(errs, errors.New("storage.dir: must name a directory"))
	}
	if _, err := sizelimit.Parse(c.SizeLimit); err != nil {
		errs = append(errs, fmt.Errorf("storage.size_limit: %w", err))
	}
	if c.OpenFiles < MinOpenFiles {
		errs = append(errs, errors.New("storage.open_files: must be at least 16"))
	}
	if c.RetentionInterval < time.Second {
		errs = append(errs, errors.New("storage.retention_interval: must be at least 1s"))
	}
	return errors.Join(append(errs, c.Compaction.validate())...)
}

// Resolver computes a topic's effective config from its overrides.
// *topicconfig.Catalog implements it.
type Resolver interface {
	Resolve(overrides map[string]string) topicconfig.Config
}

// Options are the store's dependencies. The zero value is valid; each field
// documents its default.
type Options struct {
	// FS holds the files; nil means the operating system's. vfs.NewMem() keeps
	// the store in memory.
	FS vfs.FS
	// Volatile disables the metadata store's write-ahead log, so that changes
	// persist only on Close. It is meant for file systems in memory.
	Volatile bool
	// Now is the clock; nil means time.Now.
	Now func() time.Time
	// Log gets one line per event that an operator can act on; nil disables logging.
	Log *zap.Logger
	// ProducerExpiration is how long the state of an idle producer is kept;
	// 0 means 24h.
	ProducerExpiration time.Duration
	// BootID identifies the current boot of the operating system. If it matches
	// that of the previous run, no data in the page cache was lost, and recovery
	// rescans less. Nil uses the system's boot ID, if it has one.
	BootID func() string
	// ClusterID is the ID of a new store, as 22 characters of base64url; "" means a
	// random one. An existing store keeps its own.
	ClusterID string
	// BackupFiles is the number of deleted segments that a backup may keep open until it has copied them,
	// besides Config.OpenFiles and ReservedFiles. With 0, the store has no socket for the command "storage backup".
	BackupFiles int
}

func (o Options) withDefaults() Options {
	if o.FS == nil || o.FS == vfs.Default {
		o.FS = osfs.Default
	}
	o.Log = cmp.Or(o.Log, zap.NewNop())
	o.ProducerExpiration = cmp.Or(o.ProducerExpiration, 24*time.Hour)
	if o.Now == nil {
		o.Now = time.Now
	}
	if o.BootID == nil {
		o.BootID = bootID
	}
	return o
}

// Compaction is the section "storage.compaction": it limits the resources used to compact topics
// with "compact" in their cleanup.policy.
type Compaction struct {
	// Interval is the interval between scans for partitions that are due for
	// compaction under min.cleanable.dirty.ratio or max.compaction.lag.ms (default
	// 15s; minimum 100ms).
	Interval time.Duration `config:"interval"`
	// Memory is the maximum size of compaction's table of record keys, at 64 bytes per
	// key (default 128MiB; minimum 64KiB). One pass builds up to 16 tables in turn, and
	// leaves further keys for the next pass. A batch that is larger than this after
	// decompression stops compaction of its partition.
	Memory int64 `config:"memory"`
	// Rate is the maximum number of bytes per second that compaction reads and writes,
	// which leaves disk bandwidth for clients (default 64MiB; 0: unlimited).
	Rate int64 `config:"rate_bytes,zero"`
}

const (
	minCompactionInterval = 100 * time.Millisecond
	minCompactionMemory   = 64 << 10
)

func defaultCompaction() Compaction {
	return Compaction{Interval: 15 * time.Second, Memory: 128 << 20, Rate: 64 << 20}
}

func (c Compaction) validate() error {
	var errs []error
	if c.Interval < minCompactionInterval {
		errs = append(errs, errors.New("storage.compaction.interval: must be at least 100ms"))
	}
	if c.Memory < minCompactionMemory {
		errs = append(errs, errors.New("storage.compaction.memory: must be at least 65536"))
	}
	if c.Rate < 0 {
		errs = append(errs, errors.New("storage.compaction.rate_bytes: must not be negative; 0 means unlimited"))
	}
	return errors.Join(errs...)
}

// bootID returns the operating system's boot ID, or the ID of this process if it has none.
func bootID() string {
	id, err := os.ReadFile("/proc/sys/kernel/random/boot_id")
	if err != nil {
		return processID()
	}
	return strings.TrimSpace(string(id))
}

// processID stands in for the boot ID on a system that has none. No other process has the same.
var processID = sync.OnceValue(rand.Text)
