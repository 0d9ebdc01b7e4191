package ssl

import (
	"crypto/tls"
	"errors"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// metrics holds the metrics about TLS files and handshakes. Most file metrics are labeled by the
// path of the certificate file. The methods take a source, which watches and reloads either a
// certificate with its key, or a client CA file.
type metrics struct {
	expires       *prometheus.GaugeVec
	caExpiry      *prometheus.GaugeVec // labeled by CA file
	reloads       *prometheus.CounterVec
	reloadFailing *prometheus.GaugeVec
	handshakes    *prometheus.CounterVec

	mu             sync.Mutex
	failingSources map[string]map[*source]bool // sources whose files cannot be reloaded, by certificate file
}

func newMetrics(reg prometheus.Registerer) (*metrics, error) {
	const certLabel = "certificate"
	name := func(n string) string { return "kafka_gateway_tls_" + n }
	m := &metrics{
		failingSources: map[string]map[*source]bool{},
		expires: prometheus.NewGaugeVec(prometheus.GaugeOpts{Name: name("certificate_expires_timestamp_seconds"),
			Help: "Earliest expiry time in the certificate chain in use, as a Unix timestamp."}, []string{certLabel}),
		caExpiry: prometheus.NewGaugeVec(prometheus.GaugeOpts{Name: name("client_ca_expires_timestamp_seconds"),
			Help: "Expiry time of the next client CA in the file to expire, or of the last one if all have expired, as a Unix timestamp."}, []string{"client_ca"}),
		reloads: prometheus.NewCounterVec(prometheus.CounterOpts{Name: name("file_reloads_total"),
			Help: "Reloads of changed TLS files, by result: ok or failed."}, []string{certLabel, "result"}),
		reloadFailing: prometheus.NewGaugeVec(prometheus.GaugeOpts{Name: name("file_reload_failing"),
			Help: "1 while the changed TLS files cannot be loaded and the previous ones remain in use, 0 otherwise."}, []string{certLabel}),
		handshakes: prometheus.NewCounterVec(prometheus.CounterOpts{Name: name("handshakes_total"),
			Help: "TLS handshakes, by version and result: full, resumed or failed. Failed handshakes have no version."}, []string{"version", "result"}),
	}
	if reg == nil {
		return m, nil
	}
	return m, errors.Join(reg.Register(m.expires), reg.Register(m.caExpiry), reg.Register(m.reloads), reg.Register(m.reloadFailing), reg.Register(m.handshakes))
}

// setExpiry records the expiry of a source's current files, and initializes all
// series that are labeled with its certificate file. expiry is zero for a source
// of client CAs.
func (m *metrics) setExpiry(s *source, expiry time.Time) {
	if !expiry.IsZero() {
		m.expires.WithLabelValues(s.certFile).Set(float64(expiry.Unix()))
	}
	for _, result := range results {
		m.reloads.WithLabelValues(s.certFile, result)
	}
	m.setFailing(s, false)
}

// setCAExpiry records when the next client CA of a source expires. s.clientCA.value is the path of
// the CA file.
func (m *metrics) setCAExpiry(s *source, expiry time.Time) {
	m.caExpiry.WithLabelValues(s.clientCA.value).Set(float64(expiry.Unix()))
}

// results are the label values for a successful and a failed reload.
var results = map[bool]string{true: "ok", false: "failed"}

func (m *metrics) countReload(s *source, ok bool) {
	m.reloads.WithLabelValues(s.certFile, results[ok]).Inc()
}

// setFailing records whether a source's reload is failing. Several sources can
// share a certificate's series, which is 1 while any of them fails.
func (m *metrics) setFailing(s *source, failing bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	sources := m.failingSources[s.certFile]
	if sources == nil {
		sources = map[*source]bool{}
		m.failingSources[s.certFile] = sources
	}
	delete(sources, s)
	if failing {
		sources[s] = true
	}
	m.reloadFailing.WithLabelValues(s.certFile).Set(float64(min(len(sources), 1)))
}

// forget removes the gauges of a closed source; its reload counters stay. A listener closes the
// source of its client CAs before that of its certificate, so setFailing does not recreate a
// removed gauge.
func (m *metrics) forget(s *source) {
	m.setFailing(s, false)
	if s.certificate.value == "" { // a source of client CAs
		m.caExpiry.DeleteLabelValues(s.clientCA.value)
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	delete(m.failingSources, s.certFile)
	m.expires.DeleteLabelValues(s.certFile)
	m.reloadFailing.DeleteLabelValues(s.certFile)
}

// countHandshake counts a handshake. state is nil if it failed.
func (m *metrics) countHandshake(state *tls.ConnectionState) {
	switch {
	case state == nil:
		m.handshakes.WithLabelValues("", "failed").Inc()
	case state.DidResume:
		m.handshakes.WithLabelValues(tls.VersionName(state.Version), "resumed").Inc()
	default:
		m.handshakes.WithLabelValues(tls.VersionName(state.Version), "full").Inc()
	}
}
