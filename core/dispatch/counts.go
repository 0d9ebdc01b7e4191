package dispatch

import (
	"cmp"
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"

	"github.com/iggykafka/gateway/internal/protocol"
)

// Count holds the totals for one API since the gateway started.
type Count struct {
	Key      int16
	Name     string
	Requests uint64 // completed requests of supported versions
	// Processing is the total time of these requests, excluding time spent waiting
	// for records or for other group members.
	Processing time.Duration
	Errors     uint64 // non-zero error code fields in responses
}

// Counts returns the totals of the APIs that have been used, sorted by API key.
// It is cheap, because it reads only the dispatcher's own metrics and not the
// whole registry.
func (d *Dispatcher) Counts() []Count {
	byName := make(map[string]*Count, len(d.routes))
	for key := range d.routes {
		name := protocol.APIName(key)
		byName[name] = &Count{Key: key, Name: name}
	}
	each := func(from prometheus.Collector, add func(*Count, *dto.Metric)) {
		for _, m := range collect(from) {
			if c := byName[label(m, "api")]; c != nil {
				add(c, m)
			}
		}
	}
	each(d.metrics.requests, func(c *Count, m *dto.Metric) { c.Requests += uint64(m.GetCounter().GetValue()) })
	each(d.metrics.codes, func(c *Count, m *dto.Metric) { c.Errors += uint64(m.GetCounter().GetValue()) })
	each(d.metrics.processing, func(c *Count, m *dto.Metric) {
		c.Processing = time.Duration(m.GetHistogram().GetSampleSum() * float64(time.Second))
	})
	var used []Count
	for _, c := range byName {
		if c.Requests > 0 {
			used = append(used, *c)
		}
	}
	slices.SortFunc(used, func(a, b Count) int { return cmp.Compare(a.Key, b.Key) })
	return used
}

// collect returns the current values of a metric.
func collect(c prometheus.Collector) []*dto.Metric {
	series := make(chan prometheus.Metric)
	go func() {
		c.Collect(series)
		close(series)
	}()
	var out []*dto.Metric
	for s := range series {
		m := &dto.Metric{}
		if s.Write(m) == nil {
			out = append(out, m)
		}
	}
	return out
}

func label(m *dto.Metric, name string) string {
	for _, l := range m.GetLabel() {
		if l.GetName() == name {
			return l.GetValue()
		}
	}
	return ""
}
