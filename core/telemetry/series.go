package telemetry

import (
	"encoding/base64"
	"maps"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/google/uuid"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/iggykafka/gateway/internal/util/escape"
)

const (
	// prefix begins the name of every series of a client.
	prefix = "kafka_client_"
	// kafkaPrefix begins the standard metric names of KIP-714. It is removed from the exported names.
	kafkaPrefix = "org.apache.kafka."
	help        = "Pushed by Kafka clients (KIP-714)."

	// These limit a series: the length of its name, the number of its labels, and the lengths of their names
	// and values. Lengths are in bytes.
	maxName       = 200
	maxLabels     = 8
	maxLabelName  = 64
	maxLabelValue = 256
)

// clientLabels are the labels that identify the client of a series.
var clientLabels = []string{"client_id", "client_instance_id"}

// clientLabelValues returns the values of clientLabels. The instance id is written
// as Kafka writes it, so that it is found in the logs of the client.
func clientLabelValues(clientID string, id uuid.UUID) []string {
	return []string{labelValue(clientID, maxClientID), base64.RawURLEncoding.EncodeToString(id[:])}
}

// series is one series of one client.
type series struct {
	name   string
	counts bool // a counter; else a gauge
	labels []string
	values []string
	value  float64
	// delta means that the client pushes increments, so value is the sum of all pushes.
	delta  bool
	metric prometheus.Metric // what Collect exports
}

// family holds the type of a metric name, and the number of its series across all clients. Prometheus refuses
// a name that is a counter for one client and a gauge for another.
type family struct {
	counts bool
	series int
}

// Record stores the metrics of a push that [Store.Admit] has accepted. data is the decompressed OTLP message.
// The metrics replace those that the client has pushed before, except that delta metrics are added up. Metrics
// that the client's subscription does not name are ignored. If data cannot be decoded, Record returns
// [ErrInvalid] and changes nothing.
func (s *Store) Record(id uuid.UUID, data []byte) error {
	prefixes := s.prefixesOf(id)
	if len(prefixes) == 0 || len(data) == 0 {
		return nil
	}
	found, dropped, err := s.read(data, prefixes)
	if err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if c := s.clients[id]; c != nil {
		s.replace(c, found, &dropped)
	}
	s.dropped.WithLabelValues(reasonUnreadable).Add(float64(dropped.unreadable))
	s.dropped.WithLabelValues(reasonLimit).Add(float64(dropped.limit))
	s.dropped.WithLabelValues(reasonType).Add(float64(dropped.kind))
	return nil
}

// drops counts the dropped series of a push, by reason.
type drops struct{ unreadable, limit, kind int }

// read decodes a push, and returns at most Config.MaxClientSeries series, by their keys.
func (s *Store) read(data []byte, prefixes []string) (map[string]series, drops, error) {
	found, dropped := map[string]series{}, drops{}
	err := readMetrics(data, func(p *point) {
		if !wanted(prefixes, p.name) {
			return
		}
		labels, values, ok := labelsOf(p.attributes)
		if !ok || p.name == "" || len(p.name) > maxName {
			dropped.unreadable++
			return
		}
		add := func(suffix string, counts bool, value float64) {
			one := series{name: metricNameOf(p.name, suffix), counts: counts, labels: labels, values: values, value: value, delta: p.delta}
			key := one.key()
			if _, again := found[key]; !again && len(found) >= s.cfg.MaxClientSeries {
				dropped.limit++
				return
			}
			found[key] = one
		}
		switch {
		case p.monotonic:
			add("_total", true, p.value)
		case p.kind == gaugeKind, p.kind == sumKind:
			add("", false, p.value)
		default:
			add("_count", true, p.count)
			add("_sum", true, p.sum)
		}
	})
	return found, dropped, err
}

// wanted reports whether a metric was asked for.
func wanted(prefixes []string, name string) bool {
	return slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(name, prefix) })
}

// replace replaces a client's series with found, and counts those that it has to drop. A delta is added to the
// previous value. A delta series that is missing from the push keeps its value.
func (s *Store) replace(c *client, found map[string]series, dropped *drops) {
	old := c.series
	c.series = make(map[string]series, len(found))
	for key, one := range old {
		next, pushed := found[key]
		switch {
		case pushed && next.delta && next.counts == one.counts:
			next.value += one.value
			found[key] = next
		case !pushed && one.delta && len(found) < s.cfg.MaxClientSeries:
			found[key] = one
		}
		s.release(one)
	}
	for _, key := range slices.Sorted(maps.Keys(found)) { // sorted, so that the limit drops the same series in every push
		one := found[key]
		f := s.families[one.name]
		switch {
		case f.series > 0 && f.counts != one.counts:
			dropped.kind++
			continue
		case s.series >= s.cfg.MaxSeries:
			dropped.limit++
			continue
		}
		if one.metric = one.shown(c.labels); one.metric == nil {
			dropped.unreadable++
			continue
		}
		c.series[key] = one
		s.families[one.name] = family{counts: one.counts, series: f.series + 1}
		s.series++
	}
}

// release subtracts a series from the counts of its family and of the store.
func (s *Store) release(one series) {
	f := s.families[one.name]
	if f.series--; f.series > 0 {
		s.families[one.name] = f
	} else {
		delete(s.families, one.name)
	}
	s.series--
}

// key identifies a series among those of one client.
func (s *series) key() string {
	return s.name + "\xff" + strings.Join(s.labels, "\xff") + "\xff" + strings.Join(s.values, "\xff")
}

// shown returns the series as a Prometheus metric, or nil if Prometheus rejects it.
func (s *series) shown(client []string) prometheus.Metric {
	kind := prometheus.GaugeValue
	if s.counts {
		kind = prometheus.CounterValue
	}
	desc := prometheus.NewDesc(s.name, help, slices.Concat(clientLabels, s.labels), nil)
	m, err := prometheus.NewConstMetric(desc, kind, s.value, slices.Concat(client, s.values)...)
	if err != nil {
		return nil
	}
	return m
}

// metricNameOf converts an OTLP metric name into a Prometheus name that ends with suffix.
func metricNameOf(name, suffix string) string {
	name = prefix + sanitized(strings.TrimPrefix(name, kafkaPrefix))
	if strings.HasSuffix(name, suffix) {
		return name
	}
	return name + suffix
}

// labelsOf reads attributes as labels, sorted by name; ok is false when one cannot
// be a label.
func labelsOf(attributes [][]byte) (labels, values []string, ok bool) {
	if len(attributes) > maxLabels {
		return nil, nil, false
	}
	byName := make(map[string]string, len(attributes))
	for _, raw := range attributes {
		key, value, ok := readAttribute(raw)
		if !ok || key == "" || len(key) > maxLabelName {
			return nil, nil, false
		}
		name := sanitized(key)
		if name[0] >= '0' && name[0] <= '9' || strings.HasPrefix(name, "__") {
			name = "label_" + name
		}
		if slices.Contains(clientLabels, name) {
			continue // the gateway sets these labels itself
		}
		byName[name] = labelValue(value, maxLabelValue)
	}
	labels = slices.Sorted(maps.Keys(byName))
	for _, name := range labels {
		values = append(values, byName[name])
	}
	return labels, values, true
}

// labelValue escapes a value and cuts it to a length.
func labelValue(value string, most int) string {
	value = escape.Text(value[:min(len(value), most+utf8.UTFMax)])
	return strings.ToValidUTF8(value[:min(len(value), most)], "\uFFFD")
}

// sanitized replaces each character that is invalid in a Prometheus name with an underscore.
func sanitized(name string) string {
	return strings.Map(func(r rune) rune {
		switch {
		case r >= 'a' && r <= 'z', r >= 'A' && r <= 'Z', r >= '0' && r <= '9', r == '_':
			return r
		}
		return '_'
	}, name)
}
