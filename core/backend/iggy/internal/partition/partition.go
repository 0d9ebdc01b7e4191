package partition

import (
	"errors"
	"sync"
	"sync/atomic"
	"time"

	ierror "github.com/apache/iggy/foreign/go/errors"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/batchcache"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/cleaner"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/epochs"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/gaps"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/metastore"
	"github.com/iggykafka/gateway/core/backend/iggy/message"
	"github.com/iggykafka/gateway/core/backend/watch"
)

// Partition is the log of one partition. It is safe for concurrent use.
type Partition struct {
	env   *shared
	id    backend.Partition
	at    driver.Topic
	index uint32
	// topic is nil once the partition has been deleted. Requests name the topic, so they
	// would then reach any new topic of the same name.
	topic atomic.Pointer[Topic]

	writer     *writer
	cache      *batchcache.Partition
	gaps       gaps.Set
	fences     fences
	compacted  atomic.Pointer[cleaner.State] // the offsets that compaction hides
	sizes      sizeEstimate
	prefetcher prefetcher
	watchers   watch.List
	stats      *topicStats
	checkpoint checkpoint
	skew       atomic.Int64 // in ms; 0 until it is read from the journal

	// trimmed is the log start offset that DeleteRecords or retention has set, or 0. It is never past
	// an end offset that the log is known to have had.
	trimmed   atomic.Int64
	trimming  chan struct{} // a mutex for moving trimmed
	probing   chan struct{} // a mutex for refreshing the bounds
	following chan struct{} // a mutex for reading the log into the transaction index

	recreating sync.Mutex // held while a new incarnation is handled, before truncating
	truncating sync.Mutex // held while a truncation is handled, or the transaction index is stored

	mu sync.Mutex // guards the rest
	position
	txns       transactions
	history    epochs.History
	savedEpoch int32 // the latest epoch of the history in the journal
	pollDenied bool  // it has been logged that the server rejects polls
}

// position is what is known about a log's bounds.
type position struct {
	// start and end are the bounds in Iggy, as of startAt and endAt. A zero time means unknown.
	start, end     int64
	startAt, endAt time.Time
	startTTL       time.Duration
	// A bound is marked when the server's statistics suggest that it has changed. It then needs
	// a poll that begins after that time.
	startMarkedAt, endMarkedAt time.Time

	// floor is the offset below which the log cannot end without having lost records.
	floor       int64
	floorLoaded bool
	truncations int // accepted ones
	// loss is set while the log ends below floor, as last seen at lossAt.
	loss   error
	lossAt time.Time

	// While held, readers see heldEnd as the end.
	held    bool
	heldEnd int64
	// While frozen, polls do not advance the end.
	frozen bool
	// While fencing, nothing advances the end.
	fencing bool
}

func newPartition(env *shared, id backend.Partition, stats *topicStats) *Partition {
	p := &Partition{
		env: env, id: id, at: stats.at, stats: stats, index: uint32(id.Index), cache: env.Cache.NewPartition(),
		trimming: make(chan struct{}, 1), probing: make(chan struct{}, 1), following: make(chan struct{}, 1),
	}
	p.writer = newWriter(p)
	p.trimmed.Store(p.storedNumber(metastore.KeyStart, "log start offset"))
	p.loadIncarnation()
	p.loadDiscarded()
	p.loadFences()
	p.loadCompacted()
	p.loadHistory()
	p.loadTransactions()
	return p
}

// ID returns the partition's topic id and index.
func (p *Partition) ID() backend.Partition { return p.id }

// Topic returns the partition's topic as it is now, or nil if the partition was deleted.
func (p *Partition) Topic() *Topic { return p.topic.Load() }

func (p *Partition) deleted() bool { return p.topic.Load() == nil }

func (p *Partition) logAppendTime() bool {
	t := p.Topic()
	return t != nil && t.Info.Config.LogAppendTime
}

// remove marks the partition as deleted.
func (p *Partition) remove() {
	p.topic.Store(nil)
	p.env.Guard.Resume(p.id)
	p.forgetRecords()
}

// forgetRecords drops what is cached about the log's content, and wakes its watchers.
func (p *Partition) forgetRecords() {
	p.cache.Clear()
	p.gaps.Reset()
	p.watchers.Wake()
}

// invalidate makes the next lookup of the partition ask the server about its topic.
func (p *Partition) invalidate() { p.env.Catalog.Invalidate(p.id.Topic) }

func (p *Partition) key(prefix string) string { return metastore.PartitionKey(prefix, p.id) }

// storedNumber reads a number from the journal. It logs a corrupt one, and returns 0.
func (p *Partition) storedNumber(prefix, what string) int64 {
	n, err := p.env.Meta.Number(p.key(prefix))
	if err != nil {
		p.env.Log.Error("ignoring the stored "+what+" of a partition", p.fields(zap.Error(err))...)
	}
	return n
}

// fields returns the log fields that name the partition, followed by more.
func (p *Partition) fields(more ...zap.Field) []zap.Field {
	return append([]zap.Field{zap.String("stream", p.at.Stream), zap.String("topic", p.at.Name), zap.Uint32("partition", p.index)}, more...)
}

func offsetOf(m *message.Message) int64 { return int64(m.Header.Offset) }

// between returns the messages with offsets from first up to, but excluding, next.
func between(messages []message.Message, first, next int64) []message.Message {
	for len(messages) > 0 && offsetOf(&messages[0]) < first {
		messages = messages[1:]
	}
	for len(messages) > 0 && offsetOf(&messages[len(messages)-1]) >= next {
		messages = messages[:len(messages)-1]
	}
	return messages
}

// isGone reports whether an error says that the topic or partition does not exist.
func isGone(err error) bool {
	return errors.Is(err, backend.ErrUnknownTopic) || errors.Is(err, backend.ErrUnknownPartition)
}

// goneError returns the backend's error if the server does not have the topic or
// partition, and nil otherwise.
func goneError(err error) error {
	switch driver.Code(err) {
	case ierror.StreamIdNotFoundCode, ierror.TopicIdNotFoundCode:
		return backend.ErrUnknownTopic
	case ierror.PartitionNotFoundCode:
		return backend.ErrUnknownPartition
	}
	return nil
}
