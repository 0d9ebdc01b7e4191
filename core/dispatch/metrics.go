package dispatch

import (
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/iggykafka/gateway/internal/protocol"
	"github.com/iggykafka/gateway/internal/util/metric"
)

// metrics are the dispatcher's metrics. Per-API series are looked up once and cached in the API's
// route (see below).
type metrics struct {
	requests                *prometheus.CounterVec
	duration, processing    *prometheus.HistogramVec
	received, sent          *prometheus.CounterVec
	codes                   *prometheus.CounterVec
	inFlight                prometheus.Gauge
	unknownKey              prometheus.Counter
	unsupported, badBody    *prometheus.CounterVec
	panics                  prometheus.Counter
	throttled, throttledFor *prometheus.CounterVec
}

// Latency buckets, in seconds. Waiting can take seconds, whereas processing
// takes milliseconds.
var (
	durationBuckets   = []float64{.0001, .0005, .001, .005, .01, .05, .1, .5, 1, 5, 30}
	processingBuckets = []float64{.00005, .0001, .0005, .001, .005, .01, .05, .1, .5, 1, 5}
)

func newMetrics(reg prometheus.Registerer) (*metrics, error) {
	var set metric.Set
	m := &metrics{
		requests: set.Counters("requests_total", "Completed requests with a supported version, by API and version.", "api", "version"),
		duration: set.Histograms("request_duration_seconds",
			"Time from receiving a complete request to encoding its response, by API. Includes the time that Fetch waits for records and that JoinGroup and SyncGroup wait for other members.", durationBuckets, "api"),
		processing: set.Histograms("request_processing_seconds",
			"Time from receiving a complete request to encoding its response, by API. Excludes time spent waiting for records, for other group members or for earlier requests on the connection.", processingBuckets, "api"),
		received: set.Counters("request_bytes_total", "Bytes of requests with a supported version, by API.", "api"),
		sent:     set.Counters("response_bytes_total", "Bytes of responses, by API.", "api"),
		codes: set.Counters("response_errors_total",
			"Error codes in responses, by API and Kafka error name. Every error field in a response counts separately.", "api", "code"),
		inFlight:    set.Gauge("requests_in_flight", "In-flight requests, including those that are waiting."),
		unknownKey:  set.Counter("unknown_key_requests_total", "Requests with an unsupported API key. Each one closes its connection."),
		unsupported: set.Counters("unsupported_version_requests_total", "Requests with an unsupported version, by API.", "api"),
		badBody:     set.Counters("bad_requests_total", "Requests rejected as malformed before they reached a handler, by API.", "api"),
		panics:      set.Counter("handler_panics_total", "Panics in request handlers. Each one closes its connection."),
		throttled: set.Counters("throttled_requests_total",
			"Requests throttled because the client exceeded a quota, by the Kafka quota that required the longest delay.", "quota"),
		throttledFor: set.Counters("throttle_seconds_total", "Time for which connections were throttled, by the Kafka quota that required the longest delay.", "quota"),
	}
	return m, set.Register(reg)
}

// route is what the dispatcher keeps for one API: its handler and Spec (entry), and its metrics.
type route struct {
	entry
	name        string
	forwarded   bool       // its requests may have to go to another gateway
	audited     bool       // its requests are recorded in the audit log
	codes       codeFinder // finds the error codes in its responses
	metrics     *metrics
	unsupported prometheus.Counter
	badRequest  prometheus.Counter
	versions    []atomic.Pointer[prometheus.Counter] // request counters, indexed by version − spec.Min

	// The four metrics below are created by the first request, so that they have no series for an
	// unused API.
	createSeries         sync.Once
	duration, processing prometheus.Observer
	received, sent       prometheus.Counter
}

func (m *metrics) route(e entry) *route {
	name := protocol.APIName(e.spec.Key)
	return &route{
		entry:       e,
		name:        name,
		codes:       codesOf(e.NewRequest().ResponseKind()),
		metrics:     m,
		unsupported: m.unsupported.WithLabelValues(name),
		badRequest:  m.badBody.WithLabelValues(name),
		versions:    make([]atomic.Pointer[prometheus.Counter], int(e.spec.Max-e.spec.Min)+1),
	}
}

// recordRequest records the metrics of a completed request. answer is the encoded response, or nil
// if there is none.
func (r *route) recordRequest(version int16, took time.Duration, stats requestStats, answer *Response) {
	r.createSeries.Do(func() {
		r.duration = r.metrics.duration.WithLabelValues(r.name)
		r.processing = r.metrics.processing.WithLabelValues(r.name)
		r.received = r.metrics.received.WithLabelValues(r.name)
		r.sent = r.metrics.sent.WithLabelValues(r.name)
	})
	r.versionCounter(version).Inc()
	r.duration.Observe(took.Seconds())
	r.processing.Observe((took - stats.waited).Seconds())
	r.received.Add(float64(stats.received))
	if answer != nil {
		r.sent.Add(float64(answer.Size()))
	}
}

// versionCounter returns the request counter of a supported version.
func (r *route) versionCounter(version int16) prometheus.Counter {
	cached := &r.versions[version-r.spec.Min]
	if c := cached.Load(); c != nil {
		return *c
	}
	c := r.metrics.requests.WithLabelValues(r.name, strconv.Itoa(int(version)))
	cached.Store(&c)
	return c
}

// countErrors counts n occurrences of an error code in a response.
func (r *route) countErrors(code int16, n int) {
	r.metrics.codes.WithLabelValues(r.name, codeName(code)).Add(float64(n))
}
