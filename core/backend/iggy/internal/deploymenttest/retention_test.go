//go:build synctests

package deploymenttest

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/app"
	"github.com/iggykafka/gateway/core/record/recordtest"
	"github.com/iggykafka/gateway/internal/health/problem"
)

// While a partition's start rests, Iggy's cleaner deletes expired records that the gateway still shows.
func TestIggysCleanerDeletesFirstWithoutALoss(t *testing.T) {
	const retention, records = 1200 * time.Second, 40
	simulateEach(t, map[string]string{"record": "record", "batch": "batch"}, func(t *testing.T, c *cluster, format string) {
		a := c.add()
		p := a.create("t", 1, "retention.ms", "1200000", "iggy.format", format)[0]
		began := time.Now()
		write := func() { require.NoError(t, a.append(p, recordtest.Values("v").At(time.Now().UnixMilli())).Err) }
		for range records {
			write()
			time.Sleep(time.Second)
		}
		time.Sleep(time.Until(began.Add(retention)))
		for range 3 {
			write()
		}

		overtaken := 0
		for expired := int64(1); expired <= records; expired++ {
			time.Sleep(time.Second)
			if a.bounds(p).Start < expired {
				overtaken++
			}
			require.NoError(t, c.Iggy.Expire(a.Config.Iggy.Stream, "t", 0, uint64(expired)))
		}
		require.Greater(t, overtaken, records/2)
		time.Sleep(2 * time.Minute)
		require.EqualValues(t, records, a.bounds(p).Start)
		require.Empty(t, as[problem.Lister](a).Problems(t.Context()))
		a.Stop()
		a.start()
		time.Sleep(time.Minute)
		require.Len(t, a.values(p), 3)
		require.Empty(t, as[problem.Lister](a).Problems(t.Context()))

		require.NoError(t, c.Iggy.Expire(a.Config.Iggy.Stream, "t", 0, records+2))
		c.AwaitWithin(5*time.Minute, "the loss of fresh records to be reported", func() bool {
			a.bounds(p)
			return len(as[problem.Lister](a).Problems(t.Context())) > 0
		})
	}, configure(func(c *app.Config) { c.ScaleOut.Enabled = false }))
}
