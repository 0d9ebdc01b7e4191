package sasl

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/iggykafka/gateway/internal/util/metric"
)

// result says in one word how a login ended. It is the value of a metric label.
type result string

const (
	succeeded   result = "success"
	refused     result = "refused"
	unavailable result = "unavailable" // nobody could tell
	left        result = "left"        // the client went away meanwhile
)

// unknownMechanism stands for all names that clients make up.
const unknownMechanism = "unknown"

// metrics are what is counted of logins.
type metrics struct {
	logins, renewals *prometheus.CounterVec
	duration         *prometheus.HistogramVec
	expired          prometheus.Counter
}

func newMetrics(reg prometheus.Registerer) (*metrics, error) {
	var set metric.Set
	m := &metrics{
		logins: set.Counters("logins_total",
			"Initial SASL authentications, by mechanism and result: success, refused, left (the client disconnected) or unavailable (the credentials could not be checked).",
			"mechanism", "result"),
		renewals: set.Counters("reauthentications_total", "SASL re-authentications (KIP-368), by mechanism and result.", "mechanism", "result"),
		duration: set.Histograms("login_duration_seconds",
			"Time to verify an authentication attempt, by SASL mechanism. Includes time in the queue and excludes the delay after a failure.",
			[]float64{.0005, .001, .005, .01, .05, .1, .5, 1, 5}, "mechanism"),
		expired: set.Counter("expired_sessions_total", "Connections closed because their SASL session expired (KIP-368)."),
	}
	return m, set.Register(reg)
}

// ended counts the end of a login.
func (m *metrics) ended(mechanism string, again bool, how result, took time.Duration) {
	counter := m.logins
	if again {
		counter = m.renewals
	}
	counter.WithLabelValues(mechanism, string(how)).Inc()
	if mechanism != unknownMechanism {
		m.duration.WithLabelValues(mechanism).Observe(took.Seconds())
	}
}
