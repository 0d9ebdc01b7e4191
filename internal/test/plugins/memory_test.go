package plugins

import (
	"context"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"go.uber.org/fx"

	"github.com/iggykafka/gateway/app"
	"github.com/iggykafka/gateway/app/gatewaytest"
	"github.com/iggykafka/gateway/core/guard"
	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/core/record"
	"github.com/iggykafka/gateway/plugin"
)

const smallBudget = 20 << 20

func withSmallBudget() fx.Option {
	return gatewaytest.Config(func(c *app.Config) {
		c.Server.MemoryBudget, c.Server.MaxFrameSize, c.Server.RequestMemory = smallBudget, 2<<20, 2<<20
	})
}

// Decompressed records count against the memory budget, and all of it is returned.
func TestFilterChargesMemory(t *testing.T) {
	t.Parallel()
	var budget *guard.Budget
	addr := gatewaytest.Start(t, fx.Populate(&budget), withSmallBudget(),
		plugin.New("mark", plugin.Filter{Topics: []string{"*"}, Produce: appending("!"), Fetch: appending("!")}))
	createTopics(t, addr, "huge", "t")
	got := send(t, addr, []string{"huge", "t"}, batchOf(record.Zstd, strings.Repeat("x", 12<<20)), batchOf(record.Zstd, strings.Repeat("x", 1<<20)))
	require.Equal(t, kerr.MessageTooLarge.Code, got[0].Partitions[0].ErrorCode)
	require.Contains(t, *got[0].Partitions[0].ErrorMessage, "memory_budget")
	require.Zero(t, got[1].Partitions[0].ErrorCode)
	require.Len(t, consume(t, addr, "t", 1)[0].Value, 1<<20+2)
	require.Eventually(t, func() bool { return budget.Stats().Used == 0 }, timeout, time.Millisecond)
}

// The clients together need several times the budget, and the filter needs more once it has seen a record.
func TestFilteredRequestsTakeTurns(t *testing.T) {
	t.Parallel()
	const clients = 30
	for _, api := range []string{"produce", "fetch"} {
		t.Run(api, func(t *testing.T) {
			var budget *guard.Budget
			var seen atomic.Int64
			proceed := make(chan struct{})
			open := sync.OnceFunc(func() { close(proceed) })
			defer open()
			mark := func(_ context.Context, _ handler.Call, r *plugin.Record) error {
				if r.Topic == "slow" {
					seen.Add(1)
					<-proceed
				}
				r.Value = append(r.Value, '!')
				return nil
			}
			filter := plugin.Filter{Topics: []string{"*"}, Produce: mark}
			if api == "fetch" {
				filter = plugin.Filter{Topics: []string{"*"}, Fetch: mark}
			}
			addr := gatewaytest.Start(t, fx.Populate(&budget), withSmallBudget(), plugin.New("mark", filter))
			createTopics(t, addr, "slow", "other")
			value := strings.Repeat("x", 300<<10)
			request := func() {
				assert.Zero(t, send(t, addr, []string{"slow"}, batchOf(record.LZ4, value))[0].Partitions[0].ErrorCode)
			}
			if api == "fetch" {
				request()
				request = func() { assert.Len(t, consume(t, addr, "slow", 1)[0].Value, len(value)+1) }
			}
			var all sync.WaitGroup
			for range clients {
				all.Go(request)
			}
			require.Eventually(t, func() bool { return seen.Load() > 0 }, timeout, time.Millisecond)
			require.Zero(t, send(t, addr, []string{"other"}, batchOf(record.None, "a"))[0].Partitions[0].ErrorCode)
			require.Equal(t, []string{"0 a!"}, summary(consume(t, addr, "other", 1)))
			const oneRequest = 2 << 20
			require.LessOrEqual(t, budget.Stats().Used, int64(smallBudget/2+oneRequest))

			open()
			all.Wait()
			require.Zero(t, budget.Stats().Refused)
			require.EqualValues(t, clients, seen.Load(), "the filter sees each record once")
		})
	}
}

func TestRecompressedBatchMustFitAFetch(t *testing.T) {
	t.Parallel()
	addr := gatewaytest.Start(t, withSmallBudget())
	configs := map[string]*string{"compression.type": new("uncompressed"), "max.message.bytes": new("2147483647")}
	_, err := kadm.NewClient(newClient(t, addr)).CreateTopic(t.Context(), 1, 1, configs, "t")
	require.NoError(t, err)
	refused := send(t, addr, []string{"t"}, batchOf(record.Zstd, strings.Repeat("x", 2<<20)))[0].Partitions[0]
	require.Equal(t, kerr.MessageTooLarge.Code, refused.ErrorCode)

	fitting := strings.Repeat("x", 2<<20-300)
	require.Zero(t, send(t, addr, []string{"t"}, batchOf(record.Zstd, fitting))[0].Partitions[0].ErrorCode)
	require.Len(t, consume(t, addr, "t", 1)[0].Value, len(fitting))
}
