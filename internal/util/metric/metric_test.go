package metric

import (
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func TestSetIsRegisteredAsAWhole(t *testing.T) {
	var s Set
	s.Counters("requests_total", "Requests.", "api").WithLabelValues("Fetch").Add(2)
	s.GaugeFunc("connections", "Connections.", prometheus.Labels{"listener": "a"}, func() float64 { return 3 })
	require.NoError(t, s.Register(nil))

	reg := prometheus.NewPedanticRegistry()
	require.NoError(t, s.Register(reg))
	require.Error(t, s.Register(reg))
	require.NoError(t, testutil.GatherAndCompare(reg, strings.NewReader(`
# HELP kafka_gateway_connections Connections.
# TYPE kafka_gateway_connections gauge
kafka_gateway_connections{listener="a"} 3
# HELP kafka_gateway_requests_total Requests.
# TYPE kafka_gateway_requests_total counter
kafka_gateway_requests_total{api="Fetch"} 2
`)))
	require.True(t, reg.Unregister(&s))
}
