package server

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/iggykafka/gateway/internal/util/metric"
)

// metrics holds the server's counters.
type metrics struct {
	accepted  prometheus.Counter
	refused   *prometheus.CounterVec
	suspected prometheus.Counter
	delayed   prometheus.Counter
	closed    *prometheus.CounterVec
	received  prometheus.Counter
	sent      prometheus.Counter
}

func newMetrics(reg prometheus.Registerer, s *Server) (*metrics, error) {
	var set metric.Set
	m := &metrics{
		accepted:  set.Counter("connections_accepted_total", "Accepted connections."),
		refused:   set.Counters("connections_refused_total", "New connections rejected because of a limit, by limit.", "reason"),
		suspected: set.Counter("suspect_handshakes_total", "TLS handshake permits granted to IP addresses that are throttled because most of their handshakes fail."),
		delayed:   set.Counter("connections_delayed_total", "Connections delayed by connection_rate."),
		closed:    set.Counters("connections_closed_total", "Closed connections, by reason.", "reason"),
		received:  set.Counter("received_bytes_total", "Bytes of all requests received, including those that reached no handler."),
		sent:      set.Counter("sent_bytes_total", "Bytes of all responses sent."),
	}
	// Start the counters at zero, or rates and alerts would miss their first event.
	for _, limit := range []error{errFull, errListenerFull, errAddressFull, errAddressRate} {
		m.refused.WithLabelValues(limit.Error())
	}
	set.GaugeFunc("connections", "Open connections.", nil, func() float64 { return float64(s.connections()) })
	for _, l := range s.listeners {
		set.GaugeFunc("listener_connections", "Open connections, by listener.", prometheus.Labels{"listener": l.cfg.Name}, func() float64 {
			s.mu.Lock()
			defer s.mu.Unlock()
			return float64(l.usedSlots)
		})
	}
	set.GaugeFunc("memory_budget_bytes", "Memory available to all in-flight requests, as set by memory_budget.", nil,
		func() float64 { return float64(s.budget.Stats().Total) })
	set.GaugeFunc("memory_budget_used_bytes", "Memory that in-flight requests have reserved from memory_budget.", nil,
		func() float64 { return float64(s.budget.Stats().Used) })
	set.CounterFunc("memory_budget_waits_total", "Memory reservations that waited because memory_budget was exhausted.",
		func() float64 { return float64(s.budget.Stats().Waits) })
	set.CounterFunc("memory_budget_wait_seconds_total", "Total time that reservations waited for memory from memory_budget.",
		func() float64 { return s.budget.Stats().Waited.Seconds() })
	set.CounterFunc("memory_budget_refusals_total", "Failed reservations of memory from memory_budget. Each one closes its connection.",
		func() float64 { return float64(s.budget.Stats().Refused) })
	return m, set.Register(reg)
}
