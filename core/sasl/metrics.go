package sasl

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/iggykafka/gateway/internal/util/metric"
)

// result is the outcome of an authentication. It is used as a metric label.
type result string

const (
	succeeded    result = "success"
	refused      result = "refused"
	unavailable  result = "unavailable" // the credentials could not be checked
	disconnected result = "left"        // the client disconnected
)

// unknownMechanism is the label for every mechanism name that is not offered.
const unknownMechanism = "unknown"

// metrics are the authentication metrics.
type metrics struct {
	logins, reauthentications *prometheus.CounterVec
	duration                  *prometheus.HistogramVec
	expired                   prometheus.Counter
}

func newMetrics(reg prometheus.Registerer) (*metrics, error) {
	var set metric.Set
	m := &metrics{
		logins: set.Counters("logins_total",
			"Initial SASL authentications, by mechanism and result: success, refused, left (the client disconnected) or unavailable (the credentials could not be checked).",
			"mechanism", "result"),
		reauthentications: set.Counters("reauthentications_total", "SASL re-authentications (KIP-368), by mechanism and result.", "mechanism", "result"),
		duration: set.Histograms("login_duration_seconds",
			"Time to verify an authentication attempt, by SASL mechanism. Includes time in the queue and excludes the delay after a failure.",
			[]float64{.0005, .001, .005, .01, .05, .1, .5, 1, 5}, "mechanism"),
		expired: set.Counter("expired_sessions_total", "Connections closed because their SASL session expired (KIP-368)."),
	}
	return m, set.Register(reg)
}

// recordResult records a finished authentication.
func (m *metrics) recordResult(mechanism string, reauthentication bool, how result, took time.Duration) {
	counter := m.logins
	if reauthentication {
		counter = m.reauthentications
	}
	counter.WithLabelValues(mechanism, string(how)).Inc()
	if mechanism != unknownMechanism {
		m.duration.WithLabelValues(mechanism).Observe(took.Seconds())
	}
}
