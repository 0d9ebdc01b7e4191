package partition

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	ierror "github.com/apache/iggy/foreign/go/errors"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/batchcache"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/metastore"
	"github.com/iggykafka/gateway/core/backend/iggy/message"
	"github.com/iggykafka/gateway/core/backend/watch"
)

// Partition is the log of one partition. It serves reads and queries, and leaves the state to
// its parts. It is safe for concurrent use.
type Partition struct {
	*identity
	bounds  *logBounds
	hidden  *hiddenOffsets
	history *epochHistory
	txns    *txnIndex
	skew    *timestampSkew
	log     *storedLog
	scanner *scanner
	fencer  *fencer
	writer  *writer

	cache      *batchcache.Partition
	sizes      *sizeEstimate
	watchers   *watch.List
	stats      *topicStats
	prefetcher prefetcher
	// tailed is 1 more than the first log end offset that a reader has reached, or 0.
	tailed atomic.Int64

	trimming mutex // held while DeleteRecords moves the log start offset
	probing  mutex // held while a reader refreshes the bounds
	tailing  mutex // held while a reader polls the end of the log for all readers
}

// newPartition builds the parts from the bottom up, and loads their state from the journal.
func newPartition(env *shared, id backend.Partition, stats *topicStats) *Partition {
	who := &identity{env: env, id: id, at: stats.at, index: uint32(id.Index)}
	p := &Partition{
		identity: who, hidden: loadHidden(who), history: loadHistory(who), skew: &timestampSkew{identity: who},
		cache: env.Cache.NewPartition(), sizes: new(sizeEstimate), watchers: new(watch.List), stats: stats,
		trimming: newMutex(), probing: newMutex(), tailing: newMutex(),
	}
	p.bounds = &logBounds{identity: who, hidden: p.hidden, history: p.history, stats: stats, watchers: p.watchers}
	p.txns = loadTransactions(who, p.bounds, p.hidden, p.watchers)
	loss := &lossRecovery{identity: who, bounds: p.bounds, hidden: p.hidden, txns: p.txns, forgetRecords: p.forgetRecords}
	p.log = &storedLog{identity: who, bounds: p.bounds, hidden: p.hidden, sizes: p.sizes, loss: loss}
	damage := &readRecovery{identity: who, bounds: p.bounds, hidden: p.hidden, log: p.log}
	p.scanner = &scanner{identity: who, hidden: p.hidden, sizes: p.sizes, log: p.log, damage: damage}
	p.fencer = &fencer{identity: who, bounds: p.bounds, hidden: p.hidden, log: p.log, busy: newMutex(), suspension: suspension{who, p.bounds}}
	p.fencer.ready.Store(env.Term == nil)
	p.writer = newWriter(p)
	who.loadIncarnation()
	return p
}

// close ends a partition that was deleted, or that this gateway no longer leads.
func (p *Partition) close(deleted bool) {
	cause := backend.ErrNotLeader
	if deleted {
		cause = backend.ErrUnknownTopic
		p.topic.Store(nil)
	}
	if t := p.env.tenure; t != nil {
		p.refuse(cause)
		t.end()
	}
	p.env.Guard.Resume(p.id)
	p.forgetRecords()
}

// forgetRecords drops what is cached about the log's content, and wakes its watchers.
func (p *Partition) forgetRecords() {
	p.cache.Clear()
	p.tailed.Store(0)
	p.hidden.gaps.Reset()
	p.watchers.Wake()
}

// identity names a partition in Iggy, in the journal and in log lines. All parts share it.
type identity struct {
	env   *shared
	id    backend.Partition
	at    driver.Topic
	index uint32
	// topic is nil once the partition has been deleted. Requests name the topic, so they
	// would then reach any new topic of the same name.
	topic atomic.Pointer[Topic]
}

// ID returns the partition's topic id and index.
func (p *identity) ID() backend.Partition { return p.id }

// Topic returns the partition's topic as it is now, or nil if the partition was deleted.
func (p *identity) Topic() *Topic { return p.topic.Load() }

func (p *identity) deleted() bool { return p.topic.Load() == nil }

// errDeleting is for a topic whose name may already mean a new one.
var errDeleting = fmt.Errorf("%w: the topic is being deleted", backend.ErrUnavailable)

// notServed returns why the partition serves no request, or nil.
func (p *identity) notServed() error {
	switch t := p.topic.Load(); {
	case t == nil:
		return backend.ErrUnknownTopic
	case t.Deleting:
		return errDeleting
	}
	return p.env.tenure.refused()
}

func (p *identity) logAppendTime() bool {
	t := p.Topic()
	return t != nil && t.Info.Config.LogAppendTime
}

// invalidate makes the next lookup of the partition ask the server about its topic.
func (p *identity) invalidate() { p.env.Catalog.Invalidate(p.id.Topic) }

func (p *identity) key(prefix string) string { return metastore.PartitionKey(prefix, p.id) }

// storedNumber reads a number from the journal. It logs a corrupt one, and returns 0.
func (p *identity) storedNumber(prefix, what string) int64 {
	n, err := p.env.Meta.Number(p.key(prefix))
	if err != nil {
		p.env.Log.Error("ignoring the stored "+what+" of a partition", p.fields(zap.Error(err))...)
	}
	return n
}

// fields returns the log fields that name the partition, followed by more.
func (p *identity) fields(more ...zap.Field) []zap.Field {
	return append([]zap.Field{zap.String("stream", p.at.Stream), zap.String("topic", p.at.Name), zap.Uint32("partition", p.index)}, more...)
}

// mutex is a lock that a caller can stop waiting for.
type mutex chan struct{}

func newMutex() mutex { return make(mutex, 1) }

// lock takes a free lock even if ctx has ended.
func (m mutex) lock(ctx context.Context) error {
	if m.tryLock() {
		return nil
	}
	backend.Waiting(ctx)
	select {
	case m <- struct{}{}:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (m mutex) tryLock() bool {
	select {
	case m <- struct{}{}:
		return true
	default:
		return false
	}
}

func (m mutex) unlock() { <-m }

// await waits for the current holder, without keeping the lock.
func (m mutex) await(ctx context.Context) error {
	err := m.lock(ctx)
	if err == nil {
		m.unlock()
	}
	return err
}

// sleep returns false if ctx ends first.
func sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
		return false
	case <-time.After(d):
		return true
	}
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
