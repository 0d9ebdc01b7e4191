package pool

import (
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/iggykafka/gateway/internal/util/metric"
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

	// Only commands and checks send these.
	NameGetMe      Name = "get_me"
	NameGetTokens  Name = "get_tokens"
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
	metric.Set
	timeouts, lost    prometheus.Counter
	inFlight          prometheus.Gauge
	durations         *prometheus.HistogramVec
	connections, busy *prometheus.GaugeVec
	requests, redials *prometheus.CounterVec
}

type laneMetrics struct {
	connections, busy prometheus.Gauge
	redials           prometheus.Counter
}

// NewMetrics takes the function that reports whether the server is responding, and the
// protocol's own kinds of requests.
func NewMetrics(up func() bool, names ...Name) *Metrics {
	m := new(Metrics)
	m.timeouts = m.Counter("iggy_timeouts_total", "Requests to the Iggy server that timed out.")
	m.lost = m.Counter("iggy_lost_requests_total", "Write requests to the Iggy server whose outcome was unknown because no response arrived.")
	m.inFlight = m.Gauge("iggy_in_flight", "In-flight requests to the Iggy server.")
	m.durations = m.Histograms("iggy_request_duration_seconds",
		"Duration of requests to the Iggy server, excluding the wait for a free connection. Includes requests that got no response.",
		[]float64{.0001, .0005, .001, .005, .01, .05, .1, .5, 1, 5}, "operation")
	for _, name := range slices.Concat(commonNames, names) {
		m.durations.WithLabelValues(string(name))
	}
	m.requests = m.Counters("iggy_requests_total", "Requests to the Iggy server, by operation and by why the gateway sent them. Pings and logins are not counted.", "operation", "cause")
	m.connections = m.Gauges("iggy_connections", "Authenticated connections to the Iggy server.", "lane")
	m.busy = m.Gauges("iggy_connections_busy", "Connections to the Iggy server with a request in flight.", "lane")
	m.redials = m.Counters("iggy_redials_total", "Attempts to reconnect to the Iggy server.", "lane")
	m.GaugeFunc("iggy_up", "1 if the Iggy server is responding, 0 otherwise.", nil, func() float64 {
		if up() {
			return 1
		}
		return 0
	})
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
