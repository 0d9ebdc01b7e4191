package pool

import (
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// Name is the kind of a request, as the label "operation" shows it.
type Name string

// The kinds of requests that every protocol has.
const (
	NameSend             Name = "send"
	NamePoll             Name = "poll"
	NamePing             Name = "ping"
	NameGetStats         Name = "get_stats"
	NameGetClients       Name = "get_clients"
	NameGetStream        Name = "get_stream"
	NameGetTopics        Name = "get_topics"
	NameGetTopic         Name = "get_topic"
	NameCreateStream     Name = "create_stream"
	NameCreateTopic      Name = "create_topic"
	NameCreatePartitions Name = "create_partitions"
	NameUpdateTopic      Name = "update_topic"
	NameDeleteTopic      Name = "delete_topic"
	NameGetUser          Name = "get_user"
	NameGetUsers         Name = "get_users"
	NameCheckPassword    Name = "check_password"

	// NameDeleteStream gets its series with the first request, because only a self-test sends it.
	NameDeleteStream Name = "delete_stream"

	// Only commands send these.
	NameGetStreams Name = "get_streams"
	NameGetGroups  Name = "get_consumer_groups"
	NameGetOffset  Name = "get_consumer_offset"
)

var commonNames = []Name{
	NameSend, NamePoll, NamePing, NameGetStats, NameGetClients, NameGetStream, NameGetTopics, NameGetTopic, NameCreateStream,
	NameCreateTopic, NameCreatePartitions, NameUpdateTopic, NameDeleteTopic, NameGetUser, NameGetUsers, NameCheckPassword,
}

var laneLabels = [laneCount]string{Admin: "admin", Send: "send", Poll: "poll", Priority: "own"}

// Metrics is a prometheus.Collector. Pools that share it add up.
type Metrics struct {
	timeouts, lost    prometheus.Counter
	inFlight          prometheus.Gauge
	durations         *prometheus.HistogramVec
	connections, busy *prometheus.GaugeVec
	redials           *prometheus.CounterVec
	collectors        []prometheus.Collector
}

type laneMetrics struct {
	connections, busy prometheus.Gauge
	redials           prometheus.Counter
}

// NewMetrics takes the function that reports whether the server is responding, and the
// protocol's own kinds of requests.
func NewMetrics(up func() bool, names ...Name) *Metrics {
	const prefix = "kafka_gateway_iggy_"
	counter := func(name, help string) prometheus.CounterOpts {
		return prometheus.CounterOpts{Name: prefix + name, Help: help}
	}
	gauge := func(name, help string) prometheus.GaugeOpts {
		return prometheus.GaugeOpts{Name: prefix + name, Help: help}
	}
	m := &Metrics{
		timeouts: prometheus.NewCounter(counter("timeouts_total", "Requests to the Iggy server that timed out.")),
		lost: prometheus.NewCounter(counter("lost_requests_total",
			"Write requests to the Iggy server whose outcome was unknown because no response arrived.")),
		inFlight: prometheus.NewGauge(gauge("in_flight", "In-flight requests to the Iggy server.")),
	}
	m.durations = prometheus.NewHistogramVec(prometheus.HistogramOpts{
		Name:    prefix + "request_duration_seconds",
		Help:    "Duration of requests to the Iggy server, excluding the wait for a free connection. Includes requests that got no response.",
		Buckets: []float64{.0001, .0005, .001, .005, .01, .05, .1, .5, 1, 5},
	}, []string{"operation"})
	for _, name := range slices.Concat(commonNames, names) {
		m.durations.WithLabelValues(string(name))
	}
	byLane := []string{"lane"}
	m.connections = prometheus.NewGaugeVec(gauge("connections", "Authenticated connections to the Iggy server."), byLane)
	m.busy = prometheus.NewGaugeVec(gauge("connections_busy", "Connections to the Iggy server with a request in flight."), byLane)
	m.redials = prometheus.NewCounterVec(counter("redials_total", "Attempts to reconnect to the Iggy server."), byLane)
	isUp := prometheus.NewGaugeFunc(gauge("up", "1 if the Iggy server is responding, 0 otherwise."), func() float64 {
		if up() {
			return 1
		}
		return 0
	})
	m.collectors = []prometheus.Collector{m.timeouts, m.lost, m.inFlight, m.durations, m.connections, m.busy, m.redials, isUp}
	return m
}

// ofLane creates a lane's series.
func (m *Metrics) ofLane(lane Lane) laneMetrics {
	label := laneLabels[lane]
	return laneMetrics{m.connections.WithLabelValues(label), m.busy.WithLabelValues(label), m.redials.WithLabelValues(label)}
}

// Observe records the duration of a request.
func (m *Metrics) Observe(name Name, d time.Duration) {
	m.durations.WithLabelValues(string(name)).Observe(d.Seconds())
}

// Describe implements prometheus.Collector.
func (m *Metrics) Describe(out chan<- *prometheus.Desc) {
	for _, c := range m.collectors {
		c.Describe(out)
	}
}

// Collect implements prometheus.Collector.
func (m *Metrics) Collect(out chan<- prometheus.Metric) {
	for _, c := range m.collectors {
		c.Collect(out)
	}
}
