package plugin

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/guard"
	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/core/record"
)

type leaseMemory struct{ *guard.Lease }

func (m leaseMemory) Buffer(ctx context.Context, n int) ([]byte, error) {
	return make([]byte, n), m.Reserve(ctx, int64(n))
}

// budgetedRequests filter batches of one topic within one budget.
type budgetedRequests struct {
	t             *testing.T
	budget        *guard.Budget
	responseBytes int // of each fetch
}

func newRequests(t *testing.T) budgetedRequests {
	return budgetedRequests{t, guard.NewBudget(64<<20, 0, time.Second), 1 << 20}
}

// edit changes a batch of records of 500 bytes, and calls atLast for its last. It reports whether the turn continues.
func (r budgetedRequests) edit(produced bool, records int32, atLast func()) bool {
	var build record.Builder
	build.Begin(nil, record.Start{Codec: record.LZ4})
	for i := range records {
		build.Add(&record.Record{OffsetDelta: i, Value: make([]byte, 500)})
	}
	batch, _, err := record.Parse(build.Finish(-1))
	assert.NoError(r.t, err)

	e := newEditor(handler.Call{Memory: leaseMemory{new(r.budget.Lease())}}, func(_ context.Context, _ handler.Call, r *Record) error {
		r.Value[0]++
		records--
		if records == 0 {
			atLast()
		}
		return nil
	})
	defer e.close()
	e.produced, e.responseBytes = produced, r.responseBytes
	_, err = e.edit(r.t.Context(), "t", 0, batch, nil)
	assert.NoError(r.t, err)
	return new(turn).continues(&e.workspace)
}

func TestSmallBatchIsChargedLittle(t *testing.T) {
	r := newRequests(t)
	r.edit(true, 2000, func() { require.InDelta(t, 6e6, r.budget.Stats().Used, 1e6) })
	r.edit(true, 10, func() { require.Less(t, r.budget.Stats().Used, int64(64<<10)) })
	require.Zero(t, r.budget.Stats().Used)
}

func TestNewRecordsDoNotWaitBehindReadersOfBacklog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const count = 10
		r, proceed := newRequests(t), make(chan struct{})
		var consumers sync.WaitGroup
		var running atomic.Int32
		for range count {
			consumers.Go(func() {
				r.edit(false, 2000, func() {
					running.Add(1)
					<-proceed
				})
			})
			synctest.Wait()
		}
		assert.Less(t, running.Load(), int32(count))
		r.edit(true, 2000, func() {})
		caughtUp := r
		caughtUp.responseBytes = shortResponse
		caughtUp.edit(false, 2000, func() {})
		assert.Zero(t, r.budget.Stats().Waits)
		close(proceed)
		consumers.Wait()
	})
}

func TestTurnEndsOnlyForItsOwnQueue(t *testing.T) {
	for name, c := range map[string]struct {
		waitsIn   string
		filtering time.Duration
		continues bool
	}{
		"a consumer waits":    {"t (fetch)", turnTime, false},
		"the turn has begun":  {"t (fetch)", turnTime - 1, true},
		"only producers wait": {"t", 10 * turnTime, true},
	} {
		synctest.Test(t, func(t *testing.T) {
			r := newRequests(t)
			holder, waiter := r.budget.Lease(), r.budget.Lease()
			require.True(t, holder.ForFilters().TryReserve(c.waitsIn, 1))
			continues := r.edit(false, 2000, func() {
				go func() { assert.Error(t, waiter.ForFilters().Reserve(t.Context(), c.waitsIn, 32<<20)) }()
				time.Sleep(c.filtering)
			})
			require.Equal(t, c.continues, continues, name)
		})
	}
}
