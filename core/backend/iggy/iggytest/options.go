package iggytest

import (
	"cmp"
	"os"
	"strconv"
	"time"

	"github.com/iggykafka/gateway/internal/util/network"
)

// Option changes how a server runs.
type Option func(*options)

// options holds what the functions of type Option have set. lose and lossy come from Lossy, and clustered is true for
// the server behind a fake cluster.
type options struct {
	proxied        bool
	env            []string
	shards         string
	cert, key      string
	segment        uint64 // size of a segment, in bytes; 0 is Iggy's default
	lose           int
	lossy          bool
	noFsync        bool
	smallDisk      bool
	clustered      bool
	version        Version
	protocol       uint32
	oldestProtocol uint32
	partitionLimit int
	sessionTimeout time.Duration
	network        network.Network
	skew           time.Duration
}

// Env sets an environment variable for a real server.
func Env(name, value string) Option {
	return func(o *options) { o.env = append(o.env, name+"="+value) }
}

// Shards sets the number of a real server's shards.
func Shards(n int) Option {
	return func(o *options) { o.shards = strconv.Itoa(n) }
}

// NoFsync spares a real server the wait for a disk. Its data still survives kill -9. Server 0.8 does not sync, and
// a later server keeps its files in memory if the system has room for them.
func NoFsync() Option {
	return func(o *options) { o.noFsync = true }
}

// Retention makes a real server apply retention quickly: it has segments of 1 MiB, and its cleaner runs every 200 ms.
// The fake accepts size limits from 1 MiB on, but deletes nothing by itself. With later servers than 0.8, the segment
// size applies to the topics that are created through SDKAddress.
func Retention() Option {
	return func(o *options) {
		o.segment = 1 << 20
		o.env = append(o.env, "IGGY_DATA_MAINTENANCE_MESSAGES_CLEANER_ENABLED=true", "IGGY_DATA_MAINTENANCE_MESSAGES_INTERVAL=200 ms")
	}
}

// TLS makes the server use TLS, with a certificate and its key in PEM files.
func TLS(certFile, keyFile string) Option {
	return func(o *options) { o.cert, o.key = certFile, keyFile }
}

// Lossy makes the server buffer messages before it saves them, as Iggy does by default, so that a kill loses some.
// The fake loses the last n messages of every partition, and a real server an unspecified number. A real server after 0.8
// loses only messages of topics that are created through SDKAddress.
func Lossy(n int) Option {
	return func(o *options) { o.lose, o.lossy = n, true }
}

// PartitionLimit sets the number of partitions that server 0.10 allows in all.
func PartitionLimit(n int) Option {
	return func(o *options) {
		o.partitionLimit = n
		o.env = append(o.env, "IGGY_METADATA_PARTITIONS_MAX="+strconv.Itoa(n))
	}
}

// SessionTimeout sets how long a session of the fake of server 0.10 lasts without a request.
func SessionTimeout(d time.Duration) Option {
	return func(o *options) { o.sessionTimeout = d }
}

// On puts a fake server on a simulated network.
func On(n network.Network) Option {
	return func(o *options) { o.network = n }
}

// Proxied makes the fake report its clients as if they connected through a proxy.
func Proxied() Option {
	return func(o *options) { o.proxied = true }
}

func collect(opts []Option) options {
	o := options{version: DefaultVersion()}
	for _, opt := range opts {
		opt(&o)
	}
	return o
}

// environment returns the environment variables for iggy-server.
func (o options) environment(address, data string) []string {
	system := "IGGY_"
	if o.version == V08 || o.version == V09Prerelease {
		system = "IGGY_SYSTEM_"
	}
	env := []string{
		"IGGY_ROOT_USERNAME=" + Username, "IGGY_ROOT_PASSWORD=" + Password,
		system + "PATH=" + data, "IGGY_TCP_ADDRESS=" + address,
		"IGGY_HTTP_ENABLED=false", "IGGY_QUIC_ENABLED=false", "IGGY_WEBSOCKET_ENABLED=false",
		system + "LOGGING_FILE_ENABLED=false", system + "SHARDING_CPU_ALLOCATION=" + cmp.Or(o.shards, os.Getenv("IGGY_TEST_SHARDS"), "1"),
	}
	if o.version == V08 {
		env = append(env, o.storage08()...)
	} else {
		env = append(env, system+"SHARDING_PIN_CORES=false", "IGGY_TELEMETRY_ENABLED=false")
	}
	if o.version == V09 || o.version == V09Prerelease {
		env = append(env, "IGGY_PERSONAL_ACCESS_TOKEN_CLEANER_ENABLED=false") // it panics at the first expired token
	}
	if o.cert != "" {
		env = append(env, "IGGY_TCP_TLS_ENABLED=true", "IGGY_TCP_TLS_SELF_SIGNED=false",
			"IGGY_TCP_TLS_CERT_FILE="+o.cert, "IGGY_TCP_TLS_KEY_FILE="+o.key)
	}
	return append(env, o.env...)
}

// storage08 returns the storage settings of server 0.8. They are topic options in server 0.9, which refuses to start
// with these variables.
func (o options) storage08() []string {
	save, fsync := "1", "true"
	if o.lossy {
		save = "1024"
	}
	if o.noFsync {
		fsync = "false"
	}
	env := []string{
		"IGGY_SYSTEM_PARTITION_MESSAGES_REQUIRED_TO_SAVE=" + save,
		"IGGY_SYSTEM_PARTITION_ENFORCE_FSYNC=" + fsync, "IGGY_SYSTEM_STATE_ENFORCE_FSYNC=" + fsync,
	}
	if o.segment != 0 {
		env = append(env, "IGGY_SYSTEM_SEGMENT_SIZE=1 MiB")
	}
	// With several shards, a send can move its connection to the partition's shard. If that send fails, the
	// server drops the socket without a response, but lists the client until it restarts. The outcome then
	// stays unknown, while the tests of a full disk are about the server's error.
	if o.smallDisk {
		env = append(env, "IGGY_TCP_SOCKET_MIGRATION=false")
	}
	return env
}
