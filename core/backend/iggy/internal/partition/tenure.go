package partition

import (
	"cmp"
	"context"
	"sync/atomic"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/fence"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/metastore"
	"github.com/iggykafka/gateway/core/backend/iggy/journal"
	"github.com/iggykafka/gateway/internal/util/iolock"
	"github.com/iggykafka/gateway/internal/util/tasks"
)

// tenure is the time in which this gateway leads a partition. The partition reaches
// Iggy and the journal only through it, and runs its goroutines within it.
//
// Invariant: once it has ended, the partition starts no write and gets no response. To the
// partition that looks like the end of the gateway's lease, which the next leader's fence covers.
type tenure struct {
	lease  fence.Lease // the gateway's
	term   *fence.Term
	epochs Epochs
	// acquired is true if the controller has assigned the partition. Only such a tenure can end
	// before the store closes.
	acquired bool
	tasks    *tasks.Group

	// refusal is set when the partition stops taking requests. The tenure ends a little later.
	refusal atomic.Pointer[error]
	// busy is held shared during the calls that the next leader must not overlap.
	busy iolock.Mutex
}

// open begins the tenure, and returns its partition.
func (t *tenure) open(env *shared, id backend.Partition, stats *topicStats) *Partition {
	t.lease = env.Lease
	own := *env
	own.tenure, own.Tasks = t, t.tasks
	own.Server, own.Meta = fence.GuardTenure(env.Server, t), env.Meta.Through(tenureJournal{env.Meta.Journal, t})
	own.caps = own.Server.Capabilities()
	return newPartition(&own, id, stats)
}

// raiseEpoch gives a partition a higher leader epoch, which also exceeds above. It runs within
// checkpointing.Exclusively.
func (env *shared) raiseEpoch(ctx context.Context, id backend.Partition, above int32) error {
	return env.tenure.During(ctx, func(ctx context.Context) error {
		return env.tenure.epochs.Raise(ctx, env.Meta, env.Now(), id.Topic, above)
	})
}

// refuse makes new requests fail. The first cause stays.
func (t *tenure) refuse(cause error) { t.refusal.CompareAndSwap(nil, &cause) }

// refused returns the error for new requests, or nil.
func (t *tenure) refused() error {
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
func (t *tenure) Current(ctx context.Context) error {
	if err := t.ended(); err != nil {
		return err
	}
	return cmp.Or(t.lease.Current(ctx), t.ended())
}

func (t *tenure) ended() error {
	if t.tasks.Context().Err() == nil {
		return nil
	}
	return t.refused() // nil if the store closes, which still writes its checkpoints
}

// During implements fence.Tenure.
func (t *tenure) During(ctx context.Context, call func(context.Context) error) error {
	if err := t.ended(); err != nil { // also before the lock, which await may be waiting for
		return err
	}
	t.busy.RLock()
	defer t.busy.RUnlock()
	if err := t.ended(); err != nil {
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

// tenureJournal takes changes only during a tenure.
type tenureJournal struct {
	metastore.Journal
	tenure *tenure
}

func (j tenureJournal) Commit(ctx context.Context, changes []journal.Change) error {
	return j.tenure.During(ctx, func(ctx context.Context) error { return j.Journal.Commit(ctx, changes) })
}

func (j tenureJournal) Amend(ctx context.Context, decide func() []journal.Change) error {
	return j.tenure.During(ctx, func(ctx context.Context) error { return j.Journal.Amend(ctx, decide) })
}
