package partition

import (
	"cmp"
	"context"
	"iter"
	"maps"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/google/uuid"
	"go.uber.org/zap"
	"golang.org/x/sync/semaphore"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/batchcache"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/catalog"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/diskguard"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/failedreads"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/fence"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/metastore"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/tasks"
	"github.com/iggykafka/gateway/core/record"
)

// Config is the settings of all partitions.
type Config struct {
	// SoleWriter promises that no native client writes to the topics.
	SoleWriter bool
	// AcceptTruncation serves a log that has lost acknowledged records.
	AcceptTruncation bool
	// SendBytes is about the size limit of one send.
	SendBytes int64
	// MaxReplyBytes is the size limit of a poll's response.
	MaxReplyBytes int64
	// Codec compresses the batches that are built from polled messages.
	Codec record.Codec
	// ProducerCodec compresses them as their producers did instead, where that is known.
	ProducerCodec bool
	// PollInterval is the longest time between two checks for records of native clients.
	PollInterval time.Duration
	// Prefetches is the number of polls that may run before a reader asks for them.
	Prefetches         int
	RequestTimeout     time.Duration
	ProducerExpiration time.Duration
	// MaxAborted replaces the constant of that name, unless it is 0.
	MaxAborted int64
}

// Catalog is what Logs needs of a *catalog.Catalog.
type Catalog interface {
	CheckPartition(context.Context, backend.Partition) error
	Invalidate(topic uuid.UUID)
	TopicCount(stream string) int
}

// Epochs holds the leader epochs. *epochs.Topics has one for each topic.
type Epochs interface {
	Of(topic uuid.UUID) int32
	Raise(ctx context.Context, meta *metastore.Store, now time.Time, topic uuid.UUID) error
}

// Deps are the dependencies of Logs.
type Deps struct {
	Server  driver.Storage
	Catalog Catalog
	Meta    *metastore.Store
	Cache   *batchcache.Cache
	Epochs  Epochs
	Guard   *diskguard.Guard
	Tasks   *tasks.Group
	Log     *zap.Logger
	// FailedReads gets the failed reads that Server does not report as such.
	FailedReads *failedreads.Recorder
	// Now is the clock for append times.
	Now func() time.Time
	// Generation is driver.Driver.Generation.
	Generation func() uint64
	// Term, if set, fences late writes. Server must be a fence.Guard if the term stamps.
	Term *fence.Term
	// ProducerIDs, if set, spares new producers the search for their earlier batches.
	ProducerIDs *metastore.ProducerIDs
}

// shared is what all partitions have in common. One with a tenure has a copy, with its own Deps.
type shared struct {
	Deps
	cfg    Config
	caps   driver.Capabilities
	tenure *tenure // nil if the gateway is the only active one
	*resources
}

// resources are what the partitions of a gateway compete for, and what they count together.
type resources struct {
	poller *poller

	buffers  batchcache.Pool
	batchers [2]sync.Pool // of *batcher; the second is for LogAppendTime

	queued     *semaphore.Weighted // bytes in all queues
	converting *semaphore.Weighted // batches whose messages are not counted in queued yet
	rebuilding *semaphore.Weighted // logs that are read to recover producer state
	prefetches *semaphore.Weighted
	// checkpointing is held while end offsets are stored, and while a truncation is
	// accepted. An end offset from before a truncation must not be stored after it.
	checkpointing *semaphore.Weighted

	skipped atomic.Int64 // messages that could not be read
	resent  atomic.Int64 // batches that were sent again because of a torn write
	aborted atomic.Int64 // transactions in all indexes, as of the last checkpoint
}

// Topic is a topic with its partitions. It is immutable; a change replaces it.
type Topic struct {
	*catalog.Topic
	// Partitions has those that the gateway serves, by index.
	Partitions []*Partition
	stats      *topicStats
}

// Logs is the partitions of all topics. It implements catalog.Partitions, and is safe for
// concurrent use.
type Logs struct {
	env    *shared
	stamps bool // messages carry their writer's epoch
	topics atomic.Pointer[map[uuid.UUID]*Topic]
}

// New returns Logs without topics. The catalog adds them with Update.
func New(cfg Config, deps Deps) *Logs {
	env := &shared{Deps: deps, cfg: cfg, caps: deps.Server.Capabilities()}
	env.resources = &resources{
		queued:        semaphore.NewWeighted(maxQueuedBytes),
		converting:    semaphore.NewWeighted(int64(runtime.GOMAXPROCS(0))),
		rebuilding:    semaphore.NewWeighted(maxRebuilds),
		prefetches:    semaphore.NewWeighted(int64(max(1, cfg.Prefetches))),
		checkpointing: semaphore.NewWeighted(1),
	}
	env.poller = newPoller(env)
	l := &Logs{env: env, stamps: deps.Term.Stamps()}
	l.topics.Store(&map[uuid.UUID]*Topic{})
	return l
}

// Update implements catalog.Partitions. A partition lives as long as its topic has the
// same id and the same name in Iggy.
func (l *Logs) Update(topics []*catalog.Topic) {
	previous, changed := *l.topics.Load(), catalog.Changes{}
	for id := range previous {
		changed[id] = nil
	}
	for _, t := range topics {
		if old := previous[t.Info.ID]; old != nil && old.Topic == t {
			delete(changed, t.Info.ID)
		} else {
			changed[t.Info.ID] = t
		}
	}
	l.update(changed, func(id backend.Partition, old *Partition, stats *topicStats) *Partition {
		if old != nil {
			return old
		}
		return newPartition(l.env, id, stats)
	})
}

// openFunc returns the partition to serve: old, a new one, or nil for none. old may be nil.
type openFunc func(id backend.Partition, old *Partition, stats *topicStats) *Partition

// update replaces some topics, and closes the partitions that they no longer have. Calls must not overlap.
func (l *Logs) update(changed catalog.Changes, open openFunc) {
	previous := *l.topics.Load()
	next := maps.Clone(previous)
	for id, described := range changed {
		if described == nil {
			delete(next, id)
			continue
		}
		t := &Topic{Topic: described}
		var existing []*Partition
		if old := previous[id]; old != nil && old.At == t.At {
			existing, t.stats = old.Partitions, old.stats
		} else {
			t.stats = &topicStats{env: l.env, at: t.At}
		}
		for i := range described.Info.Partitions {
			if p := open(backend.Partition{Topic: id, Index: i}, find(existing, int64(i)), t.stats); p != nil {
				t.Partitions = append(t.Partitions, p)
			}
		}
		for _, p := range t.Partitions {
			p.topic.Store(t)
		}
		t.stats.topic.Store(t)
		next[id] = t
	}
	l.topics.Store(&next)
	for id := range changed {
		old := previous[id]
		if old == nil {
			continue
		}
		old.stats.topic.CompareAndSwap(old, nil)
		t := next[id]
		for _, p := range old.Partitions {
			if p.topic.Load() != t {
				p.close(t == nil || t.At != old.At || p.id.Index >= t.Info.Partitions)
			}
		}
	}
}

// Topics yields the topics as they are known, without a request.
func (l *Logs) Topics() iter.Seq[*Topic] { return maps.Values(*l.topics.Load()) }

// all yields the partitions of all topics.
func (l *Logs) all() iter.Seq[*Partition] {
	return func(yield func(*Partition) bool) {
		for t := range l.Topics() {
			for _, p := range t.Partitions {
				if !yield(p) {
					return
				}
			}
		}
	}
}

// Get returns a partition, without a request if it is known. Its errors are those of
// catalog.Catalog.CheckPartition, and of a poll if the partition has no fence yet.
func (l *Logs) Get(ctx context.Context, id backend.Partition) (*Partition, error) {
	if err := l.env.Catalog.CheckPartition(ctx, id); err != nil {
		return nil, err
	}
	t := (*l.topics.Load())[id.Topic]
	switch {
	case t == nil:
		return nil, backend.ErrUnknownTopic
	case id.Index >= t.Info.Partitions:
		return nil, backend.ErrUnknownPartition
	}
	p := find(t.Partitions, int64(id.Index))
	if p == nil {
		return nil, backend.ErrNotLeader
	}
	if err := p.notServed(); err != nil {
		return nil, err
	}
	if err := p.fencer.fencePredecessors(ctx); err != nil {
		return nil, cmp.Or(p.notServed(), err)
	}
	return p, nil
}

// find returns a partition, or nil if the logs do not have it.
func (l *Logs) find(id backend.Partition) *Partition {
	if t := (*l.topics.Load())[id.Topic]; t != nil {
		return find(t.Partitions, int64(id.Index))
	}
	return nil
}

// find returns the one of a Topic's partitions that has an index, or nil.
func find(partitions []*Partition, index int64) *Partition {
	if i, ok := search(partitions, index); ok {
		return partitions[i]
	}
	return nil
}

// search is find, but returns the position.
func search(partitions []*Partition, index int64) (int, bool) {
	if 0 <= index && index < int64(len(partitions)) && int64(partitions[index].index) == index {
		return int(index), true
	}
	return slices.BinarySearchFunc(partitions, index, func(p *Partition, index int64) int { return cmp.Compare(int64(p.index), index) })
}

// Skipped returns the number of messages that readers skip because they cannot be read.
func (l *Logs) Skipped() int64 { return l.env.skipped.Load() }

// Resent returns the number of batches that were sent again because of a torn write.
func (l *Logs) Resent() int64 { return l.env.resent.Load() }

// Truncated returns the number of partitions that are not served because they lost records.
func (l *Logs) Truncated() (n int64) {
	for p := range l.all() {
		if p.bounds.snapshot().loss != nil {
			n++
		}
	}
	return n
}

// CompactionStateBytes returns the size of the lists of offsets that compaction hides.
func (l *Logs) CompactionStateBytes() (n int64) {
	for p := range l.all() {
		n += int64(len(p.hidden.compacted.Load().Bytes()))
	}
	return n
}
