// Package topicconfig holds the topic configs of Kafka 4.4: names, types,
// ranges and defaults, and the effective values of those that the gateway acts
// on.
//
// This package is for authors of backends, and of handlers that read or change topic configs.
//
// A topic stores only its overrides: the configs that were set for it, as a map from name to text. A [Catalog]
// supplies everything else:
//
//   - [Catalog.Resolve] returns a topic's effective values as a [Config]. Most backends need only that.
//   - [Catalog.ValidateAll] checks overrides, and [Catalog.Apply] changes them.
//   - [Catalog.Entries] lists a topic's configs as DescribeConfigs shows them.
//
// A config without an override takes the first default that exists: a dynamic one that a client has set as a broker
// config ([Defaults]), one from the gateway's configuration ([NewCatalog]), or Kafka's.
//
// The gateway adds four configs of its own: [Format], [Rewrite], [BestEffort] and [MirrorSource].
package topicconfig

import "github.com/iggykafka/gateway/core/record"

// Config holds the effective values of the topic configs that take effect.
type Config struct {
	Delete               bool  // cleanup.policy holds "delete": retention applies
	Compact              bool  // cleanup.policy holds "compact": keys are required
	RetentionMs          int64 // retention.ms; −1 = without limit
	RetentionBytes       int64 // retention.bytes, per partition; −1 = without limit
	MaxMessageBytes      int32 // max.message.bytes, of a batch
	MaxDecompressedBytes int32 // max.decompressed.message.bytes, of a record
	LogAppendTime        bool  // message.timestamp.type is LogAppendTime
	TimestampAfterMaxMs  int64 // message.timestamp.after.max.ms
	TimestampBeforeMaxMs int64 // message.timestamp.before.max.ms
	SegmentBytes         int64 // segment.bytes
	SegmentMs            int64 // segment.ms
	DeleteRetentionMs    int64 // delete.retention.ms
	MinCompactionLagMs   int64 // min.compaction.lag.ms
	MaxCompactionLagMs   int64 // max.compaction.lag.ms
	// MinCleanableRatio is min.cleanable.dirty.ratio.
	MinCleanableRatio float64
	// FlushMessages is flush.messages; 0 = never. flush.ms=0 makes it 1.
	FlushMessages int64
	// FlushMs is flush.ms; 0 = no timer.
	FlushMs int64
	// Recompress says that compression.type is not "producer". Codec is then the
	// codec that it names.
	Recompress bool
	Codec      record.Codec
	// MirrorSource is mirror.source. It is empty unless the topic is a mirror.
	MirrorSource string
	// BatchFormat is true if iggy.format is batch. It never changes for a topic.
	BatchFormat bool
	// Rewrite is true if the topic is compacted and iggy.rewrite is true.
	Rewrite bool
}

// Flushes reports whether flush.messages or flush.ms asks for any flush.
func (c Config) Flushes() bool { return c.FlushMessages > 0 || c.FlushMs > 0 }

// codecs are the values of compression.type other than "producer".
var codecs = map[string]record.Codec{
	"uncompressed": record.None, "gzip": record.Gzip, "snappy": record.Snappy, "lz4": record.LZ4, "zstd": record.Zstd,
}
