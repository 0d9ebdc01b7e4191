package node

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// Name is the kind of a request, as the label "operation" shows it.
type Name uint8

// The kinds of requests.
const (
	NameSend Name = iota
	NamePoll
	namePing
	NameGetStats
	NameGetClients
	NameGetStream
	NameGetTopics
	NameGetTopic
	NameCreateStream
	NameCreateTopic
	NameCreatePartitions
	NameUpdateTopic
	NameDeleteTopic
	NameGetUser
	NameGetUsers
	NameCheckPassword
	NameDescribeOptions
	NameDeleteSegments
	NameBarrier
	NameGetCluster
	nameCount
)

var operationLabels = [nameCount]string{
	NameSend: "send", NamePoll: "poll", namePing: "ping", NameGetStats: "get_stats", NameGetClients: "get_clients",
	NameGetStream: "get_stream", NameGetTopics: "get_topics", NameGetTopic: "get_topic", NameCreateStream: "create_stream",
	NameCreateTopic: "create_topic", NameCreatePartitions: "create_partitions", NameUpdateTopic: "update_topic",
	NameDeleteTopic: "delete_topic", NameGetUser: "get_user", NameGetUsers: "get_users", NameCheckPassword: "check_password",
	NameDescribeOptions: "describe_options", NameDeleteSegments: "delete_segments", NameBarrier: "barrier",
	NameGetCluster: "get_cluster_metadata",
}

var laneLabels = [laneCount]string{Admin: "admin", Send: "send", Poll: "poll", Priority: "own"}

// Metrics is a prometheus.Collector with the same metrics as the client for Iggy 0.8.
// Pools that share it add up.
type Metrics struct {
	timeouts, lost prometheus.Counter
	inFlight       prometheus.Gauge
	durations      [nameCount]prometheus.Observer
	lanes          [laneCount]laneMetrics
	collectors     []prometheus.Collector
}

type laneMetrics struct {
	connections, busy prometheus.Gauge
	redials           prometheus.Counter
}

// NewMetrics takes the function that reports whether the server is responding.
func NewMetrics(up func() bool) *Metrics {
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
	durations := prometheus.NewHistogramVec(prometheus.HistogramOpts{
		Name:    prefix + "request_duration_seconds",
		Help:    "Duration of requests to the Iggy server, excluding the wait for a free connection. Includes requests that got no response.",
		Buckets: []float64{.0001, .0005, .001, .005, .01, .05, .1, .5, 1, 5},
	}, []string{"operation"})
	for name, label := range operationLabels {
		m.durations[name] = durations.WithLabelValues(label)
	}
	byLane := []string{"lane"}
	connections := prometheus.NewGaugeVec(gauge("connections", "Authenticated connections to the Iggy server."), byLane)
	busy := prometheus.NewGaugeVec(gauge("connections_busy", "Connections to the Iggy server with a request in flight."), byLane)
	redials := prometheus.NewCounterVec(counter("redials_total", "Attempts to reconnect to the Iggy server."), byLane)
	for lane, label := range laneLabels {
		m.lanes[lane] = laneMetrics{connections.WithLabelValues(label), busy.WithLabelValues(label), redials.WithLabelValues(label)}
	}
	isUp := prometheus.NewGaugeFunc(gauge("up", "1 if the Iggy server is responding, 0 otherwise."), func() float64 {
		if up() {
			return 1
		}
		return 0
	})
	m.collectors = []prometheus.Collector{m.timeouts, m.lost, m.inFlight, durations, connections, busy, redials, isUp}
	return m
}

// Observe records the duration of a request.
func (m *Metrics) Observe(name Name, d time.Duration) { m.durations[name].Observe(d.Seconds()) }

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
