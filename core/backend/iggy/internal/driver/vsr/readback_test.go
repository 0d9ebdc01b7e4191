package vsr

import (
	"fmt"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
)

func TestNewTopicIsReadBackOnlyAfterARestart(t *testing.T) {
	f, _ := fake(t, iggytest.V09)
	registry := prometheus.NewRegistry()
	registry.MustRegister(f.metrics)
	readBacksOfASend := func(to driver.Topic) float64 {
		before := readBacks(t, registry)
		_, err := f.Send(t.Context(), to, 0, messages("a"))
		require.NoError(t, err)
		return readBacks(t, registry) - before
	}
	for attempt := 0; ; attempt++ { // until the pool has opened no connection meanwhile
		created, lastConnection := driver.Topic{Stream: topic.Stream, Name: fmt.Sprint("new-", attempt)}, f.LastConnection()
		require.NoError(t, f.CreateTopic(t.Context(), created, driver.TopicSettings{Partitions: 1, Retention: driver.KeepAll}))
		if n := readBacksOfASend(created); f.LastConnection() == lastConnection {
			require.Zero(t, n)
			f.restart()
			require.EqualValues(t, 1, readBacksOfASend(created))
			return
		}
	}
}

func readBacks(t *testing.T, registry prometheus.Gatherer) (n float64) {
	families, err := registry.Gather()
	require.NoError(t, err)
	for _, family := range families {
		for _, m := range family.GetMetric() {
			for _, label := range m.GetLabel() {
				if label.GetValue() == string(driver.CauseReadBack) {
					n += m.GetCounter().GetValue()
				}
			}
		}
	}
	return n
}
