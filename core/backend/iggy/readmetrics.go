package iggy

import (
	"context"
	"errors"
	"sync"

	"github.com/prometheus/client_golang/prometheus"
)

// measure registers what readers count, for as long as the store lives.
func (s *Store) measure() error {
	reg := s.opts.Metrics
	if reg == nil {
		return nil
	}
	const ns, sub = "kafka_gateway", "iggy"
	all := []prometheus.Collector{
		prometheus.NewCounterFunc(prometheus.CounterOpts{
			Namespace: ns, Subsystem: sub, Name: "unreadable_messages_total",
			Help: "Iggy messages skipped for consumers because they could not be read.",
		}, func() float64 { return float64(s.skipped.Load()) }),
		prometheus.NewCounterFunc(prometheus.CounterOpts{
			Namespace: ns, Subsystem: sub, Name: "repaired_batches_total",
			Help: "Batches sent again because the Iggy server acknowledged them but could not read them back.",
		}, func() float64 { return float64(s.repaired.Load()) }),
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Namespace: ns, Subsystem: sub, Name: "cache_bytes",
			Help: "Memory used by the cache of recently produced batches, limited by iggy.cache_bytes.",
		}, func() float64 {
			s.cache.mu.Lock()
			defer s.cache.mu.Unlock()
			return float64(s.cache.bytes)
		}),
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Namespace: ns, Subsystem: sub, Name: "refused_partitions",
			Help: "Partitions that are not served because they lost records: they end before the last offset that the gateway saw.",
		}, func() float64 { return float64(s.faulty.count()) }),
	}
	var errs []error
	for _, c := range all {
		errs = append(errs, reg.Register(c))
	}
	s.run(func(ctx context.Context) {
		<-ctx.Done()
		for _, c := range all {
			reg.Unregister(c)
		}
	})
	return errors.Join(errs...)
}

// faulty is a set of partitions that have a problem.
type faulty struct {
	mu  sync.Mutex
	all map[*partition]bool
}

func (f *faulty) set(p *partition, is bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	switch {
	case !is:
		delete(f.all, p)
	case f.all == nil:
		f.all = map[*partition]bool{p: true}
	default:
		f.all[p] = true
	}
}

func (f *faulty) has(p *partition) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.all[p]
}

// count counts those that are still there.
func (f *faulty) count() int {
	f.mu.Lock()
	defer f.mu.Unlock()
	for p := range f.all {
		if p.store.topicOf(p) == nil {
			delete(f.all, p)
		}
	}
	return len(f.all)
}
