package watchdog

import (
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/internal/health/problem"
)

// saturatedFor is a volume that has been at its limit for a time.
type saturatedFor time.Duration

func (d saturatedFor) Saturation() (float64, time.Duration) { return 0.95, time.Duration(d) }

func TestLastingSaturationIsAProblemThatHidesNoOther(t *testing.T) {
	inner := new(store)
	c := &conditions{store: inner, source: inner, meter: saturatedFor(lastingSaturation - time.Second)}
	found, _ := c.list()
	require.Empty(t, found)

	c.meter = saturatedFor(lastingSaturation)
	found, _ = c.list()
	require.Len(t, found, 1)
	require.Equal(t, problem.VolumeSaturated, found[0].Kind)
	require.Equal(t, coverageOf(nil), coverageOf(found))

	inner.outages.Store(&[]problem.Outage{{Cause: problem.Cause{Kind: problem.StorageFailed}, Partition: problem.AllPartitions}})
	found, _ = c.list()
	require.Len(t, found, 1)
	require.Equal(t, problem.StorageFailed, found[0].Kind)
}

func TestSaturationIsAMetric(t *testing.T) {
	registry := prometheus.NewPedanticRegistry()
	registry.MustRegister(collector{newWatchdog(new(store), false, 1, nil), saturatedFor(0)})
	families, err := registry.Gather()
	require.NoError(t, err)
	require.Equal(t, "kafka_gateway_log_dir_saturation", families[0].GetName())
	require.Equal(t, 0.95, families[0].Metric[0].Gauge.GetValue())
}

func TestTimeoutsUnderOverloadNameTheVolume(t *testing.T) {
	explain := func(err error, lasted time.Duration) problem.Cause {
		c := &conditions{meter: saturatedFor(lasted)}
		return describe([]finding{{subject: subject{op: opAppend}, err: err}}, c.overloaded())
	}
	for _, err := range []error{errOverdue, errNoResponse} {
		require.Equal(t, "its writes take too long, because the volume is at its limit", explain(err, time.Second).Message)
		require.Equal(t, saturated.Remedy, explain(err, time.Second).Remedy)
		require.Contains(t, explain(err, 0).Message, err.Error())
	}
	require.Equal(t, "its writes keep failing: strange", explain(errStrange, time.Second).Message)
}
