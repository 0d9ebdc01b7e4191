package txnstore

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/fx"
	"go.uber.org/fx/fxtest"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/coordinator/durable"
	"github.com/iggykafka/gateway/coordinator/memory"
	"github.com/iggykafka/gateway/coordinator/transaction"
	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/embedded/embeddedtest"
	"github.com/iggykafka/gateway/core/record/recordtest"
	"github.com/iggykafka/gateway/internal/groups/coordinators"
)

// worker is an exactly-once application that stays idle while its gateway restarts.
type worker struct {
	t        *testing.T
	store    *countingBounds
	input    backend.Partition
	producer transaction.Producer

	app    *fxtest.App
	txns   transaction.Coordinator
	groups coordinator.Coordinator
}

// countingBounds counts the calls of Bounds, which each snapshot makes.
type countingBounds struct {
	backend.Backend
	calls atomic.Int32
}

func (c *countingBounds) Bounds(ctx context.Context, p backend.Partition) (backend.Bounds, error) {
	c.calls.Add(1)
	return c.Backend.Bounds(ctx, p)
}

func newWorker(t *testing.T, groups fx.Option) *worker {
	w := &worker{t: t, store: &countingBounds{Backend: embeddedtest.Open(t)}}
	topic, err := w.store.CreateTopic(t.Context(), backend.NewTopic{Name: "in", Partitions: 1})
	require.NoError(t, err)
	w.input = backend.Partition{Topic: topic.ID}
	w.start(groups)
	t.Cleanup(func() { w.app.RequireStop() })
	producer, code := w.txns.Init(t.Context(), transaction.InitRequest{ID: "worker", Timeout: time.Minute, Current: transaction.NoProducer()})
	require.Equal(t, transaction.None, code)
	w.producer = producer
	return w
}

// start starts the transaction coordinator before the groups are loaded.
func (w *worker) start(groups fx.Option) {
	w.app = fxtest.New(w.t, fx.NopLogger, fx.Supply(coordinator.DefaultConfig(), zap.NewNop()),
		fx.Provide(coordinators.Ledger, func() backend.Backend { return w.store }),
		Module, coordinators.Module, groups, fx.Populate(&w.txns, &w.groups))
	w.app.RequireStart()
}

func (w *worker) restart(groups fx.Option) {
	w.app.RequireStop()
	time.Sleep(time.Second)
	w.start(groups)
}

func (w *worker) recordArrives() {
	appended := w.store.Append(w.t.Context(), []backend.Append{{Partition: w.input, Batch: recordtest.Values("a").Batch(w.t)}})
	require.NoError(w.t, appended[0].Err)
}

func (w *worker) learnsOfTheRestart() {
	code := w.groups.Heartbeat(w.t.Context(), coordinator.HeartbeatRequest{Group: "g", MemberID: "old", Generation: 1})
	require.Equal(w.t, coordinator.UnknownMemberID, code)
	time.Sleep(time.Second) // for the snapshot
}

func (w *worker) sendOffset() transaction.Code {
	return w.txns.CommitOffsets(w.t.Context(), transaction.OffsetsRequest{
		ID: "worker", Producer: w.producer, Group: "g", AddGroup: true, MemberID: "new", VolatileGroup: true,
		Offsets: []transaction.Offset{{Partition: transaction.Partition(w.input), Offset: 1}},
	})
}

func TestIdleWorkerAbortsOnlyForARecordThatItMayHaveReadAsALostMember(t *testing.T) {
	for name, groups := range map[string]fx.Option{"memory": memory.Module, "durable": durable.Module} {
		restart := func(w *worker) { w.restart(groups) }
		for when, c := range map[string]struct {
			steps []func(*worker)
			want  transaction.Code
		}{
			"before the restart": {[]func(*worker){(*worker).recordArrives, restart, (*worker).learnsOfTheRestart}, transaction.UnknownMemberID},
			"before it learns":   {[]func(*worker){restart, (*worker).recordArrives, (*worker).learnsOfTheRestart}, transaction.UnknownMemberID},
			"after it learns":    {[]func(*worker){restart, (*worker).learnsOfTheRestart, (*worker).recordArrives}, transaction.None},
		} {
			t.Run("memory to "+name+"/"+when, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					w := newWorker(t, memory.Module)
					for _, step := range c.steps {
						step(w)
					}
					require.Equal(t, c.want, w.sendOffset())
				})
			})
		}
	}
}

func TestOnlyARestartThatLosesTheGroupsTakesSnapshots(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorker(t, durable.Module)
		takesSnapshots := func(groups fx.Option) bool {
			w.store.calls.Store(0)
			w.restart(groups)
			w.learnsOfTheRestart()
			return w.store.calls.Load() > 0
		}
		require.False(t, takesSnapshots(durable.Module))
		require.True(t, takesSnapshots(memory.Module))
		require.True(t, takesSnapshots(durable.Module))
		require.False(t, takesSnapshots(durable.Module))
	})
}
