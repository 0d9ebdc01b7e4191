// Package store keeps a registry's catalog in the topic _schemas.
//
// There is no elected writer. Any gateway reads to the end of the log, decides, and appends one
// batch on condition that the end has not moved. After a conflict or an unknown outcome, it reads and
// decides again. The late batch of a gateway that was paused fails the condition. So every batch in
// the log was decided on all that precedes it.
//
// A transactional producer would also fence its predecessor, but other registries read the aborted
// records that it leaves behind.
//
// Every request first reads to the end of the log, so it sees every acknowledged write.
package store

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/google/uuid"
	"go.uber.org/zap"
	"golang.org/x/sync/semaphore"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/internal/health/fullness"
	"github.com/iggykafka/gateway/internal/schemas"
	"github.com/iggykafka/gateway/internal/schemas/registry/catalog"
	"github.com/iggykafka/gateway/internal/util/backoff"
	"github.com/iggykafka/gateway/internal/util/tasks"
)

// TopicName is the topic in which Confluent's registry and Karapace keep their schemas too.
const TopicName = schemas.StorageTopic

// Extent is the state of the topic at one time. Its ID is zero if the topic does not exist.
type Extent struct {
	backend.Topic
	backend.Bounds
	// OnReplica says that the gateway is or was a replica.
	OnReplica bool
}

// Log reads the first partition of the topic.
type Log interface {
	// Extent covers every write that was acknowledged before the call.
	Extent(ctx context.Context) (Extent, error)
	// Read returns batches, beginning with the one that contains the offset.
	Read(ctx context.Context, topic uuid.UUID, offset int64) ([]byte, error)
}

// Writer writes to the topic.
type Writer interface {
	// Create creates the topic. It returns its UUID, or zero if another cluster may have assigned IDs
	// that clients of this one still use.
	Create(ctx context.Context) (original uuid.UUID, err error)
	// Check returns a *catalog.Error with the reason if the topic must not be written.
	Check(backend.Topic) error
	// Append makes Check, and appends one batch if the log still ends at at.End. Otherwise it returns
	// backend.ErrOffsetOutOfRange.
	Append(ctx context.Context, at Extent, records []catalog.Record) error
	// RestoreID identifies the last restore from a backup that has fenced clients. It is empty if there was none.
	RestoreID(ctx context.Context) ([]byte, error)
}

var retries = backoff.Policy{First: 2 * time.Millisecond, Max: 250 * time.Millisecond}

// Store is the catalog of one gateway. It is safe for concurrent use.
type Store struct {
	log    Log
	writer Writer // nil if the store is read-only
	logger *zap.Logger

	// open admits the calls that use the log, until Close.
	open   tasks.Gate
	closed atomic.Bool

	current atomic.Pointer[replayed]
	// restoreID caches the result of Writer.RestoreID, which cannot change while the gateway runs.
	restoreID atomic.Pointer[[]byte]
	// writing admits one Update, so that a gateway does not compete with itself.
	writing *semaphore.Weighted
	// original is the result of Writer.Create. It is guarded by writing.
	original uuid.UUID
	// reading guards highest, and the cloning of a catalog. An append holds it too: a store
	// may show a batch before it is durable, and nobody must learn of an ID that can still be lost.
	reading *semaphore.Weighted
	// highest is the highest ID that the log has ever shown, even if it has lost it since.
	highest int
}

// New returns a store that has read nothing. writer may be nil.
func New(log Log, writer Writer, logger *zap.Logger) *Store {
	s := &Store{log: log, writer: writer, logger: logger, writing: semaphore.NewWeighted(1), reading: semaphore.NewWeighted(1)}
	s.current.Store(&replayed{catalog: catalog.New()})
	s.open.Open()
	return s
}

// ErrClosed is the error of a closed store.
var ErrClosed = catalog.Errorf(catalog.StorageFailed, "The gateway has no access to its storage, and serves only the schema IDs that it knows.")

// Close cancels the calls of Current and Update, and waits for them. Afterwards only Cached works.
func (s *Store) Close(ctx context.Context) error {
	s.closed.Store(true)
	return s.open.Shut(ctx)
}

// Closed reports whether Close has been called.
func (s *Store) Closed() bool { return s.closed.Load() }

// Cached returns the catalog as it was last read. It does no I/O, and suffices to find a known ID.
func (s *Store) Cached() *catalog.Catalog { return s.current.Load().catalog }

// Fullness implements fullness.Reporter. It returns nothing until the topic exists and has been read.
func (s *Store) Fullness() fullness.Ratios {
	state := s.current.Load()
	if state.topic == uuid.Nil {
		return nil
	}
	return state.catalog.Fullness()
}

// Current returns a catalog that has every acknowledged write. It waits out a change of leader.
func (s *Store) Current(ctx context.Context) (*catalog.Catalog, error) {
	ctx, leave, ok := s.open.Enter(ctx)
	if !ok {
		return nil, ErrClosed
	}
	defer leave()
	var state *replayed
	err := retries.Retry(ctx, isTransient, func() (err error) {
		state, _, err = s.catchUp(ctx)
		return err
	})
	if err != nil {
		return nil, err
	}
	return state.catalog, nil
}

func isTransient(err error) bool {
	for _, transient := range []error{
		backend.ErrUnavailable, backend.ErrOutcomeUnknown, backend.ErrOffsetOutOfRange, backend.ErrUnknownTopic, backend.ErrTopicExists,
	} {
		if errors.Is(err, transient) {
			return true
		}
	}
	return false
}

// catchUp returns the state at the end of the log, or later.
func (s *Store) catchUp(ctx context.Context) (*replayed, Extent, error) {
	before := s.current.Load()
	at, err := s.log.Extent(ctx)
	if err != nil || before.topic == at.ID && before.next == at.End {
		return before, at, err
	}
	if err := s.reading.Acquire(ctx, 1); err != nil {
		return nil, at, err
	}
	defer s.reading.Release(1)
	if state := s.current.Load(); state != before {
		if state.topic == at.ID && state.next >= at.End {
			return state, at, nil
		}
		if at, err = s.log.Extent(ctx); err != nil { // the first one may be older than the state
			return nil, at, err
		}
	}
	state, err := s.refresh(ctx, at)
	return state, at, err
}

// refresh reads up to the end of the log, and publishes the result. The caller holds s.reading.
func (s *Store) refresh(ctx context.Context, at Extent) (*replayed, error) {
	old := s.current.Load()
	state, err := old.advance(ctx, s.log, at)
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", TopicName, err)
	}
	if ignored := state.catalog.Ignored; ignored != old.catalog.Ignored && ignored.OtherContext+ignored.Void+ignored.Unreadable > 0 {
		s.logger.Warn("the schema registry ignores some records of "+TopicName, zap.Int("in_other_contexts", ignored.OtherContext),
			zap.Int("at_other_offsets_than_redpanda_wrote", ignored.Void), zap.Int("unreadable", ignored.Unreadable))
	}
	s.highest = max(s.highest, state.catalog.HighestID())
	s.current.Store(state)
	return state, nil
}

// Change returns the records of a change, which may be none. It may be called several times.
type Change func(*catalog.Catalog) ([]catalog.Record, error)

// Update makes a change durable. After an error that is not a *catalog.Error, it may have been made.
func (s *Store) Update(ctx context.Context, change Change) error {
	ctx, leave, ok := s.open.Enter(ctx)
	if !ok {
		return ErrClosed
	}
	defer leave()
	if err := s.writing.Acquire(ctx, 1); err != nil {
		return err
	}
	defer s.writing.Release(1)
	var uncertain error
	err := retries.Retry(ctx, isTransient, func() error {
		err := s.attempt(ctx, change)
		if errors.Is(err, backend.ErrOutcomeUnknown) {
			uncertain = err
		}
		return err
	})
	if err != nil { // an attempt may be refused because an earlier one has succeeded
		return cmp.Or(uncertain, err)
	}
	return nil
}

// errCreated makes Update decide again, on the new topic.
var errCreated = fmt.Errorf("%w: the topic has just been created", backend.ErrUnavailable)

func (s *Store) attempt(ctx context.Context, change Change) error {
	restoreID, err := s.loadRestoreID(ctx)
	if err != nil {
		return err
	}
	draft, at, err := s.draft(ctx, restoreID)
	if err != nil {
		return err
	}
	records, err := change(draft)
	switch {
	case err != nil || len(records) == 0:
		return err
	case s.writer == nil:
		return catalog.Errorf(catalog.NotPermitted, "The registry is read-only.")
	case at.ID == uuid.Nil:
		s.original, err = s.writer.Create(ctx)
		return cmp.Or(err, errCreated)
	}
	for _, r := range records {
		draft.Apply(at.End, r)
	}
	if err := s.reading.Acquire(ctx, 1); err != nil {
		return err
	}
	defer s.reading.Release(1)
	records = append(records, draft.Mark(historyID(at.ID, restoreID)))
	if err := s.writer.Append(ctx, at, records); err != nil {
		return err
	}
	at.End += int64(len(records))
	_, _ = s.refresh(ctx, at) // for Cached; the next request reports an error
	return nil
}

func (s *Store) loadRestoreID(ctx context.Context) ([]byte, error) {
	if s.writer == nil {
		return nil, nil
	}
	if cached := s.restoreID.Load(); cached != nil {
		return *cached, nil
	}
	id, err := s.writer.RestoreID(ctx)
	if err == nil {
		s.restoreID.Store(&id)
	}
	return id, err
}

// historyID returns the UUID for a topic's marks. A restore keeps the topic's own UUID, but loses its last records, or
// even the whole topic. So each restore makes it count as a new copy.
func historyID(topic uuid.UUID, restoreID []byte) uuid.UUID {
	if len(restoreID) == 0 {
		return topic
	}
	return uuid.NewSHA1(topic, restoreID)
}

// draft returns a private copy of the catalog at the end of the log, in which the IDs that may be in
// use elsewhere are skipped.
func (s *Store) draft(ctx context.Context, restoreID []byte) (*catalog.Catalog, Extent, error) {
	if err := s.reading.Acquire(ctx, 1); err != nil {
		return nil, Extent{}, err
	}
	defer s.reading.Release(1)
	at, err := s.log.Extent(ctx)
	if err != nil {
		return nil, at, err
	}
	state, err := s.refresh(ctx, at)
	if err != nil {
		return nil, at, err
	}
	draft := state.catalog.Clone()
	history := historyID(at.ID, restoreID)
	if own := draft.MarkedBy(history) || history == s.original && at.End == 0; !own || draft.HighestID() < s.highest {
		draft.Apply(at.End, catalog.SkipTo(s.highest+margin(draft, at, history)))
	}
	return draft, at, nil
}

// margin returns the number of IDs to skip in a log that may lack its last records.
func margin(c *catalog.Catalog, at Extent, history uuid.UUID) int {
	restored := history != at.ID
	if at.End > 0 && !c.Marked() && !at.OnReplica && !restored { // it comes straight from another registry
		return catalog.CopyMargin
	}
	return catalog.ReplicaMargin(history)
}

// Claim skips IDs if the topic is a copy that has become writable. The first write would do so too,
// but a replica of this topic needs the skip before it lacks that write.
func (s *Store) Claim(ctx context.Context) error {
	state, at, err := s.catchUp(ctx)
	if err != nil || at.End == 0 || s.writer == nil || s.writer.Check(at.Topic) != nil {
		return err
	}
	restoreID, err := s.loadRestoreID(ctx)
	if err != nil || state.catalog.MarkedBy(historyID(at.ID, restoreID)) {
		return err
	}
	return s.Update(ctx, func(c *catalog.Catalog) ([]catalog.Record, error) {
		return []catalog.Record{catalog.SkipTo(c.HighestID())}, nil
	})
}
