// Package format decides how a partition's Kafka records are stored in Iggy's messages. A [Format] is chosen once for
// each partition, and most code in the packages above this one does not know which it is.
//
//	[Records]  one uncompressed message for each record, whose position is its offset
//	[Batches]  one message for each batch, which itself says what offsets it has
//
// A position is Iggy's number for a message, and an offset is Kafka's number for a record. A mark (message.Mark) is a
// place between two messages, with both numbers. Package message has the bytes of both formats.
package format

import (
	"context"
	"sync"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/batchcache"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/epochs"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/logend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/bounds"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/part"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/stored"
	"github.com/iggykafka/gateway/core/backend/iggy/message"
	"github.com/iggykafka/gateway/core/record"
	"github.com/iggykafka/gateway/core/topicconfig"
	"github.com/iggykafka/gateway/internal/storage/timesearch"
	"github.com/iggykafka/gateway/internal/util/workmem"
)

// MaxBatchBytes limits the messages of one batch, which have to fit in one request. It covers
// the largest message that Iggy stores. A compressed batch that expands beyond it is rejected.
const MaxBatchBytes = 65 << 20

// Format converts between the records and the messages of one partition. It is safe for concurrent use.
type Format interface {
	Encoder
	Locator
	Decoder
	Loader
}

// Encoder turns batches into messages.
type Encoder interface {
	// Encode returns the messages for a batch, which do not alias it. envelopes is how many records had to be wrapped
	// in an envelope (see package message). The errors are those of message.FromBatch. Only the record format applies
	// limits, and it sets limits.WriterEpoch itself.
	Encode(ctx context.Context, b record.Batch, limits message.Limits) (run *driver.Run, envelopes int, err error)
	// Place prepares the messages of a batch for a send to the end of the log, which is at the mark at. header is the
	// batch's current header. Place returns run or a replacement for it, and the mark after the batch.
	Place(run *driver.Run, header *record.Batch, at message.Mark) (*driver.Run, message.Mark)
	// IsBatchFormat is true for Batches, whose messages count only at the position for which they were placed. If
	// another message displaces a send, the writer has to read the log before it can plan the next one.
	IsBatchFormat() bool
	// Appended notes that the runs of a send are stored between the marks first and next. truncations is the
	// log's TruncationCount when the send was planned.
	Appended(truncations int, first, next message.Mark, runs []*driver.Run)
}

// Locator translates between offsets and positions. Its methods may poll.
type Locator interface {
	// Refresh finds the offsets at the bounds that polls have shown.
	Refresh(ctx context.Context) error
	// Locate returns the mark from which a scan finds the records from offset on. If offset lies within a message,
	// that is the mark before the message, and so has a lower offset.
	Locate(ctx context.Context, offset int64) (message.Mark, error)
	// OffsetAt returns the offset of the first record at or after a position.
	OffsetAt(ctx context.Context, at message.Position) (int64, error)
	// SurvivingEnd returns the mark at the end of a log that has lost its messages from a position on.
	// Its polls do not affect the bounds.
	SurvivingEnd(ctx context.Context, end message.Position) (message.Mark, error)
	// TimeFloor returns a position before which all timestamps are below ms, or 0.
	TimeFloor(ctx context.Context, ms int64) (message.Position, error)
	// SkipEarlier advances at past messages whose timestamps are below ms, where TimeFloor cannot. Another call is of no use
	// before the position again.
	SkipEarlier(ctx context.Context, at message.Position, ms int64) (to, again message.Position)
	// SkipHidden advances at past messages that compaction hides, as far as that is known without a poll.
	SkipHidden(v batchcache.View, at message.Position) message.Position
}

// Decoder reads the messages that a stored.Scanner returns.
type Decoder interface {
	// Offsets returns the offsets of a message, from first up to, but excluding, next. ok is false if the message does
	// not count (see Batches). The other methods find nothing in such a message.
	Offsets(m *message.Message) (first, next int64, ok bool)
	// Producer returns the offsets and the producer's fields of a message from an idempotent producer. In the record
	// format, the message is only a part of the producer's batch. hasFirst is true if it has the first record.
	Producer(m *message.Message) (b record.Batch, hasFirst, ok bool)
	// Transactional returns the header of a message that is a marker, or has records of a transaction.
	Transactional(m *message.Message) (b record.Batch, ok bool)
	// Keys visits records for compaction, until visit returns false. A key is valid during the call.
	Keys(ctx context.Context, m *message.Message, visit func(Keyed) bool) (more bool, err error)
	// Times visits the timestamps of records, until visit returns false. It may leave out those below least.
	Times(ctx context.Context, memory timesearch.Partition, m *message.Message, v batchcache.View, least int64, visit func(offset, ms int64) bool) (more bool, err error)
}

// Keyed is what compaction needs of a record.
type Keyed struct {
	Offset    int64
	Key       []byte
	Tombstone bool
	// Size is the record's share of StoredSize, rounded down.
	Size int64
}

// Loader reads batches for consumers.
type Loader interface {
	// OffsetSize returns the mean bytes that an offset takes in a poll's response. It is at least 1.
	OffsetSize() float64
	// SkipGaps returns the first offset from the given one on that is not in a known gap, and the offset at which the
	// next known gap begins (math.MaxInt64 if there is none).
	SkipGaps(offset int64) (readable, until int64)
	// Located reports whether Fetch needs no search for an offset.
	Located(offset int64) bool
	// Fetch is like stored.Scanner.Fetch, but works with offsets, of which it polls about count. The first message may
	// begin before at, and the last may end after until. If the response has no message, the offsets before next are a
	// gap, which may also end after until.
	Fetch(ctx context.Context, at, until int64, count int) (response driver.Polled, next int64, err error)
	// Build returns the batches of fetched messages, without the records that compaction hides. They
	// do not alias the messages.
	Build(ctx context.Context, messages []message.Message, want Want) ([]batchcache.Batch, error)
}

// Want describes the reader that batches are built for.
type Want struct {
	From    int64 // its offset
	Room    int   // its capacity in bytes
	View    batchcache.View
	History epochs.History
}

// Shared is what the formats of all partitions have in common.
type Shared struct {
	part.Config
	buffers  batchcache.Pool
	batchers sync.Pool // of *message.Batcher
	filters  *workmem.Pool[backend.Partition]
}

// NewShared returns the shared state of formats.
func NewShared(cfg part.Config) *Shared {
	return &Shared{Config: cfg, filters: workmem.New[backend.Partition](workmem.Options{Size: maxFilterBytes, FreeRatio: 1})}
}

// FilterMemory returns the memory for a partition's filters.
func (s *Shared) FilterMemory(id backend.Partition) FilterMemory { return FilterMemory{s.filters, id} }

// Bounds is what a Format needs of a bounds.Tracker.
type Bounds interface {
	Snapshot() bounds.Snapshot
	VisibleAt(bounds.Snapshot) backend.Bounds
	TruncationCount() int
	ObserveHead(truncations int, head message.Mark)
	ObserveTail(truncations int, tail message.Mark, native int64) (plausible bool)
	ObserveReadable(truncations int, last message.Mark)
	ObserveNative()
}

// Deps are the dependencies of a Format.
type Deps struct {
	*Shared
	Bounds  Bounds
	Hidden  *bounds.Hidden
	History *bounds.History
	Sizes   *bounds.Sizes
	IggyLog *stored.Log
	Scanner *stored.Scanner
	Layout  driver.Layout
	Memory  FilterMemory
	// AheadRoom is batchcache.Cache.AheadRoom.
	AheadRoom func() int64
	// Stamps is true if messages carry their writer's epoch.
	Stamps bool
}

// Kind is one of the formats.
type Kind struct {
	Numbering logend.Numbering
	New       func(Deps) Format
}

// Of returns the format of a topic.
func Of(cfg *topicconfig.Config) Kind {
	if cfg.BatchFormat {
		return Kind{logend.ByMessage, func(d Deps) Format { return &Batches{Deps: d, refreshing: refresher{busy: part.NewMutex()}} }}
	}
	return Kind{logend.ByPosition, func(d Deps) Format { return &Records{Deps: d} }}
}

// Span returns the positions of the messages that hold the offsets from first up to, but excluding, next.
func Span(ctx context.Context, l Locator, first, next int64) (bounds.Extent, error) {
	start, err := l.Locate(ctx, first)
	if err != nil {
		return bounds.Extent{}, err
	}
	end, err := l.Locate(ctx, next)
	if end.Offset < next {
		end.Position++
	}
	return bounds.Extent{Start: start.Position, End: end.Position}, err
}

// RoundUp returns available instead of count, if that is at most about a quarter more. Counts come from mean sizes,
// which are seldom exact, and a small remainder would cost another poll.
func RoundUp(count, available int64) int64 {
	if available <= count+(count+2)/4 {
		return available
	}
	return count
}

// StoredSize returns the least bytes that a message takes in a segment.
func StoredSize(m *message.Message) int64 {
	const header = 48 // in the most compact segment format, that of Iggy 0.9
	return int64(header + len(m.Payload) + len(m.UserHeaders))
}
