package partition

import (
	"cmp"
	"context"
	"iter"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"github.com/google/uuid"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/batchcache"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/catalog"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/diskguard"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/fence"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/metastore"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/base"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/bounds"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/format"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/part"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/reader"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/recovery"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/stored"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/txn"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/writer"
	"github.com/iggykafka/gateway/internal/util/tasks"
)

// This file has Logs, the set of all partitions that a gateway serves. It builds and closes partitions as the catalog
// reports changes of topics, and prepares each for its first request (Get). partition.go builds one partition, and
// tenure.go limits it to the time in which this gateway leads it.

// Config is the settings of all partitions.
type Config = part.Config

// Catalog is what Logs needs of a *catalog.Catalog.
type Catalog interface {
	CheckPartition(context.Context, backend.Partition) error
	Invalidate(topic uuid.UUID)
	TopicCount(stream string) int
}

// Epochs holds the leader epochs. *epochs.Topics has one for each topic.
type Epochs interface {
	Of(topic uuid.UUID) int32
	Raise(ctx context.Context, meta *metastore.Store, now time.Time, topic uuid.UUID, above int32) error
}

// Deps are the dependencies of Logs.
type Deps struct {
	// Server is the connection to Iggy. Logs uses it only through a fence.Guard, which checks Lease.
	Server  driver.Driver
	Lease   fence.Lease
	Catalog Catalog
	Meta    *metastore.Store
	Cache   *batchcache.Cache
	Epochs  Epochs
	Guard   *diskguard.Guard
	Tasks   *tasks.Group
	Log     *zap.Logger
	// FailedReads counts the cases in which Server returns no messages and no error, although it should have some.
	FailedReads *stored.FailedReads
	// Now is the clock for append times.
	Now func() time.Time
	// LastConnection is driver.Driver.LastConnection.
	LastConnection func() uint64
	// Term is the term of this gateway's fences, or fence.NoTerm for none. If messages carry its epoch, Lease must be
	// timed.
	Term *fence.Term
	// ProducerIDs tells which producers are new, so that the writer need not search the log for their earlier batches.
	ProducerIDs writer.ProducerIDs
}

// shared holds the dependencies from which partitions are built. Each partition has a copy, whose Server, Meta and
// Tasks work only during its tenure.
type shared struct {
	Deps
	cfg    Config
	caps   driver.Capabilities
	tenure *tenure
	*resources
}

// resources are what the partitions of a gateway compete for, and what they count together.
type resources struct {
	poller        *bounds.Poller
	formats       *format.Shared
	readers       *reader.Shared
	writers       *writer.Shared
	txns          *txn.Settings
	checkpointing *recovery.CheckpointLock

	skipped  atomic.Int64 // messages that could not be read
	outlived atomic.Int64 // see Logs.Outlived
	resent   atomic.Int64 // batches that were sent again because of a torn write
}

// topicStats is the state that the partitions of a topic share: the topic statistics, the format and some counters.
type topicStats struct {
	*bounds.Stats
	kind      format.Kind
	bases     *base.Listing
	envelopes writer.Envelopes
	evicted   atomic.Int64 // see Topic.EvictedKeys
	// survey is for the audits of the partitions' starts; see auditround.go.
	survey survey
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
	topics atomic.Pointer[map[uuid.UUID]*Topic]
	// coordinatedElsewhere is true if the transaction coordinator can outlive this gateway.
	coordinatedElsewhere bool
}

// New returns Logs without topics. The catalog adds them with Update.
func New(cfg Config, deps Deps) *Logs {
	env := &shared{Deps: deps, cfg: cfg, caps: deps.Server.Capabilities()}
	env.resources = &resources{
		poller: &bounds.Poller{
			Source:   bounds.Source{Server: fence.Guard(deps.Server, deps.Lease), LastConnection: deps.LastConnection, StaleReads: env.caps.StaleReads, SoleWriter: cfg.SoleWriter},
			Arrivals: remediesOf(&env.caps).arrivals, TopicCount: deps.Catalog.TopicCount, Tasks: deps.Tasks, Interval: cfg.PollInterval,
		},
		formats:       format.NewShared(cfg),
		readers:       reader.NewShared(cfg, deps.Cache),
		writers:       writer.NewShared(cfg, deps.Now),
		txns:          &txn.Settings{Now: deps.Now, Clock: cfg.Clock, ProducerExpiration: cfg.ProducerExpiration, MaxAborted: cmp.Or(cfg.MaxAborted, txn.MaxAborted)},
		checkpointing: recovery.NewCheckpointLock(),
	}
	l := &Logs{env: env}
	l.topics.Store(&map[uuid.UUID]*Topic{})
	return l
}

// Update implements catalog.Partitions for a gateway that leads all partitions. An existing Partition is kept for as
// long as its topic has the same ID and the same name in Iggy.
func (l *Logs) Update(changed catalog.Changes) {
	l.update(changed, func(id backend.Partition, old *Partition, stats *topicStats) *Partition {
		if old != nil {
			return old
		}
		return (&tenure{term: l.env.Term, epochs: l.env.Epochs, tasks: l.env.Tasks}).open(l.env, id, stats)
	})
}

// openFunc decides what serves a partition after a change of its topic. old is the Partition so far, or nil. The
// result is old, a new Partition, or nil if this gateway does not serve it.
type openFunc func(id backend.Partition, old *Partition, stats *topicStats) *Partition

// update replaces some topics, and closes the partitions that they no longer have. Calls must not overlap.
func (l *Logs) update(changed catalog.Changes, open openFunc) {
	previous := *l.topics.Load()
	next := maps.Clone(previous)
	for id, described := range changed {
		if described == nil {
			delete(next, id)
		} else {
			next[id] = l.openTopic(id, described, previous[id], open)
		}
	}
	l.topics.Store(&next)

	for id := range changed {
		if old := previous[id]; old != nil {
			l.closeReplaced(old, next[id])
		}
	}
}

// openTopic returns the Topic that replaces old, which may be nil. If it is still the same topic in Iggy, it keeps the
// shared state of old, and offers its partitions to open.
func (l *Logs) openTopic(id uuid.UUID, described *catalog.Topic, old *Topic, open openFunc) *Topic {
	t := &Topic{Topic: described}
	var existing []*Partition
	if old != nil && old.At == t.At {
		existing, t.stats = old.Partitions, old.stats
	} else {
		t.stats = &topicStats{Stats: l.env.poller.NewStats(t.At), kind: format.Of(&t.Info.Config), bases: base.NewListing()}
	}
	var tracked []*bounds.Tracker
	for i := range described.Info.Partitions {
		p := open(backend.Partition{Topic: id, Index: i}, find(existing, int64(i)), t.stats)
		if p != nil {
			p.setTopic(described)
			t.Partitions = append(t.Partitions, p)
			tracked = append(tracked, p.bounds)
		}
	}
	t.stats.SetPartitions(tracked)
	if described.New && existing == nil {
		t.stats.AssumeEmpty()
	}
	return t
}

// closeReplaced closes the partitions of old that its replacement t does not have. t is nil if the topic was deleted.
func (l *Logs) closeReplaced(old, t *Topic) {
	// gone is true if the topic was deleted, or is no longer at the same place in Iggy.
	gone := t == nil || t.At != old.At
	if gone {
		old.stats.SetPartitions(nil)
	}
	for _, p := range old.Partitions {
		if gone || find(t.Partitions, int64(p.Index)) != p {
			deleted := gone || p.ID.Index >= t.Info.Partitions
			p.close(deleted)
		}
	}
	if gone || t.Info.Partitions >= old.Info.Partitions {
		return
	}
	// Save the ends of the removed partitions. If they are added again, those ends show that the offsets of consumer
	// groups refer to other records.
	first, _ := search(old.Partitions, int64(t.Info.Partitions))
	l.env.Tasks.Go(func(ctx context.Context) {
		// A shutdown waits for this write, because its own checkpoint lacks these partitions.
		ctx, cancel := l.env.Meta.WithTimeout(context.WithoutCancel(ctx))
		defer cancel()
		l.saveEnds(ctx, slices.Values(old.Partitions[first:]), (*bounds.Checkpoint).Seen)
	})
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

// Get returns a partition that is ready for requests. Usually that takes no request. Before the first use, Get stores
// the partition's fence, checks its base, completes a change to or from a mirror, and writes deferred markers. Its
// errors are those of catalog.Catalog.CheckPartition, and those of these steps.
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
	if err := p.CheckServed(); err != nil {
		return nil, err
	}
	if err := p.fencer.fence(ctx, false); err != nil {
		return nil, cmp.Or(p.CheckServed(), err)
	}
	if err := p.loss.CheckBase(ctx); err != nil {
		return nil, cmp.Or(p.CheckServed(), err)
	}
	if err := p.completeTransition(ctx); err != nil {
		return nil, cmp.Or(p.CheckServed(), err)
	}
	if err := p.writeDeferredMarkers(ctx); err != nil {
		return nil, cmp.Or(p.CheckServed(), err)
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

// find returns the partition with an index from a Topic's list, or nil.
func find(partitions []*Partition, index int64) *Partition {
	if i, ok := search(partitions, index); ok {
		return partitions[i]
	}
	return nil
}

// search returns where the partition with an index is in a Topic's list, or where it would be inserted.
func search(partitions []*Partition, index int64) (int, bool) {
	return part.Search(partitions, index, func(p *Partition) uint32 { return p.Index })
}

// Outlived returns how often a partition has lost its end in a crash of Iggy, and has stayed served.
func (l *Logs) Outlived() int64 { return l.env.outlived.Load() }

// Skipped returns the number of messages that readers skip because they cannot be read.
func (l *Logs) Skipped() int64 { return l.env.skipped.Load() }

// Resent returns the number of batches that were sent again because of a torn write.
func (l *Logs) Resent() int64 { return l.env.resent.Load() }

// CompactionStateBytes returns the size of the lists of offsets that compaction hides.
func (l *Logs) CompactionStateBytes() (n int64) {
	for p := range l.all() {
		n += int64(len(p.hidden.Compaction.Load().Bytes()))
	}
	return n
}

// Append implements backend.Logs. Each batch waits in its partition's queue, and batches
// that wait together are sent together. Each partition has its own writer, so all send at once.
func (l *Logs) Append(ctx context.Context, batches []backend.Append) []backend.Appended {
	return writer.Append(ctx, l.writerOf, batches)
}

// writerOf is the writer.Lookup of all partitions.
func (l *Logs) writerOf(ctx context.Context, id backend.Partition) (*writer.Writer, error) {
	p, err := l.Get(ctx, id)
	if err != nil {
		return nil, err
	}
	return p.Writer, p.CheckWritable()
}

// Envelopes returns the number of records that this process has stored in an envelope; see package message.
func (t *Topic) Envelopes() int64 { return t.stats.envelopes.Count.Load() }

// NativeMessages returns how many messages of native clients have been found in the partitions that
// this gateway serves, if the topic has the batch format. Kafka clients do not get them.
func (t *Topic) NativeMessages() (n int64) {
	for _, p := range t.Partitions {
		n += p.bounds.NativeMessages()
	}
	return n
}
