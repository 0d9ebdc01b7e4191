//go:build synctests

package deploymenttest

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/iggykafka/gateway/app"
	"github.com/iggykafka/gateway/internal/test/sim"
)

func TestTransactionOutlastsAnOutageOfIggy(t *testing.T) {
	const timeout = 10 * time.Second
	simulateEach(t, map[string]func(*app.Config){
		"alone":   func(cfg *app.Config) { cfg.ScaleOut.Enabled = false },
		"standby": func(cfg *app.Config) { cfg.ScaleOut.Enabled, cfg.Iggy.Standby = false, true },
		"active":  func(*app.Config) {},
	}, func(t *testing.T, c *cluster, mode func(*app.Config)) {
		a := c.prepare()
		mode(&a.Config)
		a.start()
		client := c.Client(kgo.TransactionalID("t"), kgo.TransactionTimeout(timeout), kgo.DefaultProduceTopic("t"), kgo.AllowAutoTopicCreation())
		defer client.Close()
		require.NoError(t, client.BeginTransaction())
		require.NoError(t, client.ProduceSync(t.Context(), kgo.StringRecord("before")).FirstErr())

		heal := c.cut(a, sim.IggyIP)
		time.Sleep(6 * timeout)
		heal()
		time.Sleep(slack)
		if !a.Running() { // without scale-out, a gateway exits when it loses its lease
			a.start()
		}
		require.NoError(t, client.ProduceSync(t.Context(), kgo.StringRecord("after")).FirstErr())
		require.NoError(t, client.EndTransaction(t.Context(), kgo.TryCommit))
	})
}
