package v08_test

import (
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap/zaptest"

	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/pool"
)

// total sums up the series of a counter or gauge.
func (c *observed) total(t *testing.T, name string) (n float64) {
	t.Helper()
	all, err := c.registry.Gather()
	require.NoError(t, err)
	for _, f := range all {
		if f.GetName() == "kafka_gateway_iggy_"+name {
			for _, m := range f.GetMetric() {
				n += m.GetCounter().GetValue() + m.GetGauge().GetValue()
			}
			return n
		}
	}
	require.Fail(t, "no metric "+name)
	return 0
}

func redials(t *testing.T, c *observed) float64 { return c.total(t, "redials_total") }

// family gathers one metric, by its value of a label.
func family(t *testing.T, reg prometheus.Gatherer, name, label string) map[string]*dto.Metric {
	t.Helper()
	all, err := reg.Gather()
	require.NoError(t, err)
	found := map[string]*dto.Metric{}
	for _, f := range all {
		if f.GetName() != "kafka_gateway_iggy_"+name {
			continue
		}
		for _, m := range f.GetMetric() {
			for _, l := range m.GetLabel() {
				if l.GetName() == label {
					found[l.GetValue()] = m
				}
			}
		}
	}
	return found
}

// The pool and the server's latency are seen from the first moment on, and leave
// with the client.
func TestMetricsOfThePool(t *testing.T) {
	each(t, func(t *testing.T, s iggytest.Server) {
		began, cfg := time.Now(), configFor(s.Address())
		c := create(t, cfg, zaptest.NewLogger(t))
		reg := c.registry
		t.Cleanup(c.Close)
		require.Len(t, family(t, reg, "request_duration_seconds", "operation"), 16)
		require.NoError(t, c.Start(t.Context()))
		for lane, want := range map[string]int{"send": pool.Permanent, "poll": pool.Permanent, "admin": cfg.Connections.Admin} {
			require.Eventually(t, func() bool {
				return family(t, reg, "connections", "lane")[lane].GetGauge().GetValue() == float64(want)
			}, soon, tick, lane)
			require.Zero(t, family(t, reg, "redials_total", "lane")[lane].GetCounter().GetValue())
		}
		topic := topicWith(t, c, 1)
		require.NoError(t, c.send(t.Context(), topic, 0, messages(1)))
		for _, op := range []string{"send", "create_topic", "create_stream"} {
			h := family(t, reg, "request_duration_seconds", "operation")[op].GetHistogram()
			require.EqualValues(t, 1, h.GetSampleCount(), op)
			require.Greater(t, h.GetSampleSum(), 0.0)
			require.LessOrEqual(t, h.GetSampleSum(), time.Since(began).Seconds(), "the unit is seconds")
		}
		require.NoError(t, c.send(driver.WithCause(t.Context(), driver.CauseWrite), topic, 0, messages(1)))
		require.EqualValues(t, 1, family(t, reg, "requests_total", "cause")["write"].GetCounter().GetValue())
		require.EqualValues(t, 1, family(t, reg, "requests_total", "operation")["create_topic"].GetCounter().GetValue())
		require.Eventually(t, func() bool {
			return family(t, reg, "connections_busy", "lane")["send"].GetGauge().GetValue() == 0
		}, soon, tick)
		c.Disconnect()
		require.Eventually(t, func() bool {
			return family(t, reg, "redials_total", "lane")["poll"].GetCounter().GetValue() >= pool.Permanent
		}, soon, tick)
		c.Close()
		left, err := reg.Gather()
		require.NoError(t, err)
		require.Empty(t, left)
	})
}
