package partition

import (
	"context"
	"sync/atomic"
	"time"

	iggcon "github.com/apache/iggy/foreign/go/contracts"
	"github.com/google/uuid"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/fence"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/metastore"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/tasks"
	"github.com/iggykafka/gateway/core/backend/iggy/journal"
	"github.com/iggykafka/gateway/internal/util/iolock"
)

// tenure is the time in which one of several gateways leads a partition. The partition reaches
// Iggy and the journal only through it, and runs its goroutines within it.
//
// Invariant: once it has ended, the partition starts no write and gets no response. To the
// partition that looks like the end of the gateway's lease, which the next leader's fence covers.
type tenure struct {
	term       *fence.Term
	epoch      atomic.Int32
	raiseEpoch func(context.Context) error
	tasks      *tasks.Group

	// refusal is set when the partition stops taking requests. The tenure ends a little later.
	refusal atomic.Pointer[error]
	// busy is held shared during the calls that the next leader must not overlap.
	busy iolock.Mutex
}

// within returns the environment of the tenure's partition.
func (t *tenure) within(env *shared, server driver.Driver) *shared {
	own := *env
	own.tenure, own.Term, own.Epochs, own.Tasks = t, t.term, t, t.tasks
	own.Server, own.Meta = fence.Guard(tenureServer{server, t, env.caps.Barrier != nil}, t), env.Meta.Through(tenureJournal{env.Meta.Journal, t})
	own.caps = own.Server.Capabilities()
	return &own
}

// refuse makes new requests fail. The first cause stays.
func (t *tenure) refuse(cause error) { t.refusal.CompareAndSwap(nil, &cause) }

// refused returns the error for new requests, or nil. A nil tenure refuses nothing.
func (t *tenure) refused() error {
	if t == nil {
		return nil
	}
	if cause := t.refusal.Load(); cause != nil {
		return *cause
	}
	return nil
}

// end follows refuse. It does not wait.
func (t *tenure) end() { t.tasks.Stop() }

// await follows end. It returns when no commit, barrier or deletion of segments is in flight.
func (t *tenure) await() {
	t.busy.Lock()
	//lint:ignore SA2001 the lock is a barrier
	t.busy.Unlock()
}

// Current implements fence.Lease.
func (t *tenure) Current(context.Context) error {
	if t.tasks.Context().Err() == nil {
		return nil
	}
	return t.refused() // nil if the store closes, which still writes its checkpoints
}

// during makes a call that the end of the tenure cancels, and that await waits for.
func (t *tenure) during(ctx context.Context, call func(context.Context) error) error {
	if err := t.Current(ctx); err != nil { // also before the lock, which await may be waiting for
		return err
	}
	t.busy.RLock()
	defer t.busy.RUnlock()
	if err := t.Current(ctx); err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(t.tasks.Context(), func() {
		if t.refused() != nil {
			cancel()
		}
	})()
	return call(ctx)
}

// Of implements Epochs.
func (t *tenure) Of(uuid.UUID) int32 { return t.epoch.Load() }

// Raise implements Epochs. The new epoch arrives with the assignment.
func (t *tenure) Raise(ctx context.Context, _ *metastore.Store, _ time.Time, _ uuid.UUID) error {
	return t.during(ctx, t.raiseEpoch)
}

// tenureJournal takes changes only during a tenure.
type tenureJournal struct {
	metastore.Journal
	tenure *tenure
}

func (j tenureJournal) Commit(ctx context.Context, changes []journal.Change) error {
	return j.tenure.during(ctx, func(ctx context.Context) error { return j.Journal.Commit(ctx, changes) })
}

func (j tenureJournal) Amend(ctx context.Context, decide func() []journal.Change) error {
	return j.tenure.during(ctx, func(ctx context.Context) error { return j.Journal.Amend(ctx, decide) })
}

func (j tenureJournal) Current(ctx context.Context) error {
	if err := j.tenure.Current(ctx); err != nil {
		return err
	}
	return j.Journal.Current(ctx)
}

// tenureServer keeps two leaders' barriers apart, and their deletions of segments. A barrier
// stores and deletes a consumer offset, and Iggy 0.9 panics at two deletions in a row. Segments
// are deleted by count, so a late request would take one that the next leader needs.
type tenureServer struct {
	driver.Driver
	tenure *tenure
	// barriers is true if the server has them. A poll may then include one.
	barriers bool
}

func (s tenureServer) Poll(ctx context.Context, t driver.Topic, partition uint32, from iggcon.PollingStrategy, count uint32) (polled driver.PolledRun, err error) {
	if !s.barriers {
		return s.Driver.Poll(ctx, t, partition, from, count)
	}
	err = s.tenure.during(ctx, func(ctx context.Context) (err error) {
		polled, err = s.Driver.Poll(ctx, t, partition, from, count)
		return err
	})
	if ended := s.tenure.Current(ctx); err != nil && ended != nil {
		err = ended
	}
	return polled, err
}

func (s tenureServer) Capabilities() driver.Capabilities {
	caps := s.Driver.Capabilities()
	if caps.Barrier != nil {
		caps.Barrier = tenureBarrier{caps.Barrier, s.tenure}
	}
	if caps.Segments != nil {
		caps.Segments = tenureSegments{caps.Segments, s.tenure}
	}
	return caps
}

type tenureSegments struct {
	driver.Segments
	tenure *tenure
}

// DeleteSegments outlasts the tenure, because a canceled request may still be executed.
func (s tenureSegments) DeleteSegments(ctx context.Context, t driver.Topic, partition, count uint32) error {
	return s.tenure.during(ctx, func(context.Context) error {
		return driver.Settled(ctx, s.Segments.DeleteSegments(ctx, t, partition, count))
	})
}

type tenureBarrier struct {
	barrier driver.Barrier
	tenure  *tenure
}

func (b tenureBarrier) Sync(ctx context.Context, t driver.Topic, partition uint32) error {
	return b.tenure.during(ctx, func(ctx context.Context) error { return b.barrier.Sync(ctx, t, partition) })
}
