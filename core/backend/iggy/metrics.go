package iggy

import (
	"context"
	"errors"

	"github.com/prometheus/client_golang/prometheus"
)

// registerMetrics registers the store's metrics until it is closed. The driver registers
// those of the connections.
func (s *Store) registerMetrics() error {
	registry := s.opts.Metrics
	if registry == nil {
		return nil
	}
	opts := func(name, help string) prometheus.Opts {
		return prometheus.Opts{Namespace: "kafka_gateway", Subsystem: "iggy", Name: name, Help: help}
	}
	counter := func(name, help string, value func() int64) prometheus.Collector {
		return prometheus.NewCounterFunc(prometheus.CounterOpts(opts(name, help)), func() float64 { return float64(value()) })
	}
	gauge := func(name, help string, value func() int64) prometheus.Collector {
		return prometheus.NewGaugeFunc(prometheus.GaugeOpts(opts(name, help)), func() float64 { return float64(value()) })
	}
	all := []prometheus.Collector{
		counter("unreadable_messages_total", "Iggy messages skipped for consumers because they could not be read.", s.logs.Skipped),
		counter("repaired_batches_total", "Batches sent again because the Iggy server acknowledged them but could not read them back.", s.logs.Resent),
		gauge("cache_bytes", "Memory used by the cache of recently produced batches, limited by iggy.cache_bytes.", s.cache.Bytes),
		gauge("refused_partitions", "Partitions that are not served because they lost records: they end before the last offset that the gateway saw.", s.logs.Truncated),
	}
	var errs []error
	for _, c := range all {
		errs = append(errs, registry.Register(c))
	}
	s.tasks.Go(func(ctx context.Context) {
		<-ctx.Done()
		for _, c := range all {
			registry.Unregister(c)
		}
	})
	return errors.Join(errs...)
}
